package aep

import (
	"slices"

	"github.com/sluice-relay/sluice/codec/internal/strlist"
)

const (
	maxCommonBytes = 1024
	commonHead     = 4 // bytes before an attribute's name
)

// Common holds the attributes on which some events of one session agree. It
// leaves out id and session, values over 255 bytes, and what exceeds 1 KiB. It
// retains no event, and its length is its size in bytes:
//
//	attribute = kind:1 nameLength:1 valueLength:1 core:1 name value
type Common string

// CommonOf returns the attributes of one event.
func CommonOf(e *Event) Common {
	b := make([]byte, 0, maxCommonBytes)
	for name, v := range e.Attrs {
		fits := max(len(name), len(v.text)) <= 255 && len(b)+commonHead+len(name)+len(v.text) <= maxCommonBytes
		if fits && name != "id" && name != "session" {
			b = append(append(append(b, byte(v.kind), byte(len(name)), byte(len(v.text)), byte(coreOf(name))), name...), v.text...)
		}
	}
	return Common(b)
}

// WithNote returns c with a note of at most 255 bytes about a session, which [Common.With]
// keeps. c must have none yet.
//
// The note is the name of a first attribute that is marked as the core attribute session.
// No event yields one, so no publisher can forge it. Versions without notes read past it, and
// keep it if the session's name fits, because every event agrees with its value.
func (c Common) WithNote(session, note string) Common {
	session = session[:min(len(session), 255)]
	head := []byte{byte(KindString), byte(len(note)), byte(len(session)), byte(coreSession)}
	return Common(head) + Common(note) + Common(session) + c
}

// Note returns what [Common.WithNote] has added, or "".
func (c Common) Note() string {
	if c == "" || core(c[3]) != coreSession {
		return ""
	}
	note, _, _ := c.first()
	return note
}

// IsValid reports whether c consists of whole attributes. With and
// Filter.MatchCommon need that, so check a Common that was read from storage.
func (c Common) IsValid() bool {
	at := 0
	for at+commonHead <= len(c) {
		at += commonHead + int(c[at+1]) + int(c[at+2])
	}
	return at == len(c)
}

// With returns those of the attributes that e has too, spelled the same. It
// allocates only if it drops one.
func (c Common) With(e *Event) Common {
	for at := 0; at < len(c); {
		value := at + commonHead + int(c[at+1])
		end := value + int(c[at+2])
		var same bool
		switch text, attr := string(c[value:end]), core(c[at+3]); {
		case attr == coreSession: // the note
			same = true
		case attr < coreEpoch:
			same = e.coreString(attr) == text
		case attr == coreEpoch:
			same = e.epochValue().text == text
		case attr == coreSeverity:
			same = e.severity.String() == text
		case attr == coreCapture:
			same = e.capture.String() == text
		default:
			own, ok := e.extension(string(c[at+commonHead : value]))
			same = ok && own == Value{text: text, kind: Kind(c[at])}
		}
		if same {
			at = end
		} else {
			c = c[:at] + c[end:]
		}
	}
	return c
}

func (c Common) first() (name string, v Value, size int) {
	value := commonHead + int(c[1])
	size = value + int(c[2])
	return string(c[commonHead:value]), Value{text: string(c[value:size]), kind: Kind(c[0])}, size
}

// MatchCommon reports whether a session's name and common attributes show that the
// filter matches all of its events.
func (f *Filter) MatchCommon(session string, c Common) bool {
	for i := range f.predicates {
		if !f.predicates[i].matchCommon(session, c) {
			return false
		}
	}
	return true
}

// MatchCommonOwner is MatchCommon without type, severity and capture. If it is true, so is
// [Filter.MatchOwner] for each of the session's events.
func (f *Filter) MatchCommonOwner(session string, c Common) bool {
	return !slices.ContainsFunc(f.predicates, func(p predicate) bool { return !p.isKind() && !p.matchCommon(session, c) })
}

func (p *predicate) matchCommon(session string, c Common) bool {
	if p.attr == attrSession {
		return strlist.Contains(p.texts, session)
	}
	for len(c) > 0 {
		switch name, v, size := c.first(); {
		case name != p.name:
			c = c[size:]
		case p.attr == attrSeverity || p.attr == attrCapture:
			return slices.Contains(p.levelNames(), v.text)
		default:
			return p.matchValue(v) || hasPrefix(p.prefixes, v.text)
		}
	}
	return false
}
