package sessions

import (
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
)

// shortName returns the name without the start that all kept questions share, which
// would fill a narrow column. Commands take the start of either (R1550).
func (s Session) shortName() string {
	if aep.IsKeptSession(s.Name) {
		return strings.TrimPrefix(s.Name, aep.KeptPrefix)
	}
	return s.Name
}

// keptNote names the session that has asked a kept question, not escaped. It is "" for
// any other session.
func (s Session) keptNote() string {
	if !aep.IsKeptSession(s.Name) || s.Parent == "" {
		return ""
	}
	return "(kept for " + s.Parent + ")"
}

// KeptFor returns the sessions of the open kept questions that a session has asked.
func (l List) KeptFor(asking string) []Session {
	return l.where(func(s Session) bool { return aep.IsKeptSession(s.Name) && s.Parent == asking && s.OpenQuestions > 0 })
}
