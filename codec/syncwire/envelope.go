package syncwire

import (
	"bytes"

	"github.com/sluice-relay/sluice/codec/internal/strlist"
	"github.com/sluice-relay/sluice/codec/rawjson"
)

// Envelope is one checked envelope of a push (S18). Its slices are borrowed
// until the call that handed it out returns.
type Envelope struct {
	Index int // position in events, from 0
	// EventID is decoded: 1 to 256 visible ASCII characters.
	EventID []byte
	// StreamID is decoded: 1 to 128 visible ASCII characters, or empty where
	// the envelope has none.
	StreamID []byte
	// Stored is the stored form (S19); its length is the size of S20.
	Stored []byte
}

// Longest ids, in characters (S11, S18).
const (
	maxOwnerChars  = 128
	maxEventChars  = 256
	maxStreamChars = 128
)

// field is a member that S18 names.
type field uint8

const (
	fieldVersion field = iota
	fieldOwner
	fieldEvent
	fieldDevice
	fieldCreated
	fieldNonce
	fieldCiphertext
	fieldStream // the one that may be absent
	fieldCount
	fieldOther
)

var fieldNames = [fieldCount]string{
	"version", "ownerId", "eventId", "deviceId", "createdAt", "nonce",
	"ciphertext", "streamId",
}

// Reasons of bad_envelope, by field.
var (
	absentReasons = strlist.WithSuffix(fieldNames[:], " is missing")
	twiceReasons  = strlist.WithSuffix(fieldNames[:], " occurs twice")
	stringReasons = strlist.WithSuffix(fieldNames[:], " is not a non-empty string")
)

func fieldOf(name []byte) field {
	switch string(name) {
	case "version":
		return fieldVersion
	case "ownerId":
		return fieldOwner
	case "eventId":
		return fieldEvent
	case "deviceId":
		return fieldDevice
	case "createdAt":
		return fieldCreated
	case "nonce":
		return fieldNonce
	case "ciphertext":
		return fieldCiphertext
	case "streamId":
		return fieldStream
	}
	return fieldOther
}

// checker holds the scratch for validating envelopes.
type checker struct {
	others  rawjson.NameSet
	decoded []byte
	owner   []byte // ownerId of the envelope checked last, decoded
}

func (c *checker) reset() {
	c.others.Shrink()
	if cap(c.decoded) > keepBytes {
		c.decoded = nil
	}
	c.owner = nil
}

// check validates e.Stored (S18) and sets e's ids. It does not compare owners.
// It returns the reason for rejection, or "".
func (c *checker) check(e *Envelope) (reason string) {
	e.EventID = nil
	e.StreamID = nil
	c.owner = nil
	c.others.Clear()
	c.decoded = c.decoded[:0]
	seen := uint(0)
	for m := rawjson.MembersOf(e.Stored); m.Next(); {
		var name []byte
		name, c.decoded = decoded(m.Name(), c.decoded)
		f := fieldOf(name)
		if f == fieldOther {
			if !c.others.Add(name) {
				return "a member occurs twice"
			}
			continue
		}
		if seen&(1<<f) != 0 {
			return twiceReasons[f]
		}
		seen |= 1 << f
		if reason = c.field(e, f, m.Value); reason != "" {
			return reason
		}
	}
	for f := range fieldStream {
		if seen&(1<<f) == 0 {
			return absentReasons[f]
		}
	}
	return ""
}

// field checks one member.
func (c *checker) field(e *Envelope, f field, raw []byte) (reason string) {
	if f == fieldVersion {
		if !isOne(raw) {
			return "version is not the number 1"
		}
		return ""
	}
	if f == fieldStream && raw[0] == 'n' {
		return ""
	}
	if raw[0] != '"' || len(raw) == 2 {
		return stringReasons[f]
	}
	switch f {
	case fieldOwner:
		c.owner, c.decoded, _ = stringContent(raw, c.decoded)
	case fieldEvent:
		e.EventID, c.decoded, _ = stringContent(raw, c.decoded)
		if !isVisible(e.EventID, maxEventChars) {
			return "eventId is not 1 to 256 visible ASCII characters"
		}
	case fieldStream:
		e.StreamID, c.decoded, _ = stringContent(raw, c.decoded)
		if !isVisible(e.StreamID, maxStreamChars) {
			return "streamId is not 1 to 128 visible ASCII characters"
		}
	}
	return ""
}

// isOne reports whether a raw value is a number of value 1, however spelled. It
// never expands a number.
func isOne(raw []byte) bool {
	if len(raw) == 1 {
		return raw[0] == '1'
	}
	// The one digit that is not zero must be a 1; weight is its power of ten.
	weight := 0
	whole, found := true, false
	for i, ch := range raw {
		switch {
		case ch|0x20 == 'e' && found:
			return exponentIs(raw[i+1:], -weight)
		case ch == '.':
			whole = false
		case ch == '0':
			if found && whole {
				weight++
			} else if !found && !whole {
				weight--
			}
		case ch == '1' && !found:
			found = true
			if !whole {
				weight--
			}
		default:
			return false
		}
	}
	return found && weight == 0
}

// exponentIs reports whether a written exponent has the value want.
func exponentIs(written []byte, want int) bool {
	sign, n := 1, 0
	for _, c := range written {
		switch {
		case c == '-':
			sign = -1
		case c == '+':
		case n > 1<<30:
			return false // no text has enough digits to offset it
		default:
			n = n*10 + int(c-'0')
		}
	}
	return sign*n == want
}

// isVisible reports whether id is non-empty visible ASCII and len(id) <= most.
func isVisible[T string | []byte](id T, most int) bool {
	if len(id) == 0 || len(id) > most {
		return false
	}
	for i := range len(id) {
		if id[i] <= ' ' || id[i] > '~' {
			return false
		}
	}
	return true
}

// stringContent decodes raw if it is a string. The result aliases raw or is
// appended to scratch.
func stringContent(raw, scratch []byte) (content, grown []byte, ok bool) {
	if raw[0] != '"' {
		return nil, scratch, false
	}
	content, grown = decoded(raw[1:len(raw)-1], scratch)
	return content, grown, true
}

// decoded unescapes string content. It returns inner itself if there are no
// escapes, and otherwise appends to scratch, so earlier results stay valid.
func decoded(inner, scratch []byte) (content, grown []byte) {
	if bytes.IndexByte(inner, '\\') < 0 {
		return inner, scratch
	}
	start := len(scratch)
	grown = rawjson.AppendUnescapedWTF8(scratch, inner)
	return grown[start:], grown
}
