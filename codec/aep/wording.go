package aep

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// maxRespelledBytes is the size up to which WordingOf sees through another spelling.
// It bounds what a relay's loop spends on the canonical form.
const maxRespelledBytes = 64 << 10

// shownAttributes are those that a reader shows with a question, or makes its
// lowered prompt of (R249), apart from the source.
var shownAttributes = [...]string{"agent", "subject", "capture", AttrProject, AttrPerson}

// WordingOf returns a fingerprint of what an attention.requested asks, and of who asks
// it, in hexadecimal. It leaves out the event's position and time, and the way of
// answering: data.respond_via and data.expires_at. Summaries store the result. To
// compare it with a later event under the same id, use [WordingOfRepeat].
//
// The event is a valid JSON object, and is borrowed until return. Any goroutine.
func WordingOf(event []byte) string { return WordingOfRepeat(event, event) }

// WordingOfRepeat is WordingOf for an event as if it had the source of first, because
// an agent that restarts may ask again from a new source (R3060). The two are the same
// question if the result is the wording of first. Only the source of first is read.
func WordingOfRepeat(event, first []byte) string {
	event = trimSpace(event)
	parts := append([]byte("[["), memberOf(trimSpace(first), "source")...)
	parts = append(parts, "],"...)
	for _, name := range shownAttributes {
		parts = append(append(append(parts, '['), memberOf(event, name)...), "],"...)
	}
	parts = append(appendWithoutWay(append(parts, '['), memberOf(event, "data")), "]]"...)
	if len(parts) <= maxRespelledBytes {
		if digest, err := DigestOf(parts); err == nil {
			return digest
		}
	}
	sum := sha256.Sum256(parts)
	return hex.EncodeToString(sum[:])
}

// appendWithoutWay appends a question's raw data without its way of answering.
func appendWithoutWay(dst, data []byte) []byte {
	if kindOf(data) != '{' {
		return append(dst, data...)
	}
	dst = append(dst, '{')
	separator := ""
	for m := rawjson.MembersOf(data); m.Next(); {
		if rawEqual(m.RawName, "respond_via") || rawEqual(m.RawName, "expires_at") {
			continue
		}
		dst = append(append(dst, separator...), m.RawName...)
		dst = append(append(dst, ':'), m.Value...)
		separator = ","
	}
	return append(dst, '}')
}
