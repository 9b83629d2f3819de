package aep

import (
	"encoding/json/jsontext"
	"time"
)

// ApprovalStates are the states of a kept question's record. The first two are live.
var ApprovalStates = []string{"open", "answered", "taken", "denied", "expired", "withdrawn", "void"}

// ApprovalSelectors are the parameters of GET /questions that 1.13 ignores or refuses. Whoever
// sends one must find it in each page's Selected.
var ApprovalSelectors = []string{"asked_since", "asked_before", "by", "session", "key"}

// ApprovalPage is the body of GET /questions (R5050).
type ApprovalPage struct {
	Questions []Approval `json:"questions"`
	More      bool       `json:"more"`
	Next      string     `json:"next,omitempty"`

	Unreadable int      `json:"unreadable,omitzero"` // records that are left out
	Selected   []string `json:"selected,omitempty"`  // the ApprovalSelectors that the relay has applied
}

// Approval is the record of a kept question, as far as one reader may see it.
type Approval struct {
	Fleet           string `json:"fleet"`
	Session         string `json:"session"` // the asking session
	Key             string `json:"key"`
	QuestionSession string `json:"question_session"`
	Agent           string `json:"agent"`
	State           string `json:"state"`

	Prompt string         `json:"prompt,omitempty"`
	Option string         `json:"option,omitempty"`
	Text   string         `json:"text,omitempty"`
	Values jsontext.Value `json:"values,omitzero"` // of a form's Allow; an object
	By     string         `json:"by,omitempty"`

	From    []string `json:"from,omitempty"`     // who may answer the present round
	Stopped bool     `json:"stopped,omitzero"`   // it is withdrawn by a person's Stop, not by its asker or a deletion
	EndedBy string   `json:"ended_by,omitempty"` // who has denied or stopped it

	AskedAt    time.Time `json:"asked_at"` // of the first round
	AnsweredAt time.Time `json:"answered_at,omitzero"`
	TakenAt    time.Time `json:"taken_at,omitzero"`
	EndedAt    time.Time `json:"ended_at,omitzero"`
	ExpiresAt  time.Time `json:"expires_at"`

	Rounds  int             `json:"rounds,omitzero"`   // with the present one; 0 if it is the first
	Earlier []ApprovalRound `json:"earlier,omitempty"` // at most eight, the oldest first
}

// ApprovalRound is an earlier round of a kept question.
type ApprovalRound struct {
	Why        string    `json:"why"` // see ReasonReplaced
	EndedAt    time.Time `json:"ended_at"`
	By         string    `json:"by,omitempty"` // whose answer was set aside
	AnsweredAt time.Time `json:"answered_at,omitzero"`
}
