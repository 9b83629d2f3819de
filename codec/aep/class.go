package aep

import (
	_ "embed"
	"maps"
	"slices"
	"strings"
)

//go:embed categories.txt
var categoriesText string

// categories is the closed set of core categories, read once from
// categories.txt, so that a category added later is one line there (R116).
var categories = parseCategories(categoriesText)

// typeHelp explains the grammar of event types to a publisher.
var typeHelp = "use CATEGORY.NAME with one of the categories " +
	strings.Join(slices.Sorted(maps.Keys(categories)), ", ") +
	", or x.VENDOR.CATEGORY.NAME; names consist of a-z, 0-9 and _"

func parseCategories(text string) map[string]struct{} {
	set := make(map[string]struct{})
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "#") {
			set[line] = struct{}{}
		}
	}
	return set
}

// ClassOf returns the class of an event type: the first match among R141 to
// R144. It does not validate the type; a malformed one is ordinary. Any
// goroutine.
func ClassOf(typ string) Class {
	switch {
	case isCommand(typ):
		return ClassCommand
	case strings.HasPrefix(typ, "agent."):
		return ClassLiveness
	case typ == "attention.routed":
		return ClassForeign
	}
	return ClassOrdinary
}

// isCommand reports whether typ is a control command (R140).
func isCommand(typ string) bool {
	switch typ {
	case "control.attention.respond", "control.cancel", "control.pause",
		"control.resume":
		return true
	}
	vendor, ok := strings.CutPrefix(typ, "x.")
	if !ok {
		return false
	}
	_, rest, _ := strings.Cut(vendor, ".")
	member, ok := strings.CutPrefix(rest, "control.")
	return ok && member != ""
}

// validType reports whether a decoded type is a known category followed by a name, such as
// run.started, or a vendor's type, such as x.acme.build.done (R103).
func validType(typ []byte) bool {
	first, rest := cutSegment(typ)
	if string(first) == "x" {
		vendor, name := cutSegment(rest)
		category, member := cutSegment(name)
		return validSegments(vendor, true) && validSegments(category, false) &&
			validSegments(member, false)
	}
	_, ok := categories[string(first)]
	return ok && validSegments(rest, false)
}

// cutSegment splits at the first dot; without one, rest is empty.
func cutSegment(typ []byte) (first, rest []byte) {
	for i, c := range typ {
		if c == '.' {
			return typ[:i], typ[i+1:]
		}
	}
	return typ, nil
}

// validSegments reports whether p is 1*[a-z0-9_] *( "." 1*[a-z0-9_] ). A
// hyphen is legal only in the vendor's segment.
func validSegments(p []byte, hyphen bool) bool {
	length := 0
	for _, c := range p {
		switch {
		case c >= 'a' && c <= 'z', c >= '0' && c <= '9', c == '_':
			length++
		case c == '-' && hyphen:
			length++
		case c == '.' && length > 0:
			length = 0
		default:
			return false
		}
	}
	return length > 0
}
