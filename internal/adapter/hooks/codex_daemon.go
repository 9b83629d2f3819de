package hooks

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"time"
)

// Channel says how a session of Codex is answered and cancelled.
type Channel struct {
	Session string `json:"session"`
	Daemon  bool   `json:"daemon"`
	Reason  string `json:"reason,omitempty"` // why only hooks are used
}

// Interrupt asks the caller to stop a session through its daemon, and then to call
// [Mapper.Interrupted].
type Interrupt struct {
	Socket  string
	Session string // the tool's ID

	command order
	run     string
}

// whyNoDaemon returns why only hooks reach a session, or "".
func (m *Mapper) whyNoDaemon(id string, s *session) string {
	switch {
	case m.options.InDaemon == nil:
		return `the installation is older than this ability; run "sluice adapter install codex" again`
	case s.Origin.Daemon == "":
		return `it runs outside Codex's daemon, as "codex exec" and a window with -c do`
	case !m.options.InDaemon(s.Origin.Daemon, s.toolID(id)):
		return "Codex's daemon does not answer, or does not have the session"
	}
	return ""
}

func (c *call) inDaemon() bool { return c.mapper.whyNoDaemon(c.sessionID, c.session) == "" }

// Daemons returns the sockets of the daemons that open sessions may run in.
func (m *Mapper) Daemons() (sockets []string) {
	for _, s := range m.sessions {
		if socket := s.Origin.Daemon; socket != "" && m.options.InDaemon != nil && !slices.Contains(sockets, socket) {
			sockets = append(sockets, socket)
		}
	}
	return sockets
}

// Channels describes the open sessions of a tool that has a daemon, sorted by name.
func (m *Mapper) Channels() (list []Channel) {
	for id, s := range m.sessions {
		if !m.tool.can.daemon || s.Started.IsZero() || s.Ended {
			continue
		}
		reason := m.whyNoDaemon(id, s)
		if reason == "" && s.daemon.missed {
			reason = "Codex's daemon did not pass on the last question"
		}
		list = append(list, Channel{s.ID, reason == "", reason})
	}
	slices.SortFunc(list, func(a, b Channel) int { return cmp.Compare(a.Session, b.Session) })
	return list
}

// threadCall returns a call that looks like a hook of a thread, or nil if the thread
// is neither an open session nor the subagent of one.
func (m *Mapper) threadCall(thread string, now time.Time) *call {
	for key, s := range m.sessions {
		id := s.toolID(key)
		if !s.isOpen() || s.Origin.Daemon == "" || (id != thread && !slices.Contains(s.Threads, thread)) {
			continue
		}
		c := &call{payload: payload{}, mapper: m, sessionID: key, session: s, now: now}
		if id != thread {
			c.payload["agent_id"] = encode(thread)
		}
		return c
	}
	return nil
}

// thread returns the ID of the hook's thread.
func (c *call) thread() string { return cmp.Or(c.subagent(), c.session.toolID(c.sessionID)) }

// DaemonEnded ends a run that no hook has ended, given the daemon's description of its
// turn. A failure has no hook, and any other end's hook may have been lost.
func (m *Mapper) DaemonEnded(thread string, text []byte, now time.Time) Result {
	c := m.threadCall(thread, now)
	var turn payload
	if c == nil || json.Unmarshal(text, &turn) != nil {
		return Result{}
	}
	status := turn.text("status")
	failure := turnFailure(turn.child("error"))
	switch id := c.subagent(); {
	case id != "" && status == "failed": // the parent's run continues
		c.emit("error.raised", id, object{"code": failure["reason"]})
		if sub := c.session.findSubagent(id); sub != nil {
			c.stopSubagent(sub, "run.failed", object{"reason": failure["reason"]})
		}
	case id != "" || turn.name("id") != c.session.Run.ID: // the next run may have started
		return Result{}
	case status == "failed":
		c.closeRun("run.failed", failure)
	case status == "completed":
		c.closeRun("run.finished", object{"duration_ms": turn.count("durationMs")})
	case status == "interrupted":
		c.cancelRun("user")
	}
	c.settleSteering()
	return c.result
}

// turnFailure returns the data of run.failed for the error of a turn. The daemon
// writes names in camel case, and a transcript in snake case.
func turnFailure(failure payload) object {
	info := failure["codexErrorInfo"]
	if info == nil {
		info = failure["codex_error_info"]
	}
	reason, kind := codexFailure(info)
	message := failure.text("message")
	var body payload // of the model's API, which Codex passes on as it is
	if json.Unmarshal([]byte(message), &body) == nil {
		detail := body.child("error")
		message = cmp.Or(detail.text("message"), message)
		if reason == "unknown" && detail.text("type") == "invalid_request_error" { // Codex calls a status of 400 "other"
			reason, kind = failureReason(http.StatusBadRequest), failureType(http.StatusBadRequest)
		}
	}
	return object{"reason": reason, "error": prune(object{"type": kind, "message": message})}
}

// codexReasons gives Codex's errors the words of Claude Code's StopFailure.
var codexReasons = map[string]string{
	"unauthorized":          "authentication_failed",
	"bad_request":           "invalid_request",
	"rate_limit_exceeded":   "rate_limit",
	"usage_limit_exceeded":  "rate_limit",
	"internal_server_error": "server_error",
	"server_overloaded":     "server_error",
	"other":                 "unknown",
}

// codexFailure returns the reason and the error's type for a codexErrorInfo, which
// is a name, or an object whose one member may have a status of HTTP.
func codexFailure(info json.RawMessage) (reason, kind string) {
	var name string
	var detailed map[string]payload
	if json.Unmarshal(info, &name) != nil && json.Unmarshal(info, &detailed) == nil {
		for key, detail := range detailed {
			status := cmp.Or(member[int](detail, "httpStatusCode"), member[int](detail, "http_status_code"))
			if status > 0 {
				return failureReason(status), failureType(status)
			}
			name = key
		}
	}
	name = snakeCase(name)
	return cmp.Or(codexReasons[name], errorCode(name)), failureType(0)
}

// cancelInDaemon stops a session of Codex. No hook can, so nothing that waits gets
// more than a denial.
func (c *call) cancelInDaemon(command order, reason string) {
	s, st := c.session, &c.session.Steering
	st.Cancel = command.id
	st.CancelBy = command.by
	st.reason = reason
	c.dropInstructions("cancelled", st.queueing)
	c.dismissAll()
	c.releaseHeld(encode(object{"hookSpecificOutput": callDenial(cancelNotice)}))
	c.endPause(command)
	c.result.Steering.Interrupts = append(c.result.Steering.Interrupts, Interrupt{s.Origin.Daemon, s.toolID(c.sessionID), command, s.Run.ID})
}

// Interrupted reports the threads that an Interrupt has stopped, and whether those
// are all. No hook reports the end of a subagent that is stopped.
func (m *Mapper) Interrupted(i Interrupt, stopped []string, complete bool, now time.Time) Result {
	c := m.threadCall(i.Session, now)
	if c == nil {
		return Result{}
	}
	s := c.session
	for _, id := range s.openSubagents() {
		if complete || slices.Contains(stopped, id) {
			c.endWork(id)
		}
	}
	if slices.Contains(stopped, i.Session) && s.Run.ID == i.run {
		c.endWork("")
	}
	if !complete {
		d := c.emit("error.raised", "", object{"code": "cancel_failed", "message": "Codex's daemon did not stop all of the session; use its window"})
		d.causedBy(i.command)
		d.Severity = "error"
		s.Steering.forgetCancel()
		c.result.Changed = true
	}
	c.settleSteering()
	return c.result
}
