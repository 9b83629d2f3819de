package hooks

import "time"

// Origin is what the hook command knows besides the payload. It is zero for a
// hook that the tool posts itself.
type Origin struct {
	// Process is the process whose death ends the session, if it is known.
	Process Process `json:"process,omitzero"`
	// Headless is set if the tool has no window, so no dialog can follow.
	Headless bool `json:"headless,omitzero"`
	// MayWait is how long the tool lets this hook run. It is zero if the hook's
	// entry does not say: the limit is then 3 s, or 10 minutes for a question.
	MayWait time.Duration `json:"may_wait,omitzero"`
	// StatusFile is where Claude Code records whether the session is busy.
	StatusFile string `json:"status_file,omitempty"`
	// Rewakes is set for a hook that waits in the background. A reply to it is
	// plain text, which starts a turn.
	Rewakes bool `json:"rewakes,omitzero"`
	// Ticket is set by a caller that waits for a reply in Result.Steering.
	Ticket string `json:"-"`
}

// Process identifies a process of this machine.
type Process struct {
	PID   int    `json:"pid"`
	Start string `json:"start"` // differs between processes that had the same PID
}
