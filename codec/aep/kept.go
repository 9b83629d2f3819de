package aep

import "strings"

// Extension attributes of every event of a question that the relay keeps.
const (
	AttrKept  = "sluicekept"  // true, for filters
	AttrAsker = "sluiceasker" // the name of the asking session
	AttrKey   = "sluicekey"
)

// KeptPrefix and KeptDigits lower-case hexadecimal digits name a kept question's own session.
const (
	KeptPrefix = "sluice-question-"
	KeptDigits = 48
)

// IsKeptSession reports whether only the relay may publish into a session.
func IsKeptSession(name string) bool {
	digits, found := strings.CutPrefix(name, KeptPrefix)
	return found && len(digits) == KeptDigits && strings.Trim(digits, "0123456789abcdef") == ""
}
