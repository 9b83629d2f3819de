package sessions

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// Session is one element of the list, or a row of a watch. A row has no Events,
// Position or LastEvent. Clients, tests and benchmarks all decode into this type.
//
// To add a member, declare it here, in the relay's encoder, both schemas of
// openapi.json and the board's wire.mjs, and fill it in TestRowHasTheSameMembersEverywhere.
type Session struct {
	Name          string            `json:"session"`
	Fleet         string            `json:"fleet,omitempty"` // "" for the default fleet
	Agent         string            `json:"agent"`
	State         string            `json:"state"`
	Events        int               `json:"events"`
	Position      json.RawMessage   `json:"position"`
	LastEvent     json.RawMessage   `json:"last_event"`
	OpenQuestions int               `json:"open_questions"`
	Questions     []json.RawMessage `json:"questions"`
	Connected     bool              `json:"connected"`
	render.Origin
	Run    string `json:"run,omitempty"` // the open one
	Paused bool   `json:"paused,omitempty"`

	// A relay may send none of these.
	Since    time.Time `json:"since,omitzero"` // of the state
	Heard    *bool     `json:"heard,omitempty"`
	Owner    string    `json:"owner,omitempty"` // verified, and then also the Person
	Label    string    `json:"label,omitempty"`
	Tool     string    `json:"tool,omitempty"`
	Commands []string  `json:"commands,omitempty"`
	Parent   string    `json:"parent,omitempty"`
	Usage    Usage     `json:"usage,omitzero"`
	// EndsSessions is false if its agent cancels only runs and questions, and otherwise nil.
	EndsSessions *bool `json:"ends_sessions,omitempty"`
	// Incomplete says that the relay may have lost events, so Usage is a lower bound.
	Incomplete bool `json:"incomplete,omitempty"`
	// StaleQuestions counts the open questions that nobody seems to wait for, and Stale
	// has the IDs of the listed ones.
	StaleQuestions int      `json:"stale_questions,omitempty"`
	Stale          []string `json:"stale,omitempty"`
	// Superseded has those of Stale whose program has started again.
	Superseded []string `json:"superseded,omitempty"`
	// Conflicts has the IDs of the listed questions that have come with another text too,
	// and Renamed those of the ones that were asked before the session's names changed.
	Conflicts []string `json:"conflicts,omitempty"`
	Renamed   []string `json:"renamed,omitempty"`
	// Ceiling is that of the List in which the session came.
	Ceiling string `json:"-"`
	// OnlyClaimed says that the relay knows nothing of the session but its claim, and
	// Unbuffered that the plain list lacks it. [FetchCurrent] sets both.
	OnlyClaimed bool `json:"-"`
	Unbuffered  bool `json:"-"`

	Title   string    `json:"title,omitempty"`
	Started time.Time `json:"started,omitzero"`
	LastRun LastRun   `json:"last_run,omitzero"` // only while no run is open
}

// LastRun says how a session's latest run ended. Epoch and Seq are the position of
// the event that ended it.
type LastRun struct {
	Outcome string    `json:"outcome"` // finished, failed or cancelled
	Time    time.Time `json:"time,omitzero"`
	Epoch   int64     `json:"epoch"`
	Seq     int64     `json:"seq"`
	Reason  string    `json:"reason,omitempty"` // of a failure
}

// Usage is what a session's agent has reported.
type Usage struct {
	InputTokens  int64   `json:"input_tokens,omitempty"`
	OutputTokens int64   `json:"output_tokens,omitempty"`
	Cost         float64 `json:"cost,omitempty"`
	Currency     string  `json:"currency,omitempty"`
}

// ShownState is the state, unless stale questions, silence or a pause matter more,
// or a coding tool still waits for its first prompt.
func (s Session) ShownState() string {
	switch {
	case s.State == "waiting" && s.StaleQuestions > 0 && s.StaleQuestions >= s.OpenQuestions:
		return "stale"
	case s.State == "waiting" || s.Ended():
		return s.State
	case s.silent():
		return "silent"
	case s.Paused:
		return "paused"
	case s.unprompted():
		return "idle"
	}
	return s.State
}

// pipedState splits ShownState for scripts, which match the relay's states and "paused"
// (R2446). note is the word in parentheses where it differs from state, and else "".
func (s Session) pipedState() (state, note string) {
	state = s.State
	if s.Paused && s.State != "waiting" && !s.Ended() {
		state = "paused"
	}
	if shown := s.ShownState(); shown != state {
		note = "(" + shown + ")"
	}
	return state, note
}

// codingTools are the agents that work only within a run.
var codingTools = []string{"claude-code", "codex", "gemini-cli", "qwen-code", "vscode", "opencode"}

// unprompted reports whether a coding tool has had no prompt (R2135). A relay that
// does not send Started does not send LastRun either.
func (s Session) unprompted() bool {
	hasWorked := s.Run != "" || s.Tool != "" || s.LastRun.Outcome != ""
	return s.State == "active" && !hasWorked && !s.Started.IsZero() && slices.Contains(codingTools, s.Agent)
}

// isBetweenRuns reports whether a session needs no agent until its next run, as a chat
// between replies (R4640). A coding tool stays connected while it lives, and an
// OpenTelemetry session never says that it has ended.
func (s Session) isBetweenRuns() bool {
	isIdleAfterRun := s.State == "idle" && s.LastRun.Outcome != "" && !s.Paused
	return isIdleAfterRun && !slices.Contains(codingTools, s.Agent) && !aep.OnlyReports(s.Name)
}

// remarks returns that the last run has failed, the title, and who has asked a kept question,
// not escaped (R2136).
func (s Session) remarks() string {
	var words []string
	if s.LastRun.Outcome == "failed" && (s.State == "idle" || s.Ended()) {
		if reason := s.LastRun.Reason; reason == "" || reason == "unknown" {
			words = append(words, "(last run failed)")
		} else {
			words = append(words, "(last run failed: "+reason+")")
		}
	}
	if s.Title != "" {
		words = append(words, `"`+s.Title+`"`)
	}
	return joinWords(append(words, s.keptNote())...)
}

func (s Session) isStale(q render.Event) bool { return slices.Contains(s.Stale, q.ID) }

func (s Session) isSuperseded(q render.Event) bool { return slices.Contains(s.Superseded, q.ID) }

// staleLast is Open with the stale questions after the others.
func (s Session) staleLast() []render.Event {
	var live, stale []render.Event
	for _, q := range s.Open() {
		if s.isStale(q) {
			stale = append(stale, q)
		} else {
			live = append(live, q)
		}
	}
	return append(live, stale...)
}
