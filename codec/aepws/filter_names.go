package aepws

import (
	"slices"
	"strings"
)

// filterSpellings lists each filter member with the folded names that clients
// write for it.
var filterSpellings = []struct {
	member    string
	spellings []string
}{
	{"from_cursor", []string{"fromcursor", "cursor"}},
	{"types", []string{"types", "eventtypes", "filter"}},
	{"source", []string{"source"}},
	{"target", []string{"target"}},
	{"topic", []string{"topic"}},
	{"session_id", []string{"sessionid", "session"}},
	{"conversation_id", []string{"conversationid", "conversation"}},
	{"task_id", []string{"taskid", "task"}},
	{"delivery_mode", []string{"deliverymode"}},
	{"expires_at", []string{"expiresat"}},
}

const (
	// maxNameBytes is how much of an unknown name is compared or reported.
	maxNameBytes = 64
	// longSpelling is the length from which a name may have two typos. In a
	// shorter one, two edits reach other words: version_id from session_id.
	longSpelling = 10
)

// meantMember returns the filter member that a folded name looks like, or ""
// (B47).
func meantMember(folded string) string {
	if strings.HasSuffix(folded, "cursor") {
		return "from_cursor"
	}
	for _, m := range filterSpellings {
		for _, s := range m.spellings {
			if withinEdits(folded, s, 1) || (len(s) >= longSpelling && withinEdits(folded, s, 2)) {
				return m.member
			}
		}
	}
	return ""
}

// isEnvelopeMember reports whether a folded name is that of an envelope member
// (B18).
func isEnvelopeMember(folded string) bool {
	return folded == "metadata" || slices.Contains(foldedFields, folded)
}

var foldedFields = func() (folded []string) {
	for _, name := range fieldNames {
		folded = append(folded, fold(name))
	}
	return folded
}()

// fold removes case and word separators from a name.
func fold(name string) string { return separators.Replace(strings.ToLower(name)) }

var separators = strings.NewReplacer("_", "", "-", "", " ", "")

// withinEdits reports whether at most n insertions, deletions, substitutions or
// swaps of adjacent bytes turn a into b.
func withinEdits(a, b string, n int) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	switch {
	case len(a) > len(b)+n || len(b) > len(a)+n:
		return false
	case a == "" || b == "":
		return true
	case n == 0:
		return false
	}
	swapped := len(a) > 1 && len(b) > 1 && a[0] == b[1] && a[1] == b[0]
	return withinEdits(a[1:], b, n-1) || withinEdits(a, b[1:], n-1) || withinEdits(a[1:], b[1:], n-1) ||
		(swapped && withinEdits(a[2:], b[2:], n-1))
}
