package aep

import (
	"encoding/json/jsontext"
	"time"
)

// ApprovalStates are the states of a kept question's record. The first two are live.
var ApprovalStates = []string{"open", "answered", "taken", "denied", "expired", "withdrawn", "void"}

// ApprovalPage is the body of GET /questions (R5050).
type ApprovalPage struct {
	Questions []Approval `json:"questions"`
	More      bool       `json:"more"`
	Next      string     `json:"next,omitempty"`

	Unreadable int `json:"unreadable,omitzero"` // records that are left out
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

	AskedAt    time.Time `json:"asked_at"`
	AnsweredAt time.Time `json:"answered_at,omitzero"`
	TakenAt    time.Time `json:"taken_at,omitzero"`
	ExpiresAt  time.Time `json:"expires_at"`
}
