package hooks

import (
	"encoding/json"
	"slices"
	"time"
)

// statusLag is how long a hook and the status that goes with it may be apart.
// Less than 0.5 s was measured.
const statusLag = 3 * time.Second

// EndKilled ends the sessions whose process has died.
func (m *Mapper) EndKilled(died func(Process) bool, now time.Time) Result {
	c := &call{mapper: m, now: now}
	for c.sessionID, c.session = range m.sessions {
		switch s := c.session; {
		case s.Origin.Process.PID == 0 || !died(s.Origin.Process):
		case m.tool == openCode && s.Run.ID == "": // it has no hook for its exit
			c.endSession("normal")
		default:
			c.endSession("killed")
		}
	}
	return c.result
}

// windowStatus is the part of Claude Code's sessions/PID.json that matters here.
type windowStatus struct {
	Session   string `json:"sessionId"`
	Status    string `json:"status"`
	ChangedAt int64  `json:"statusUpdatedAt"` // in Unix milliseconds

	Name       string `json:"name"`
	NameSource string `json:"nameSource"`
}

// WatchStatus closes the questions and runs that Claude Code's status shows to
// be over. No hook reports a Yes in its window, and only new versions report Esc.
// Nor does one report /rename.
// read returns the text of an Origin.StatusFile, or nil.
func (m *Mapper) WatchStatus(read func(path string) []byte, now time.Time) Result {
	c := &call{mapper: m, now: now}
	for c.sessionID, c.session = range m.sessions {
		s := c.session
		idle := s.Run.ID == "" && len(s.Questions) == 0 && len(s.Subagents) == 0
		if s.Origin.StatusFile == "" || (idle && !m.options.Titles) {
			continue
		}
		var status windowStatus
		s.hasStatus = json.Unmarshal(read(s.Origin.StatusFile), &status) == nil &&
			(status.Session == "" || status.Session == s.toolID(c.sessionID)) &&
			(status.Status == "waiting" || status.Status == "busy" || status.Status == "idle")
		if s.hasStatus && status.NameSource == "user" {
			c.nameSession(status.Name)
		}
		if s.hasStatus && !idle {
			c.applyStatus(status.Status, time.UnixMilli(status.ChangedAt))
		}
	}
	return c.result
}

func (c *call) applyStatus(status string, changed time.Time) {
	s := c.session
	c.dismiss(func(q *question) bool {
		switch {
		case q.held && q.dialog != DialogDuring: // its dialog is not up yet
			return false
		case status == "waiting":
			q.seen = true
			return false
		case q.seen || changed.After(q.Asked):
			return true
		case q.dialog == DialogDuring && c.now.Sub(q.Asked) > statusLag:
			// The answer came before the hook did. If instead the dialog is still to
			// come, its notification asks again.
			s.asked = false
			return true
		}
		return false
	})
	if c.now.Sub(changed) <= statusLag || c.now.Sub(s.Seen) <= statusLag { // a hook may be on its way
		return
	}
	published := len(c.result.Events)
	if status == "idle" && s.Run.ID != "" && changed.After(s.Run.Started) {
		c.cancelRun("user")
	}
	for _, sub := range slices.Clone(s.Subagents) { // the status is busy while any works
		switch {
		case status == "idle" && changed.After(sub.Started):
			c.stopSubagent(sub, "run.cancelled", object{"by": "user"})
		case status == "busy" && s.Run.ID == "" && !s.Steering.Stopped:
			c.startSubagentRun(sub)
		}
	}
	if len(c.result.Events) > published {
		c.settleSteering()
	}
}
