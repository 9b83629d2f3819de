package hooks

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// Draft is an event before redaction and numbering.
type Draft struct {
	ID, Type, Session, Run, Cause, Subject, Severity string

	By     string // the sender of the command that is the cause, if the relay named it
	Reason string // for control.rejected, the value of aep.AttrReason, if any

	Time        time.Time // zero unless it is earlier than the call
	Owner       Owner
	Data        map[string]any
	Fields      any      // for attention.answered, the fields of the form
	Metadata    []string // members of Data that are structural, but that aep.FieldLevel does not list
	Redacted    []string // members of Data that are free text, but in no schema
	Placeholder string   // a form's prompt at the capture level metadata
}

// causedBy makes d the acknowledgement or an outcome of a command.
func (d *Draft) causedBy(o order) { d.Cause, d.By = o.id, o.by }

// order identifies a command in the events that it causes.
type order struct {
	id string
	by string // the sender's grant, or "" if the relay did not name it
}

// Reply releases the hook that waits for a question.
type Reply struct {
	Question string
	Body     []byte // nil makes no decision, so the tool asks in its own window
}

// Result is what the caller of a Mapper must do next.
type Result struct {
	Events   []Draft // to publish, in this order
	Question string  // if set, hold the hook until a Reply has this ID
	Dialog   Dialog  // when the tool shows that question
	Replies  []Reply // for hooks that are being held
	Changed  bool    // whether a saved Snapshot is out of date

	// Approval is set if a command has answered a question, other than by refusing it. Events
	// then begins with control.accepted and attention.answered. If the caller cannot
	// publish those, it must carry out the result of [Mapper.Revoke] instead of this one.
	Approval *Approval

	Steering Steering
}

// Options configures a Mapper.
type Options struct {
	// NewID returns a unique ID. It is required.
	NewID func() string
	// AllowSay accepts instructions.
	AllowSay bool
	// DigestOptional accepts answers without a digest (R4810).
	DigestOptional bool
	// Owner, if set, returns the owner and the branch of a session that starts in
	// a directory, which may be "".
	Owner func(dir string) (owner Owner, branch string)
	// InDaemon, if set, allows the use of Codex's daemon. It reports whether the one
	// at a socket is connected, and has a session.
	InDaemon func(socket, session string) bool
	// HooksEverywhere, if set, reports whether the hooks are installed for the user,
	// and not only in projects.
	HooksEverywhere func() bool
	// Titles names sessions by what hooks and status files say.
	Titles bool
	// Words publishes the main agent's messages.
	Words bool
	// Tail, if set, passes read the whole lines of a file from an offset on, until it
	// returns false. It returns the offset of the first line that was not taken.
	Tail func(path string, from int64, read func(line []byte) bool) (next int64)
	// Diffs adds an edit's change to its question, and a choice's preview to its form.
	Diffs bool
	// Preview returns a question's payload as the caller would publish it. Without
	// it, no question offers to allow more than one call.
	Preview func(data map[string]any) map[string]any
	// Waits says how long the caller holds the hook of a question.
	Waits Waits
	// AwayWaits is what Waits would be if the user said that they are away.
	AwayWaits Waits
}

// Mapper maps the hooks of one tool.
type Mapper struct {
	tool     *Tool
	options  Options
	sessions map[string]*session // by the tool's session ID, but see sessionOfProcess
	meter    meter

	// The hooks that a request of Codex's daemon will follow, oldest first.
	patches, awaited []keptHook
}

// NewMapper returns a Mapper that knows no sessions.
func NewMapper(tool *Tool, options Options) *Mapper {
	return &Mapper{tool: tool, options: options, sessions: map[string]*session{}}
}

// Hook is HookFrom for a hook of unknown origin.
func (m *Mapper) Hook(text []byte, now time.Time) (Result, error) {
	return m.HookFrom(Origin{}, text, now)
}

// HookFrom maps a hook's JSON payload, which is borrowed until return. Unless
// the result has a Question, the reply to the hook is empty.
func (m *Mapper) HookFrom(origin Origin, text []byte, now time.Time) (Result, error) {
	if origin.Request != "" {
		return m.daemonRequest(origin.Request, text, now)
	}
	c := &call{mapper: m, origin: origin, now: now}
	if err := json.Unmarshal(text, &c.payload); err != nil || c.payload == nil {
		return Result{}, errors.New("hook payload is not a JSON object")
	}
	if m.tool.normalize != nil {
		m.tool.normalize(c.payload)
	}
	c.hook, c.sessionID = c.name("hook_event_name"), c.text("session_id")
	switch {
	case c.hook == "":
		return Result{}, errors.New("hook payload has no hook_event_name")
	case c.sessionID == "":
		return Result{}, errors.New("hook payload has no session_id")
	case len(c.sessionID) > maxNameBytes:
		return Result{}, fmt.Errorf("session_id is longer than %d bytes (fixed limit)", maxNameBytes)
	}
	if mapping := m.tool.mapping(c.hook); mapping != nil {
		c.findSession()
		// What the tool wrote to its transcript happened before this hook, so it is mapped
		// first.
		c.readTranscripts()
		// This runs the mapping, unless a cancel stops the call or the prompt that the hook
		// announces. The steps after it depend on the session that it may have opened.
		c.steer(mapping)
		c.followTranscript()
		c.settleQuestion()
		c.recordOrigin()
		c.noteReview()
		// Usage comes by OpenTelemetry, and can arrive before its session's first hook.
		c.settleUsage()
		if c.subagent() == "" {
			// A subagent's hooks have the session's id, but their agent_type is the
			// subagent's.
			c.nameSession(c.text("session_title"))
			c.session.noteWork(now)
			c.session.agentType = c.name("agent_type")
		}
	}
	return c.result, nil
}

// Snapshot encodes the IDs and times of sessions, runs and questions.
func (m *Mapper) Snapshot() []byte { return encode(m.sessions) }

// Restore loads a Snapshot into a new Mapper. The result is that of Close,
// because the hooks that were held no longer wait.
func (m *Mapper) Restore(snapshot []byte, now time.Time) (Result, error) {
	var saved map[string]session
	if err := json.Unmarshal(snapshot, &saved); err != nil {
		return Result{}, fmt.Errorf("read saved sessions: %w", err)
	}
	for id, s := range saved {
		if s.valid() && len(m.sessions) < maxSessions {
			m.sessions[id] = &s
		}
	}
	return m.Close(now), nil
}

// call collects the result of one hook, command or timeout.
type call struct {
	payload
	mapper    *Mapper
	origin    Origin
	hook      string
	sessionID string // the session's key in the Mapper
	session   *session
	dir       string // where the session works
	now       time.Time
	result    Result
	showOnly  bool  // see show
	order     order // zero unless the payload is a command

	requestTopic string // set for a request of Codex's daemon
	toolDiff     string // an edit's change, if the tool's dialog has it ready
	showsDialog  bool   // the hook's dialog does not wait for the hook
}

// emit adds an event to the current run, after starting the session if needed.
// The pointer is valid until the next event is added.
func (c *call) emit(eventType, subject string, data object) *Draft {
	if c.session.Started.IsZero() {
		c.startSession(object{})
	}
	c.result.Events = append(c.result.Events, Draft{
		ID: c.mapper.options.NewID(), Type: eventType, Session: c.session.ID, Run: c.currentRun(),
		Subject: subject, Severity: severities[eventType], Data: prune(data), Owner: c.owner(),
	})
	return &c.result.Events[len(c.result.Events)-1]
}

// severities lists the types above "info". A relay never drops those for a
// slow reader, who would otherwise show a closed question as open.
var severities = map[string]string{
	"attention.requested": "notice",
	"attention.resolved":  "notice",
	"attention.timeout":   "warning",
	"control.rejected":    "warning",
	"run.failed":          "error",
	"tool.denied":         "warning",
	"tool.failed":         "warning",
}

// since returns the milliseconds since t, or 0 if the clock went back.
func (c *call) since(t time.Time) int64 { return max(0, c.now.Sub(t).Milliseconds()) }

// duration is like since, but nil if no time has passed.
func (c *call) duration(t time.Time) any {
	if ms := c.since(t); ms > 0 {
		return ms
	}
	return nil
}
