package aep

import (
	"bytes"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// The functions in this file take whole JSON values that a Scanner has
// validated, without surrounding white space.

// memberRun is a run of adjacent members that are copied together.
type memberRun struct{ from, to int }

// keep adds the current member of m to the run.
func (p *memberRun) keep(m *rawjson.Members) {
	if p.to == 0 {
		p.from = m.Start
	}
	p.to = m.End
}

// flush appends the run to dst and empties it. It writes a comma first unless
// len(dst) == start.
func (p *memberRun) flush(dst, text []byte, start int) []byte {
	if p.to == 0 {
		return dst
	}
	if len(dst) > start {
		dst = append(dst, ',')
	}
	dst = append(dst, text[p.from:p.to]...)
	p.to = 0
	return dst
}

// memberOf returns the raw value of the last member of a raw object with the
// given name, or nil. Last wins, as it does for most readers.
func memberOf(raw []byte, name string) []byte {
	if kindOf(raw) != '{' {
		return nil
	}
	var value []byte
	for m := rawjson.MembersOf(raw); m.Next(); {
		if rawEqual(m.RawName, name) {
			value = m.Value
		}
	}
	return value
}

// kindOf returns the first byte of a raw value, or 0 if it is empty: '{',
// '[', '"', 't', 'f', 'n', and for numbers '-' or a digit.
func kindOf(raw []byte) byte {
	if len(raw) == 0 {
		return 0
	}
	return raw[0]
}

func isNumber(raw []byte) bool {
	return kindOf(raw) == '-' || rawjson.IsDigit(kindOf(raw))
}

func isNull(raw []byte) bool { return kindOf(raw) == 'n' }

// trimSpace drops JSON white space around a raw value.
func trimSpace(raw []byte) []byte { return bytes.Trim(raw, " \t\r\n") }

// inner returns a raw string without its quotes.
func inner(raw []byte) []byte {
	if len(raw) < 2 {
		return nil
	}
	return raw[1 : len(raw)-1]
}

// rawEqual reports whether a raw string equals s once decoded (R118); s has no
// backslash.
func rawEqual(raw []byte, s string) bool {
	if kindOf(raw) != '"' {
		return false
	}
	body := inner(raw)
	// Decoding an escape always shortens the string.
	if len(body) <= len(s) || bytes.IndexByte(body, '\\') < 0 {
		return string(body) == s
	}
	var scratch [64]byte
	return string(rawjson.AppendUnescaped(scratch[:0], body)) == s
}

// decodeString returns the decoded form of a raw string, as a copy.
func decodeString(raw []byte) string {
	body := inner(raw)
	if bytes.IndexByte(body, '\\') < 0 {
		return string(body)
	}
	return string(rawjson.AppendUnescaped(nil, body))
}
