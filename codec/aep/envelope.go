package aep

import (
	"bytes"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
	"unsafe"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

const (
	// maxNameBytes is the longest member name (R111).
	maxNameBytes = 20
	// maxSessionBytes is the longest session, decoded (R109).
	maxSessionBytes = 1024
	// maxEchoBytes limits how much input an error message quotes.
	maxEchoBytes = 40
)

// EnvelopeError says that a JSON text is not an event: it breaks a rule of the
// envelope. On the wire it is invalid-event (contract, section 5).
type EnvelopeError struct {
	Rule   string // the broken rule, such as "R102"; not for users
	Detail string // free text; quotes only short excerpts of the input
}

func (e *EnvelopeError) Error() string { return e.Detail }

func refuse(rule, detail string) *EnvelopeError {
	return &EnvelopeError{Rule: rule, Detail: detail}
}

// admitMembers validates the members and adds them to the draft. It makes one
// call for the usual member, because calls cost more than the checks.
func (s *Scanner) admitMembers() *EnvelopeError {
	d := &s.draft
	for i := range s.members {
		m := &s.members[i]
		name, place := s.verbatim(m.Name.Start, m.Name.End)
		if m.Name.Escaped {
			name, place = d.unescape(name)
		}
		var err *EnvelopeError
		switch c := coreOf(viewString(name)); {
		case c == coreNone && !validName(name):
			err = refuse("R111", "member name "+quote(name)+" must be 1 to 20 characters from a-z and 0-9")
		case s.text[m.Value.Start] == 'n':
			err = refuse("R113", "member "+quote(name)+" is null")
		case c == coreNone:
			err = s.admitExtension(m, name, place)
		case d.has(c):
			err = refuse("R114", "member "+quote(name)+" occurs twice")
		default:
			d.seen |= 1 << c
			err = s.admitCore(m, c)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// admitCore checks the value of a core attribute.
func (s *Scanner) admitCore(m *rawjson.Member, c core) *EnvelopeError {
	var value []byte // empty unless it is a string
	var p span
	if s.text[m.Value.Start] == '"' {
		value, p = s.verbatim(m.Value.Start+1, m.Value.End-1)
		if m.Value.Escaped {
			value, p = s.draft.unescape(value)
		}
	}
	e, ok := &s.draft.event, len(value) > 0
	if c < coreEpoch {
		s.draft.core[c] = p
	}
	switch c {
	case coreSeq, coreEpoch:
		return s.admitPosition(m, c)
	case coreData:
		e.hasData = true
		if s.text[m.Value.Start] != '{' {
			return refuse("R110", "data is not an object")
		}
		if at := m.Value.Start + s.draft.shift; at <= math.MaxUint16 {
			e.dataAt = uint16(at)
		}
	case coreAEP:
		if string(value) != "0.1" {
			return refuse("R101", `aep is not the string "0.1"`)
		}
	case coreTime:
		if !ok {
			return refuse("R102", `time is not a non-empty string; use RFC 3339, such as "2026-01-01T10:00:00Z"`)
		}
	case coreID, coreType, coreSource, coreAgent:
		if !ok {
			return refuse("R102", coreNames[c]+" is not a non-empty string")
		}
		if c == coreType {
			return s.admitType(value)
		}
	case coreSeverity:
		if e.severity, ok = ParseSeverity(value); !ok {
			return refuse("R110", "severity "+s.echo(m)+" is not one of "+strings.Join(severityNames[:], ", "))
		}
	case coreCapture:
		e.hasCapture = true
		if e.capture, ok = ParseLevel(value); !ok {
			return refuse("R110", "capture "+s.echo(m)+" is not one of "+strings.Join(levelNames[:], ", "))
		}
	case coreTraceparent:
		if !validTraceparent(value) {
			return refuse("R110", "traceparent must be groups of 2, 32, 16 and 2 lower-case hex digits, joined by hyphens")
		}
	default: // subject, session, run, step, cause
		if !ok {
			return refuse("R109", coreNames[c]+" is not a non-empty string")
		}
		if c == coreSession && len(value) > maxSessionBytes {
			return refuse("R109", "session is longer than 1024 bytes (fixed limit)")
		}
	}
	return nil
}

// admitType checks a decoded type (R103) and notes its class.
func (s *Scanner) admitType(typ []byte) *EnvelopeError {
	if !validType(typ) {
		return refuse("R103", "type "+quote(typ)+" is not valid: "+typeHelp)
	}
	s.draft.event.class = ClassOf(viewString(typ))
	return nil
}

// admitPosition checks seq or epoch (R108). It keeps the epoch's spelling.
func (s *Scanner) admitPosition(m *rawjson.Member, c core) *EnvelopeError {
	e := &s.draft.event
	raw := s.raw(m)
	if raw[0] == '"' {
		return refuse("R108", coreNames[c]+" "+s.echo(m)+" is a string; use an integer from 0 to 2^63-1, without quotes")
	}
	n, ok := parsePlain(raw)
	if !ok && (raw[0] == '-' || rawjson.IsDigit(raw[0])) {
		var exact Integer
		if exact, ok = ParseInteger(raw); ok {
			n, ok = exact.Int64()
		}
	}
	if !ok || n < 0 {
		return refuse("R108", coreNames[c]+" "+s.echo(m)+
			" is not an integer from 0 to 2^63-1")
	}
	if c == coreSeq {
		e.seq, e.hasSeq = n, true
		return nil
	}
	e.epoch = n
	s.draft.core[c] = span{m.Value.Start + s.draft.shift, m.Value.End - m.Value.Start}
	return nil
}

// admitExtension checks an extension attribute (R112, R114).
func (s *Scanner) admitExtension(m *rawjson.Member, name []byte, place span) *EnvelopeError {
	d := &s.draft
	value := span{m.Value.Start + d.shift, m.Value.End - m.Value.Start}
	ok := true
	switch c := s.text[m.Value.Start]; c {
	case '"':
		var raw []byte
		raw, value = s.verbatim(m.Value.Start+1, m.Value.End-1)
		if m.Value.Escaped {
			_, value = d.unescape(raw)
		}
	case 't', 'f': // the scanner has checked the rest
	case '{', '[':
		ok = false
	default:
		if _, ok = parsePlain(s.raw(m)); !ok {
			_, ok = ParseInteger(s.raw(m))
		}
	}
	if !ok {
		return refuse("R112", "member "+quote(name)+
			" is not a string, an integer or a boolean")
	}
	if !s.addName(name) {
		return refuse("R114", "member "+quote(name)+" occurs twice")
	}
	d.attrs = append(d.attrs, attr{place, value})
	return nil
}

// addName records an extension attribute's name and reports whether it is new.
func (s *Scanner) addName(name []byte) bool {
	d := &s.draft
	same := func(i int) bool {
		return bytes.Equal(s.attrName(i), name)
	}
	if len(d.attrs) < fewAttrs {
		for i := range d.attrs {
			if same(i) {
				return false
			}
		}
		return true
	}
	if d.index == nil {
		d.index = newNameIndex(len(s.members))
		for i := range d.attrs {
			d.index.insert(hashName(viewString(s.attrName(i))), i)
		}
	}
	hash := hashName(viewString(name))
	if _, found := d.index.find(hash, same); found {
		return false
	}
	d.index.insert(hash, len(d.attrs))
	return true
}

func (s *Scanner) attrName(i int) []byte {
	return s.at(s.draft.attrs[i].name)
}

func validName(name []byte) bool {
	if len(name) == 0 || len(name) > maxNameBytes {
		return false
	}
	for _, c := range name {
		isLower := c >= 'a' && c <= 'z'
		if !isLower && !rawjson.IsDigit(c) {
			return false
		}
	}
	return true
}

// validTraceparent reports whether its argument has groups of 2, 32, 16 and 2
// lower-case hexadecimal digits (R110).
func validTraceparent(p []byte) bool {
	if len(p) != 55 {
		return false
	}
	if p[2] != '-' || p[35] != '-' || p[52] != '-' {
		return false
	}
	dashes := 0
	for _, c := range p {
		if c == '-' {
			dashes++
		} else if !rawjson.IsDigit(c) && (c < 'a' || c > 'f') {
			return false
		}
	}
	return dashes == 3
}

// echo returns the raw value of a member for a refusal.
func (s *Scanner) echo(m *rawjson.Member) string {
	raw := s.raw(m)
	if raw[0] == '"' {
		raw = raw[1 : len(raw)-1]
	}
	return quote(raw)
}

// quote returns the start of p, quoted so that it is safe in any log line.
func quote(p []byte) string {
	if len(p) <= maxEchoBytes {
		return strconv.Quote(string(p))
	}
	cut := maxEchoBytes
	for cut > maxEchoBytes-utf8.UTFMax && !utf8.RuneStart(p[cut]) {
		cut--
	}
	return strconv.Quote(string(p[:cut])) + "..."
}

// viewString returns p as a string without copying. The result must not be
// retained.
func viewString(p []byte) string {
	return unsafe.String(unsafe.SliceData(p), len(p))
}
