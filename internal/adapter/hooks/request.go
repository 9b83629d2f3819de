package hooks

import (
	"fmt"
	"net/http"
	"slices"
	"time"
)

// Request is the outcome of one attempt to reach a model, by the tool's telemetry.
// Codex has no hook for a turn that fails, and no record says that an attempt was
// its last. So a run fails when nothing follows a failed attempt.
type Request struct {
	Session string // the tool's ID
	Time    time.Time
	Failed  bool
	Status  int // of HTTP, or 0
}

// retryWait returns how long after a failed attempt the next may still be reported.
// Codex exports every second. It does not repeat a bad request, and by default
// repeats others within 4 s. An attempt that gets no response takes longest.
func retryWait(status int) time.Duration {
	switch status {
	case http.StatusBadRequest:
		return 3 * time.Second
	case 0:
		return 90 * time.Second
	}
	return 30 * time.Second
}

// failedRequest is the last attempt of an open run.
type failedRequest struct {
	Request
	received time.Time
}

// isFinal reports whether an attempt, which may be nil, was not repeated in time.
func (f *failedRequest) isFinal(now time.Time) bool {
	return f != nil && now.Sub(f.received) >= retryWait(f.Status)
}

// NoteRequests records attempts, oldest first. A subagent's count only for a run
// of its own, because its failure leaves its parent's going.
func (m *Mapper) NoteRequests(list []Request, now time.Time) {
	for _, r := range list {
		s := m.sessionOfThread(r.Session, r.Time)
		if s == nil {
			continue
		}
		var failed *failedRequest
		if r.Failed {
			failed = &failedRequest{r, now}
		}
		switch sub := s.findSubagent(r.Session); {
		case sub != nil:
			sub.failed = failed
		case s.Run.ID != "" && !r.Time.Before(s.worked) && !slices.Contains(s.Threads, r.Session):
			s.noteWork(r.Time)
			s.failed = failed
		}
	}
}

// noteWork records that the main agent was still at work at t.
func (s *session) noteWork(t time.Time) {
	s.worked, s.failed = t.Truncate(time.Millisecond), nil // as precise as a record
}

// FailStalledRuns fails the runs whose last attempt failed and was not repeated. The
// daemon reports the failures of its own sessions.
func (m *Mapper) FailStalledRuns(now time.Time) Result {
	c := &call{mapper: m, now: now}
	for c.sessionID, c.session = range m.sessions {
		if c.inDaemon() {
			continue
		}
		s := c.session
		for _, sub := range s.Subagents {
			if sub.failed.isFinal(now) {
				c.endSubagentRun(sub, "run.failed", object{"reason": failureReason(sub.failed.Status)})
			}
		}
		if s.failed.isFinal(now) {
			s.givenUp = appendBounded(s.givenUp, s.Run.ID, maxTurns)
			c.abandonRun("")
			c.settleSteering()
		}
	}
	return c.result
}

// abandonRun ends a run whose end no hook has reported. It has failed if its last
// attempt did, and is otherwise cancelled.
func (c *call) abandonRun(by string) {
	failed := c.session.failed
	if failed == nil {
		c.cancelRun(by)
		return
	}
	c.closeRun("run.failed", object{
		"reason": failureReason(failed.Status), "error": object{"type": failureType(failed.Status)},
		"duration_ms": max(1, failed.Time.Sub(c.session.Run.Started).Milliseconds()),
	})
}

func failureType(status int) string {
	if status == 0 {
		return "api_error"
	}
	return fmt.Sprint("api_error_", status)
}

// failureReason uses the words of Claude Code's StopFailure, which has none for a
// request that fails without a status.
func failureReason(status int) string {
	switch {
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return "authentication_failed"
	case status == http.StatusTooManyRequests:
		return "rate_limit"
	case status >= http.StatusInternalServerError:
		return "server_error"
	case status >= http.StatusBadRequest:
		return "invalid_request"
	}
	return "api_error"
}
