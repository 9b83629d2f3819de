package hooks

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"
)

// Beyond each of these limits, the oldest entry is forgotten.
const (
	maxSessions  = 512
	maxTurns     = 16  // per session
	maxOpenCalls = 256 // per session
)

// session is the state of one session. A Snapshot has its exported fields.
type session struct {
	ID        string      `json:"id"`
	Owner     Owner       `json:"owner,omitzero"`
	Dir       string      `json:"dir,omitempty"` // as in session.started
	Resumes   int         `json:"resumes,omitzero"`
	Started   time.Time   `json:"started,omitzero"`
	Seen      time.Time   `json:"seen"`
	Ended     bool        `json:"ended,omitzero"`
	Runs      int         `json:"runs,omitzero"`
	Run       run         `json:"run,omitzero"`    // zero between runs
	Turns     []string    `json:"turns,omitempty"` // recent turns, which must not start again
	Questions []*question `json:"questions,omitempty"`
	Steering  steering    `json:"steering,omitzero"`
	Origin    Origin      `json:"origin,omitzero"`   // zero unless the session is open
	Threads   []string    `json:"threads,omitempty"` // subagents and reviews, by the IDs that telemetry gives them

	Subagents []*subagent `json:"subagents,omitempty"`
	Beside    string      `json:"beside,omitempty"`   // the tool's ID, if the session has another key
	Anonymous bool        `json:"anonymous,omitzero"` // its latest hook named no process
	Titled    bool        `json:"titled,omitzero"`

	prompt    string // the prompt_id of the latest UserPromptSubmit
	agentType string // of the main agent; "" unless the user has chosen one
	calls     []openCall
	lastRun   string          // the ID of the latest run, also after its end
	failure   *runFailure     // reported since the agent last worked
	todos     map[string]bool // the latest task list: whether each task is completed
	asked     bool            // a question was published since the agent last made progress

	pastRuns []run          // the latest that have ended
	worked   time.Time      // when a hook or a request last showed the main agent at work
	failed   *failedRequest // nil unless the open run has done nothing since
	givenUp  []string       // the latest runs that FailStalledRuns has ended

	words       words
	transcripts []*transcript
	endedCalls  []string // the latest that a transcript has ended, whose hooks may still come

	title  string // as last published
	daemon daemonState

	hasStatus bool // Origin.StatusFile was usable at the last look
}

type run struct {
	ID      string    `json:"id"`
	Event   string    `json:"event"`            // the ID of run.started
	Prompt  string    `json:"prompt,omitempty"` // Claude Code's prompt_id
	Started time.Time `json:"started"`
	Review  string    `json:"review,omitempty"` // the transcript, if the run is a review of Codex
}

func (s *session) valid() bool {
	return s.ID != "" && !slices.Contains(s.Questions, nil) && !slices.Contains(s.Subagents, nil)
}

// appendBounded appends to a list, dropping its first element if it is full.
func appendBounded[T any](list []T, v T, limit int) []T {
	if len(list) >= limit {
		list = slices.Delete(list, 0, 1)
	}
	return append(list, v)
}

func (c *call) findSession() {
	sessions := c.mapper.sessions
	key, fresh := c.sessionOfProcess(c.sessionID)
	if fresh != nil {
		if len(sessions) >= maxSessions {
			c.forgetOldestSession()
		}
		sessions[key] = fresh
	}
	c.sessionID, c.session = key, sessions[key]
	c.session.Seen, c.dir = c.now, c.text("cwd")
}

func (c *call) forgetOldestSession() {
	var oldest string
	for id, s := range c.mapper.sessions {
		if oldest == "" || s.Seen.Before(c.session.Seen) {
			oldest, c.session = id, s
		}
	}
	c.dismissAll()
	c.endSteering()
	delete(c.mapper.sessions, oldest)
}

// startSession publishes session.started with the given members. An ended
// session continues under a new ID (HOOK-1).
func (c *call) startSession(data object) *Draft {
	s := c.session
	if s.Ended {
		data["parent"] = object{"session": s.ID}
		id := s.toolID(c.sessionID)
		resumes := c.mapper.resumes(id) + 1
		*s = session{
			ID: fmt.Sprintf("%s.%d", id, resumes+1), Resumes: resumes, Seen: c.now, Threads: s.Threads, Beside: s.Beside,
			Steering: steering{waker: s.Steering.waker, wakes: s.Steering.wakes}, // it can overtake SessionStart
		}
	}
	if s.Started.IsZero() {
		s.Started = c.now
	}
	c.result.Changed = true
	data["client"] = object{"name": c.mapper.tool.Name}
	data["gen_ai.request.model"] = c.name("model")
	data["cwd"] = c.text("cwd")
	s.Dir = c.name("cwd")
	c.findOwner(data)
	return c.emit("session.started", "", data)
}

// ensureSession starts or resumes a session whose start hook was missed.
func (c *call) ensureSession() {
	if c.session.Started.IsZero() || c.session.Ended {
		c.startSession(object{})
	}
}

func sessionStarted(c *call) {
	source := c.name("source")
	if source == "compact" { // the session and its run continue
		c.ensureSession()
		return
	}
	if !c.session.Started.IsZero() && !c.session.Ended {
		if source == "resume" { // the tool exited without a hook
			c.dismissAll()
			c.abandonRun("shutdown")
			c.abandonSubagents()
			c.emit("progress.status", "", object{"phase": "resumed"})
		}
		return
	}
	c.startSession(object{
		"trigger": source, "label": c.text("session_title"),
		"permission_mode": c.name("permission_mode"), "agent_type": c.name("agent_type"),
	})
}

func sessionEnded(c *call) { c.endSession("normal") }

// endSession ends the session and all that is open in it.
func (c *call) endSession(reason string) {
	s := c.session
	if s.Ended {
		return
	}
	c.ensureSession()
	c.endSteering()
	c.dismissAll()
	c.abandonRun("shutdown")
	c.abandonSubagents()
	data := object{"reason": reason, "duration_ms": c.duration(s.Started)}
	if s.Runs > 0 {
		data["runs"] = s.Runs
	}
	c.emit("session.ended", "", data)
	s.Origin = Origin{}
	s.words = words{}
	s.transcripts = nil
	s.endedCalls = nil
	s.Ended = true
	s.calls = nil
	s.Turns = nil
	c.result.Changed = true
}

func sessionCompacted(c *call) {
	c.emit("session.compacted", "", object{"trigger": c.name("trigger")})
}

// turn returns the tool's own ID for the run, if it has one. A turn that goes on
// after it was taken for failed continues as a new run (HOOK-1).
func (c *call) turn() string {
	turn := c.name(c.mapper.tool.turnKey)
	for slices.Contains(c.session.givenUp, turn) {
		turn += ".2"
	}
	return turn
}

// subagent returns the ID of the subagent that fired the hook, if any.
func (c *call) subagent() string { return c.name("agent_id") }

// startRun starts a run, unless the hook belongs to a subagent or to a known
// turn. A run that is still open was interrupted, so it is cancelled.
func (c *call) startRun(data object) {
	c.ensureSession()
	c.subagentWorks()
	s, turn := c.session, c.turn()
	if c.subagent() != "" || slices.Contains(s.Turns, turn) {
		return
	}
	c.abandonRun("user")
	if turn != "" {
		s.Turns = appendBounded(s.Turns, turn, maxTurns)
	}
	s.Runs++
	s.Run = run{ID: cmp.Or(turn, c.mapper.options.NewID()), Prompt: c.name("prompt_id"), Started: c.now}
	s.Run.Event, s.lastRun = c.emit("run.started", "", data).ID, s.Run.ID
	c.result.Changed = true
}

// ensureRun starts a run for work whose prompt the adapter did not see.
func (c *call) ensureRun() {
	if c.session.Run.ID == "" || c.turn() != "" || c.subagent() != "" {
		c.startRun(object{})
	}
}

// endRun ends the hook's run, unless it has already ended (HOOK-1).
func (c *call) endRun(eventType string, data object) {
	s, turn := c.session, c.turn()
	if id := c.subagent(); id != "" && s.findSubagent(id) != nil {
		c.stopSubagent(s.findSubagent(id), eventType, data)
		return
	}
	if !s.Ended && (s.Runs == 0 || turn != "") {
		c.ensureRun()
	}
	if turn == "" || turn == s.Run.ID {
		c.closeRun(eventType, data)
	}
}

func (c *call) cancelRun(by string) { c.closeRun("run.cancelled", object{"by": by}) }

// closeRun ends the open run, if any. Subagents can outlive it, so their
// questions stay open.
func (c *call) closeRun(eventType string, data object) {
	s := c.session
	c.progress(func(q *question) bool { return q.subagent == "" })
	if s.Run.ID == "" {
		return
	}
	c.cutMessage()
	s.words.last = ""
	if eventType != "run.cancelled" && data["duration_ms"] == nil { // the time of an interrupt is often unknown
		data["duration_ms"] = c.duration(s.Run.Started)
	}
	if eventType != "run.cancelled" { // after that, only its next hook shows that a subagent lives
		c.handOverToSubagents()
	}
	d := c.emit(eventType, "", data)
	d.Run, d.Cause = s.Run.ID, s.Run.Event
	if eventType == "run.cancelled" {
		c.runCancelled(d)
	}
	s.pastRuns = appendBounded(s.pastRuns, s.Run, maxTurns)
	s.Run = run{}
	s.failed = nil
	c.result.Changed = true
}

func runStarted(c *call) {
	prompt := ownWords(c.text("prompt"))
	c.startRun(object{"trigger": "user", "prompt": prompt})
	c.nameByPrompt(prompt)
}

func runFinished(c *call) {
	c.sayLast(c.text("last_assistant_message"))
	c.endRun("run.finished", object{
		"summary":                    cmp.Or(c.text("last_assistant_message"), c.text("prompt_response")),
		"gen_ai.usage.input_tokens":  c.count("input_tokens"),
		"gen_ai.usage.output_tokens": c.count("output_tokens"),
	})
}

// runFailed also reports a failure between runs, as a run of its own.
func runFailed(c *call) {
	reason, failure := c.stopFailure()
	if c.subagent() != "" { // the parent's run continues
		c.emit("error.raised", c.subagent(), object{"code": reason})
		if sub := c.session.findSubagent(c.subagent()); sub != nil {
			sub.GaveUp, c.result.Changed = true, true
			c.endSubagentRun(sub, "run.failed", object{"reason": reason})
		}
		return
	}
	if !c.session.Ended {
		c.ensureRun()
	}
	data := object{"reason": reason}
	if len(failure) > 0 {
		data["error"] = failure
	}
	c.endRun("run.failed", data)
}

// stopFailure returns the cause in a StopFailure. The hook's last message is what
// the window shows of the error, and often says more than its code.
func (c *call) stopFailure() (reason string, failure object) {
	reason = errorCode(c.text("error"))
	shown := c.text("last_assistant_message")
	failure = object{"message": cmp.Or(c.text("error_details"), shown)}
	if found := apiError.FindStringSubmatch(shown); found != nil {
		status, _ := strconv.Atoi(found[1]) // 0 without one
		failure = object{"type": failureType(status), "message": cmp.Or(c.text("error_details"), found[0])}
		if reason == "unknown" {
			reason = failureReason(status)
		}
	}
	return reason, prune(failure)
}

// apiError matches what Claude Code shows when the model's API fails, and its status.
var apiError = regexp.MustCompile(`^API Error: (\d{3}\b)?.*`)

// errorCode keeps free text out of a member that is published as metadata.
func errorCode(s string) string {
	if len(s) > 64 || s != snakeCase(s) {
		return "unknown"
	}
	return s
}
