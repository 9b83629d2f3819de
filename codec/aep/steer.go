package aep

import "strings"

// The command that gives an agent a text to read, and its outcomes. They follow
// the specification's convention for vendors: the command has data.text, and
// after control.accepted comes one outcome whose cause is the command's ID.
const (
	// TypeInstruct is the command in Sluice's namespace. Sluice's adapter also
	// obeys [InstructType] of its agent's name.
	TypeInstruct = "x.sluice" + instructSuffix
	// TypeInstructionDelivered has data.queued_ms.
	TypeInstructionDelivered = "x.sluice" + deliveredSuffix
	// TypeInstructionDropped has data.reason, such as "session-ended".
	TypeInstructionDropped = "x.sluice" + droppedSuffix

	// MaxInstructionBytes is the longest text that Sluice's adapter accepts.
	// Claude Code takes 10,000 characters from one hook.
	MaxInstructionBytes = 8000

	instructSuffix  = ".control.instruct"
	deliveredSuffix = ".instruction.delivered"
	droppedSuffix   = ".instruction.dropped"
)

// Values of data.phase in the progress.status that completes control.pause or
// control.resume. Its cause is the command's ID, and its subject repeats the
// phase, so that it survives every capture level. A run.cancelled with that
// cause completes control.cancel.
const (
	PhasePaused  = "paused"
	PhaseResumed = "resumed"
	PhaseStopped = "stopped" // completes a control.cancel that has no run left to end
)

// InstructType returns a vendor's name for [TypeInstruct]. Any goroutine.
func InstructType(vendor string) string { return "x." + vendor + instructSuffix }

// InstructOutcomes returns the types that complete a command of any vendor's
// [InstructType]. For other types, ok is false. Any goroutine.
func InstructOutcomes(commandType string) (delivered, dropped string, ok bool) {
	namespace, ok := strings.CutSuffix(commandType, instructSuffix)
	if !ok || !strings.HasPrefix(namespace, "x.") || strings.Count(namespace, ".") != 1 {
		return "", "", false
	}
	return namespace + deliveredSuffix, namespace + droppedSuffix, true
}

// TypeTitled is the type of an event that names its session, in data.title. The
// title is content, and the latest counts.
const TypeTitled = "x.sluice.session.titled"

// TypeReplied is the type of an event with one whole message of an agent, as Markdown
// in data.text. If the message belongs in front of a tool.requested that came first,
// data.before has that event's ID.
const TypeReplied = "x.sluice.message.replied"
