package aep

import (
	"bytes"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// Owner returns the attribute [AttrOwner], or "" unless it is a string.
func (e *Event) Owner() string { return e.name(AttrOwner) }

// Holder returns the attribute [AttrHolder], or "" unless it is a string.
func (e *Event) Holder() string { return e.name(AttrHolder) }

// IsExclusive reports whether the attribute [AttrExclusive] is true.
func (e *Event) IsExclusive() bool {
	v, _ := e.extension(AttrExclusive)
	return v.Bool()
}

// IsUnowned reports whether the attributes [AttrUnowned] and [AttrExclusive] are both true.
func (e *Event) IsUnowned() bool {
	v, _ := e.extension(AttrUnowned)
	return v.Bool() && e.IsExclusive()
}

func (e *Event) name(attr string) string {
	v, _ := e.extension(attr)
	if v.kind != KindString {
		return ""
	}
	return v.text
}

// WithOwner returns the event with [AttrOwner] as its last member, or without that
// attribute if owner is "". The other members keep their spelling. An event that already
// says so is returned as it is; any other is scanned anew, with s.
func (s *Scanner) WithOwner(e *Event, owner string) *Event { return s.withName(e, AttrOwner, owner) }

// WithHolder is [Scanner.WithOwner] for [AttrHolder].
func (s *Scanner) WithHolder(e *Event, holder string) *Event {
	return s.withName(e, AttrHolder, holder)
}

func (s *Scanner) withName(e *Event, attr, name string) *Event {
	_, present := e.extension(attr)
	if present == (name != "") && (!present || e.name(attr) == name) {
		return e
	}
	text := append(make([]byte, 0, len(e.Text())+len(attr)+len(name)+len(`,"":""`)), e.Text()...)
	if present {
		text = withoutMember(text, attr)
	}
	if name != "" {
		text = append(text[:len(text)-1], `,"`...)
		text = append(append(text, attr...), `":`...)
		text = append(rawjson.AppendQuoted(text, name), '}')
	}
	return s.rescan(text)
}

// rescan returns the event in text, which is a valid event after an edit that keeps it valid.
func (s *Scanner) rescan(text []byte) (e *Event) {
	err := s.Scan(text)
	if err == nil {
		e, err = s.Event()
	}
	if err != nil {
		panic("aep: an edit made an event invalid: " + err.Error())
	}
	return e
}

// withoutMember removes a member and one comma from an object that has other members too.
func withoutMember(object []byte, name string) []byte {
	end := 0 // of the previous member
	for m := rawjson.MembersOf(object); m.Next(); end = m.End {
		switch {
		case !rawEqual(m.RawName, name):
		case end > 0:
			return append(object[:end], object[m.End:]...)
		default:
			comma := m.End + bytes.IndexByte(object[m.End:], ',')
			return append(object[:m.Start], object[comma+1:]...)
		}
	}
	return object
}

// SameData reports whether two events have the same payload, spelled the same, or none.
func (e *Event) SameData(other *Event) bool {
	return bytes.Equal(firstMember(e.Text(), "data"), firstMember(other.Text(), "data"))
}
