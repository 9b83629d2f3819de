package render

import (
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// maxActorBytes bounds a name, so that what was done stays in view.
const maxActorBytes = 256

// roles are the values of data.by that the schemas of run.cancelled and tool.denied
// allow. They name nobody.
var roles = []string{"user", "control", "policy", "shutdown", "user_setting", "runtime"}

// actor returns the word that says who acted, or "" (RENDER-6).
func (e Event) actor() string {
	switch {
	case e.By == "":
	case e.Type == "control.accepted" || e.Type == "control.rejected": // the agent has decided
		return "sent-by=" + nameWord(e.By)
	default:
		return "by=" + nameWord(e.By)
	}
	if name := e.claimedName(); name != "" {
		return "by(unverified)=" + nameWord(name)
	}
	return ""
}

// claimedName returns the name that a sender has only asserted, or "".
func (e Event) claimedName() string {
	by := e.Data.Text("by")
	switch {
	case aep.ClassOf(e.Type) == aep.ClassCommand:
		return e.Agent
	case e.Type == "attention.answered" && !e.answeredInTerminal():
		return by
	case (e.Type == "run.cancelled" || e.Type == "tool.denied") && !slices.Contains(roles, by):
		return by
	}
	return ""
}

// role returns "by policy" or the like, unless the event names somebody.
func (e Event) role() string {
	if e.actor() != "" {
		return ""
	}
	return prefixed("by ", e.Data.Text("by"))
}

// saysOnlyWho reports whether the actor says all of an event's data.
func (e Event) saysOnlyWho() bool { return len(e.Data) == 1 && e.Data["by"] != nil && e.actor() != "" }

func (e Event) answeredInTerminal() bool { return e.Data.Text("via") == "oob" && e.By == "" }

// answered adds an answer, and how it reached the agent.
func (s *summary) answered() {
	s.add(s.Data.Answer())
	switch by := s.Data.Text("by"); {
	case !s.answeredInTerminal():
		s.tag("via", s.Data.Text("via"))
	case by == "" || by == "user":
		s.add("(in the terminal)")
	default:
		s.add("(in the application, reportedly by " + nameWord(by) + ")")
	}
	s.tag("for", s.Subject)
}

// nameWord returns a name as one word, in quotes if it could pass for more.
func nameWord(name string) string {
	name = termsafe.Truncate(name, maxActorBytes, ellipsis)
	if quoted := strconv.Quote(name); quoted != `"`+name+`"` || strings.ContainsAny(name, " =") {
		return quoted
	}
	return name
}
