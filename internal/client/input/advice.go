package input

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

// Protocol is a kind of record. Its value tells the user which command sends it.
type Protocol string

// The protocols.
const (
	AEP         Protocol = `this looks like an AEP event: use "sluice emit"`
	AEPWS       Protocol = `this looks like an aepws event: use "sluice aepws emit"`
	Sync        Protocol = `this looks like a sync row: use "sluice device put --lines"`
	Firehose    Protocol = `this looks like a firehose frame: use "sluice firehose publish"`
	FirehoseHex Protocol = `this looks like a firehose frame: use "sluice firehose publish --hex"`
)

// frameMagic starts a firehose frame: a CBOR map of two, whose first key is "t".
const frameMagic, frameMagicHex = "\xa2\x61\x74", "a26174"

// ProtocolOf guesses the protocol of a record, and returns "" if it cannot.
func ProtocolOf(text []byte) Protocol {
	var m map[string]json.RawMessage
	switch {
	case bytes.HasPrefix(text, []byte(frameMagicHex)):
		return FirehoseHex
	case json.Unmarshal(text, &m) != nil:
		return ""
	case m["aep"] != nil:
		return AEP
	case m["aep_version"] != nil, m["spec_version"] != nil, m["type"] != nil && m["payload"] != nil:
		return AEPWS
	case m["table"] != nil && m["row"] != nil:
		return Sync
	}
	return ""
}

// Explain extends the reason why a command for the protocol own refused r. It
// adds the cure for a syntax error or another protocol's record, and the place in
// an array, where the line number may not be enough.
func (r Record) Explain(own Protocol, reason string) string {
	if advice := syntaxAdvice(r.Text); advice != "" {
		reason += ": " + advice
	} else if p := ProtocolOf(r.Text); p != "" && p != own {
		reason += "; " + string(p)
	}
	if r.Element > 0 {
		reason += fmt.Sprintf(" (array element %d)", r.Element)
	}
	return reason
}

// syntaxAdvice names a common cause of invalid JSON, or returns "".
func syntaxAdvice(text []byte) string {
	syntax, ok := errors.AsType[*aep.SyntaxError](new(aep.Scanner).Scan(text))
	if !ok {
		return ""
	}
	before, rest := text[:syntax.Offset], text[syntax.Offset:]
	at := func(words ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return bytes.HasPrefix(rest, []byte(w)) })
	}
	switch {
	case hasStrayComma(text):
		return ErrComma.Error()
	case at("}", "]") && bytes.HasSuffix(trimRight(before), []byte(",")):
		return "remove the comma before the closing bracket"
	case at("{") && bytes.HasSuffix(before, []byte("\r")):
		return "the lines end in CR; use LF or CRLF"
	case at("NaN", "Infinity", "-Infinity"):
		return "JSON has no NaN or Infinity"
	case at("//", "/*", "#", "```"):
		return "remove comments and Markdown fences"
	case at("'", "“"):
		return "JSON strings need straight double quotes"
	}
	return ""
}

// TimeWarning returns a warning if text is a valid AEP event whose time is not
// RFC 3339, or else "". A relay accepts such an event (R115). To be cheap enough
// for every event, it stops if the first member named time, at any depth, is right.
func TimeWarning(text []byte) string {
	_, rest, _ := bytes.Cut(text, []byte(`"time"`))
	first, _, _ := bytes.Cut(bytes.TrimLeft(rest, `: "`), []byte(`"`))
	if isTime(first) {
		return ""
	}
	var s aep.Scanner
	if s.Scan(text) != nil {
		return ""
	}
	value, _ := s.StringMember("time")
	if _, err := s.Event(); err != nil || isTime(bytes.ToUpper([]byte(value))) {
		return ""
	}
	return fmt.Sprintf(`time %.40q should be RFC 3339, such as "2026-01-01T10:00:00Z"; `+
		"the relay accepts it, but readers may not (reported once per file)", value)
}

func isTime(text []byte) bool { return new(time.Time).UnmarshalText(text) == nil }
