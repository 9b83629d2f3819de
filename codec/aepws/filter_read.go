package aepws

import (
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// FilterRequest is the payload of subscription.requested (B47). The zero value
// is ready for ReadFilter.
type FilterRequest struct {
	// Raw is the payload as sent, which replies echo as `filter`. Borrowed until
	// the next Scan.
	Raw    []byte
	Filter *Filter // owned by the caller
	// HasCursor is set if from_cursor was given. Cursor is its text; CursorID and
	// CursorSequence are its parts (see ParseCursor).
	HasCursor      bool
	Cursor         string
	CursorID       string
	CursorSequence int64
	Mode           Mode
	ExpiresAt      time.Time // zero: none (B54)
	// Ignored names the first 64 extra members, each cut to 64 bytes. Any
	// further ones are ignored without a check for misspelling.
	Ignored []string
}

// maxExtraCount is how many extra members of a request are examined. It bounds
// the time that comparing names takes from a loop.
const maxExtraCount = 64

// ReadFilter reads the filter of an admitted subscription.requested for the
// given tenant (B46, B47, B49, B51, B54). from_cursor, types and delivery_mode
// may also appear in the envelope. expires_at must be after now. It returns nil
// or the first fault, which the caller sends as subscription.rejected. r.Raw is
// set in either case.
func (s *Scanner) ReadFilter(e *Envelope, tenant string, now time.Time, r *FilterRequest) *Fault {
	*r = FilterRequest{Raw: e.Payload}
	reader := filterReader{s: s, r: r, f: &Filter{tenant: tenant}, now: now}
	for m := rawjson.MembersOf(e.Payload); m.Next(); {
		if fault := reader.member(s.unescaped(m.Name()), m.Value); fault != nil {
			return fault
		}
	}
	if fault := reader.besidePayload(e); fault != nil {
		return fault
	}
	if !reader.selective && !r.HasCursor {
		return refuse("one of types, source, target, topic or from_cursor is required")
	}
	if reader.types == nil {
		reader.types = []string{"*"}
	}
	reader.f.compile(reader.types)
	r.Filter = reader.f
	return nil
}

type filterReader struct {
	s         *Scanner
	r         *FilterRequest
	f         *Filter
	now       time.Time
	types     []string
	selective bool // at least one selecting member was seen (B47)
	seen      uint16
}

// Bits of filterReader.seen for members that are not attributes.
const (
	seenTypes = attrCount + iota
	seenCursor
	seenMode
	seenExpiry
)

func refuse(text string) *Fault { return &Fault{Code: SubscriptionRejected, Text: text} }

// envelopeFilterMembers are the filter members that mean nothing else in an
// envelope.
var envelopeFilterMembers = map[string]attribute{"from_cursor": seenCursor, "types": seenTypes, "delivery_mode": seenMode}

// besidePayload reads filter members from the envelope, unless they are null or
// the payload has them too.
func (x *filterReader) besidePayload(e *Envelope) *Fault {
	if e.text == nil { // the envelope was not produced by Scan
		return nil
	}
	if !x.r.HasCursor { // a null in the payload does not hide a cursor beside it
		x.seen &^= 1 << seenCursor
	}
	for m := rawjson.MembersOf(e.text[e.start:]); m.Next(); {
		name := x.s.unescaped(m.Name())
		var fault *Fault
		switch bit, ok := envelopeFilterMembers[string(name)]; {
		case !ok:
			fault = x.extra(name, m.Value, true)
		case x.seen&(1<<bit) == 0 && m.Value[0] != 'n':
			fault = x.member(name, m.Value)
		}
		if fault != nil {
			return fault
		}
	}
	return nil
}

// extra ignores a member that is not the filter's. It refuses one that looks
// misspelt, because the client would get other events than it asked for.
func (x *filterReader) extra(name, raw []byte, inEnvelope bool) *Fault {
	if raw[0] == 'n' || len(x.r.Ignored) == maxExtraCount {
		return nil
	}
	text := string(name[:min(len(name), maxNameBytes)])
	folded := fold(text)
	if inEnvelope && isEnvelopeMember(folded) {
		return nil
	}
	if meant := meantMember(folded); meant != "" {
		return refuse(fmt.Sprintf("unknown filter member %q (did you mean %q in payload?)", text, meant))
	}
	x.r.Ignored = append(x.r.Ignored, text)
	return nil
}

// member reads one member of the filter.
func (x *filterReader) member(name, raw []byte) *Fault {
	bit := attribute(0)
	for bit < attrCount && attrNames[bit] != string(name) {
		bit++
	}
	if bit == attrCount {
		switch string(name) {
		case "types":
			bit = seenTypes
		case "from_cursor":
			bit = seenCursor
		case "delivery_mode":
			bit = seenMode
		case "expires_at":
			bit = seenExpiry
		case "subscription_id": // the relay assigns it (B50)
			return nil
		default:
			return x.extra(name, raw, false)
		}
	}
	if x.seen&(1<<bit) != 0 {
		return refuse(string(name) + " occurs twice")
	}
	x.seen |= 1 << bit
	switch bit {
	case seenTypes:
		return x.readTypes(raw)
	case seenCursor:
		return x.cursor(raw)
	case seenMode:
		return x.mode(raw)
	case seenExpiry:
		return x.expiry(raw)
	}
	values, fault := x.values(attrNames[bit], raw)
	x.f.members = append(x.f.members, exact{bit, values})
	x.selective = x.selective || bit == attrSource || bit == attrTarget || bit == attrTopic
	return fault
}

func (x *filterReader) readTypes(raw []byte) (fault *Fault) {
	x.selective = true
	x.types, fault = x.values("types", raw)
	for _, p := range x.types {
		if !legalPattern(p) {
			return refuse("types: a segment is empty, or mixes * with other characters")
		}
	}
	return fault
}

// values reads a string or a non-empty array of strings.
func (x *filterReader) values(name string, raw []byte) ([]string, *Fault) {
	if raw[0] != '[' {
		v, fault := x.value(name, raw)
		return []string{v}, fault
	}
	var values []string
	for e := rawjson.ElementsOf(raw); e.Next(); {
		if len(values) == MaxFilterValues {
			return nil, refuse(name + " has more than 64 values (fixed limit)")
		}
		v, fault := x.value(name, e.Value)
		if fault != nil {
			return nil, fault
		}
		values = append(values, v)
	}
	if values == nil {
		return nil, refuse(name + " is an empty array")
	}
	return values, nil
}

func (x *filterReader) value(name string, raw []byte) (string, *Fault) {
	v, ok := x.s.content(raw)
	switch {
	case !ok:
		return "", refuse(name + " is not a string or an array of strings")
	case len(v) > maxIdentityBytes:
		return "", refuse(name + " has a value longer than 512 bytes (fixed limit)")
	}
	return string(v), nil
}

func (x *filterReader) cursor(raw []byte) *Fault {
	if raw[0] == 'n' {
		return nil
	}
	text, _ := x.s.content(raw)
	id, sequence, err := ParseCursor(text)
	if err != nil {
		return &Fault{SubscriptionRejected, "from_cursor is not <event id>:<sequence>", ReasonCursorMalformed}
	}
	x.r.HasCursor, x.r.Cursor = true, string(text)
	x.r.CursorID, x.r.CursorSequence = x.r.Cursor[:len(id)], sequence
	return nil
}

func (x *filterReader) mode(raw []byte) *Fault {
	name, _ := x.s.content(raw)
	if x.r.Mode = modeOf(name); x.r.Mode == ModeAbsent {
		return refuse("delivery_mode is not best_effort, at_least_once or replayable")
	}
	return nil
}

func (x *filterReader) expiry(raw []byte) *Fault {
	if raw[0] == 'n' {
		return nil
	}
	text, _ := x.s.content(raw)
	t, ok := parseTime(text)
	switch {
	case !ok:
		return refuse("expires_at is not an RFC 3339 time with a zone")
	case !t.After(x.now):
		return refuse("expires_at is not in the future")
	}
	x.r.ExpiresAt = t
	return nil
}
