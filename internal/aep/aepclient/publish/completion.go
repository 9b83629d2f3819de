package publish

import (
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
)

// endTypes returns the event types that can complete the command without naming
// it as their cause.
func (o *Order) endTypes() []string {
	switch {
	case o.Type == TypeCancel && o.Run != "":
		return []string{"run.cancelled", "run.finished", "run.failed", "session.ended"}
	case o.Type == TypeCancel:
		return []string{"session.ended"}
	case o.Type == TypeRespond:
		return []string{"attention.answered", "attention.resolved", "attention.timeout"}
	}
	return nil
}

// isEnd reports whether an event completes the command: it either names the
// command as its cause, or follows the acknowledgement and has the same target.
func (o *Order) isEnd(m *message, acknowledged bool) bool {
	types := o.endTypes()
	if delivered, dropped, ok := aep.InstructOutcomes(o.Type); ok {
		return m.cause() == o.ID && (m.Type == delivered || m.Type == dropped)
	}
	if m.cause() == o.ID {
		if o.Type == TypeCancel && o.Run != "" && m.Type == "progress.status" {
			return m.Subject == aep.PhaseStopped
		}
		return (types == nil && !strings.HasPrefix(m.Type, "control.")) || slices.Contains(types, m.Type)
	}
	if !acknowledged || !slices.Contains(types, m.Type) {
		return false
	}
	switch {
	case o.Type == TypeRespond:
		return m.Subject == o.Subject
	case m.Type == "session.ended":
		return true
	}
	return m.Run == o.Run
}
