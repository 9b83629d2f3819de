package client

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/client/kept"
)

// ApprovalsOptions selects what [Client.Approvals] lists. A zero value selects any.
type ApprovalsOptions struct {
	State                   string    // as in [Approval]
	Since                   time.Time // of the last change
	AskedSince, AskedBefore time.Time // of the first call
	By                      string    // a grant that has answered in some round, or stopped it
	Session, Key            string
	Fleet                   string // for a token that reads several
}

// ApprovalList is the result of [Client.Approvals].
type ApprovalList struct {
	Approvals  []Approval // in the order of their last changes
	Incomplete bool       // the relay could not read some records
}

// Approval is the record of a kept question. What the token may not see is zero.
type Approval struct {
	Fleet           string `json:"fleet"`
	Session         string `json:"session"` // the asking session
	Key             string `json:"key"`
	QuestionSession string `json:"question_session"` // takes its answer and its Stop
	Agent           string `json:"agent"`
	State           string `json:"state"` // open, answered, taken, denied, expired, withdrawn or void

	Prompt string         `json:"prompt,omitempty"`
	Option string         `json:"option,omitempty"`
	Text   string         `json:"text,omitempty"`
	Values map[string]any `json:"values,omitempty"`
	By     string         `json:"by,omitempty"`

	From    []string `json:"from,omitempty"`     // who may answer the present round
	Stopped bool     `json:"stopped,omitzero"`   // withdrawn by a person's Stop
	EndedBy string   `json:"ended_by,omitempty"` // who has denied or stopped it

	AskedAt    time.Time `json:"asked_at"`
	AnsweredAt time.Time `json:"answered_at,omitzero"`
	TakenAt    time.Time `json:"taken_at,omitzero"`
	EndedAt    time.Time `json:"ended_at,omitzero"`
	ExpiresAt  time.Time `json:"expires_at"`

	Rounds  int             `json:"rounds,omitzero"`   // with the present one; 0 if it is the first
	Earlier []ApprovalRound `json:"earlier,omitempty"` // at most eight, the oldest first
}

// ApprovalRound is an earlier round of a kept question.
type ApprovalRound struct {
	Why        string    `json:"why"` // replaced, set-aside or revoked
	EndedAt    time.Time `json:"ended_at"`
	By         string    `json:"by,omitempty"` // whose answer was set aside
	AnsweredAt time.Time `json:"answered_at,omitzero"`
}

// approvalsPage is one answer of the relay (R5050).
type approvalsPage struct {
	Questions  []Approval
	More       bool
	Next       string
	Unreadable int
	Selected   []string
}

func (p approvalsPage) check() error {
	if p.Questions == nil || (p.More && p.Next == "") {
		return errors.New("its answer is not a list of questions")
	}
	return nil
}

// Approvals lists the records of kept questions, each once. If the relay is too old for
// an option, it fails with [KindRefused]. It gives up as [Client.Sessions] does.
func (c *Client) Approvals(ctx context.Context, o ApprovalsOptions) (ApprovalList, error) {
	query := o.query()
	var all ApprovalList
	for {
		page, err := awaitPage[approvalsPage](ctx, c, kept.Path, query)
		if err != nil {
			return ApprovalList{}, err
		}
		for _, name := range []string{"asked_since", "asked_before", "by", "session", "key"} {
			if query.Has(name) && !slices.Contains(page.Selected, name) {
				return ApprovalList{}, failure(KindRefused, "unsupported", "the relay at %s cannot select by %s: upgrade it to Sluice 1.14 or later", c.relay.route(), name)
			}
		}
		all.Approvals = append(all.Approvals, page.Questions...)
		all.Incomplete = all.Incomplete || page.Unreadable > 0
		if !page.More {
			all.Approvals = latestOfEach(all.Approvals)
			return all, nil
		}
		query.Set("page", page.Next)
	}
}

func (o ApprovalsOptions) query() url.Values {
	query := url.Values{}
	for name, text := range map[string]string{"state": o.State, "by": o.By, "session": o.Session, "key": o.Key, "fleet": o.Fleet} {
		if text != "" {
			query.Set(name, text)
		}
	}
	for name, t := range map[string]time.Time{"since": o.Since, "asked_since": o.AskedSince, "asked_before": o.AskedBefore} {
		if !t.IsZero() {
			query.Set(name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	return query
}

// latestOfEach drops the earlier copies of records that have changed between pages.
func latestOfEach(records []Approval) []Approval {
	latest := make(map[string]int, len(records))
	for i, a := range records {
		latest[a.QuestionSession] = i
	}
	unique := records[:0]
	for i, a := range records {
		if latest[a.QuestionSession] == i {
			unique = append(unique, a)
		}
	}
	return unique
}
