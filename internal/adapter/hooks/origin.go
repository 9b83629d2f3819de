package hooks

import (
	"cmp"
	"time"
)

// Origin is what the hook command knows besides the payload. It is zero for a
// hook that the tool posts itself.
type Origin struct {
	// Process is the process whose death ends the session, if it is known.
	Process Process `json:"process,omitzero"`
	// Headless is set if the tool has no window, so no dialog can follow.
	Headless bool `json:"headless,omitzero"`
	// Embedded is set if another program, such as an editor, shows the dialogs.
	Embedded bool `json:"embedded,omitzero"`
	// MayWait is how long the tool lets this hook run. It is zero if the hook's
	// entry does not say: the limit is then 3 s, or 10 minutes for a question.
	MayWait time.Duration `json:"may_wait,omitzero"`
	// StatusFile is where Claude Code records whether the session is busy.
	StatusFile string `json:"status_file,omitempty"`
	// Daemon is the socket of the daemon that Codex's session may run in.
	Daemon string `json:"daemon,omitempty"`
	// Request is set if the payload is no hook's, but holds the parameters of a
	// request of that daemon. It is the request's method.
	Request string `json:"-"`
	// Rewakes is set for a hook that waits in the background. A reply to it is
	// plain text, which starts a turn.
	Rewakes bool `json:"rewakes,omitzero"`
	// Words is set for the hook that an installation adds for the agent's messages.
	Words bool `json:"words,omitzero"`
	// Ticket is set by a caller that waits for a reply in Result.Steering.
	Ticket string `json:"-"`
	// Extra is what Codex's transcript says about the command of a PermissionRequest.
	Extra Extra `json:"-"`
}

// Extra says whether a command asks for permissions that its hook does not name.
type Extra int

// The values of Extra.
const (
	ExtraNone    Extra = iota
	ExtraAsked         // it does, or the session allows that and hides the call
	ExtraUnknown       // there is no transcript to tell
)

// Process identifies a process of this machine.
type Process struct {
	PID   int    `json:"pid"`
	Start string `json:"start"` // differs between processes that had the same PID
}

// sessionOrigin returns what is known about the tool's process. A hook that the
// tool posts itself relies on the session's last command hook.
func (c *call) sessionOrigin() Origin {
	origin := c.origin
	// These belong to one hook.
	origin.MayWait = 0
	origin.Rewakes = false
	origin.Words = false
	origin.Ticket = ""
	origin.Extra = ExtraNone
	return cmp.Or(origin, c.session.Origin)
}

// recordOrigin keeps the origin of an open session.
func (c *call) recordOrigin() {
	s, origin := c.session, c.sessionOrigin()
	if !s.isOpen() {
		return
	}
	anonymous := s.Anonymous
	if c.mapper.tool.installs(c.hook) {
		anonymous = c.origin.Process.PID == 0
	}
	if s.Origin != origin || s.Anonymous != anonymous {
		s.Origin = origin
		s.Anonymous = anonymous
		c.result.Changed = true
	}
	if st := &s.Steering; st.wakes != origin.Process && st.wakes.PID != 0 && origin.Process.PID != 0 {
		c.releaseWaker() // it would wake another process
	}
}
