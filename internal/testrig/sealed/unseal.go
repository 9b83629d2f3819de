package sealed

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
)

const sealTail = len(sealSum) + 2*sha256.Size + len(sealEnd)

// ErrSeal means that a text is not one that Seal has made.
var ErrSeal = errors.New("sealed: event was altered")

// Event is what Unseal reads from a text.
type Event struct {
	Session   []byte // borrowed from the text
	Seq       uint64
	Severity  []byte // borrowed from the text
	Timestamp int64  // as given to Seal
}

// Unseal checks every byte of a text that Seal has made and returns what it
// says. text is borrowed.
func Unseal(text []byte) (Event, error) {
	if len(text) < len(sealHead)+sealTail {
		return Event{}, broken(text)
	}
	body, tail := text[:len(text)-sealTail], text[len(text)-sealTail:]
	sum := sha256.Sum256(body)
	var want [2 * sha256.Size]byte
	hex.Encode(want[:], sum[:])
	if string(tail[:len(sealSum)]) != sealSum || string(tail[len(tail)-len(sealEnd):]) != sealEnd ||
		!bytes.Equal(tail[len(sealSum):len(tail)-len(sealEnd)], want[:]) {
		return Event{}, broken(text)
	}
	rest, ok := bytes.CutPrefix(body, []byte(sealHead))
	session, rest, ok1 := bytes.Cut(rest, []byte(sealSeq))
	seqText, rest, ok2 := bytes.Cut(rest, []byte(sealID))
	_, rest, ok3 := bytes.Cut(rest, []byte(sealLevel))
	severity, rest, ok4 := bytes.Cut(rest, []byte(sealTimestamp))
	timestampText, _, ok5 := bytes.Cut(rest, []byte(sealPad))
	if !ok || !ok1 || !ok2 || !ok3 || !ok4 || !ok5 {
		return Event{}, broken(text)
	}
	seq, err := strconv.ParseUint(string(seqText), 10, 64)
	timestamp, err2 := strconv.ParseInt(string(timestampText), 10, 64)
	if err := errors.Join(err, err2); err != nil {
		return Event{}, fmt.Errorf("%w: %w", broken(text), err)
	}
	return Event{Session: session, Seq: seq, Severity: severity, Timestamp: timestamp}, nil
}

func broken(text []byte) error {
	return fmt.Errorf("%w: %d bytes: %.240q", ErrSeal, len(text), text)
}
