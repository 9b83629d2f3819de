package aep

import (
	"bytes"
	"slices"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// AttrFleet is the attribute in which a relay names an event's fleet, for a reader that
// asks (R2800). For any other reader it is the publisher's own, and proves nothing.
const AttrFleet = "sluicefleet"

// How a reader asks for [AttrFleet], and how the relay confirms that (R2803).
const (
	// ShowFleet is a parameter of a stream, and a member of subscribe and subscribed.
	ShowFleet = "show_fleet"
	// ShowFleetAuto is the value of ShowFleet that leaves the choice to the relay (R4870).
	ShowFleetAuto = "auto"
	// ShowFleetHeader is 1 in the response to a stream's request.
	ShowFleetHeader = "Sluice-Show-Fleet"
)

// AppendWithFleet appends an event with [AttrFleet] as its last member, in place of any
// that it has, or without that attribute if fleet is "". The other members keep their
// spelling. text is that of an admitted event, perhaps down-leveled, and is borrowed
// until return. Any goroutine.
func AppendWithFleet(dst, text []byte, fleet string) []byte {
	start := len(dst)
	dst = slices.Grow(dst, len(text)+len(`,"`+AttrFleet+`":""`)+len(fleet))
	dst = append(dst, text...)
	// Searching is much faster than walking the members. Only \u can escape a letter.
	if bytes.Contains(text, []byte(AttrFleet)) || bytes.Contains(text, []byte(`\u00`)) {
		dst = dst[:start+len(withoutMember(dst[start:], AttrFleet))]
	}
	if fleet == "" {
		return dst
	}
	dst = append(dst[:len(dst)-1], `,"`+AttrFleet+`":`...)
	return append(rawjson.AppendQuoted(dst, fleet), '}')
}

// AppendShowsFleet adds the confirmation of [ShowFleet] to the JSON object at the end of dst.
func AppendShowsFleet(dst []byte) []byte {
	return append(dst[:len(dst)-1], `,"`+ShowFleet+`":true}`...)
}

// TestsFleet reports whether the filter tests [AttrFleet].
func (f *Filter) TestsFleet() bool {
	return slices.ContainsFunc(f.predicates, func(p predicate) bool { return p.name == AttrFleet })
}
