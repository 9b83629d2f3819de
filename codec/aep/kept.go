package aep

import "strings"

// Extension attributes of every event of a question that the relay keeps.
const (
	AttrKept  = "sluicekept"  // true, for filters
	AttrAsker = "sluiceasker" // the name of the asking session
	AttrKey   = "sluicekey"
)

// The values of AttrReason where a kept question is asked again. Both the attention.resolved of
// the earlier round and the attention.requested of the next have it.
const (
	ReasonReplaced = "replaced"  // a mere handover: the question was open, and a call has named other people
	ReasonSetAside = "set-aside" // a call's list lacks the person who has answered
	ReasonRevoked  = "revoked"   // her token is gone
)

// AttrNamed is on a request with ReasonReplaced that names people whom the earlier round did not.
// It is a string, which holds a JSON array of their names.
const AttrNamed = "sluicenamed"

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
