package keeper

import (
	"errors"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/auth"
)

// shownTo returns what g may see of the record, or nil (R5051).
func (r *Record) shownTo(g *auth.Grant) (*aep.Approval, error) {
	question, err := r.eventFor(g, r.requested())
	if question == nil {
		return nil, err
	}
	a := &aep.Approval{
		Fleet: r.Fleet, Session: r.Session, Key: r.Key, QuestionSession: r.OwnSession(), Agent: r.Agent, State: r.State,
		Prompt: question.DataString("prompt"), From: r.From, Stopped: r.Stop != nil, Rounds: r.Rounds,
		AskedAt: r.firstAsked(), EndedAt: r.Ended, ExpiresAt: r.Expires,
	}
	switch r.State {
	case Taken:
		a.TakenAt = r.Ended
	case Expired: // whenever a node has noticed
		a.EndedAt = r.Expires
	}
	return a, errors.Join(r.showAnswer(g, a), r.showEnd(g, a), r.showEarlier(g, a))
}

// showEnd adds to a who has ended the question, if g may see that.
func (r *Record) showEnd(g *auth.Grant, a *aep.Approval) error {
	if r.State == Denied {
		a.EndedBy = a.By
	}
	if r.Stop == nil {
		return nil
	}
	closing, err := r.eventFor(g, r.closing())
	if closing != nil {
		a.EndedBy = r.Stop.By
	}
	return err
}

// showEarlier adds to a what g may see of the earlier rounds.
func (r *Record) showEarlier(g *auth.Grant, a *aep.Approval) error {
	for _, past := range r.Past {
		shown := aep.ApprovalRound{Why: past.Why, EndedAt: past.Ended}
		if past.By != "" {
			// The record has forgotten the answer's capture level, so this assumes the highest.
			answer, err := r.eventFor(g, event{Type: "attention.answered", Time: past.AnsweredAt, Capture: "full", By: past.By, Data: object{"answer": object{}}})
			if err != nil {
				return err
			}
			if answer != nil {
				shown.By = past.By
				shown.AnsweredAt = past.AnsweredAt
			}
		}
		a.Earlier = append(a.Earlier, shown)
	}
	return nil
}

// showAnswer adds to a what g may see of the record's answer.
func (r *Record) showAnswer(g *auth.Grant, a *aep.Approval) error {
	if r.Answer == nil {
		return nil
	}
	answered := r.answered()
	answer, err := r.eventFor(g, answered)
	if answer == nil {
		return err
	}
	a.Option = answer.DataString("answer", "option")
	a.Text = answer.DataString("answer", "text")
	if !hides(g.Capture, answered.Capture) {
		a.Values = r.Answer.Values
	}
	a.By = r.Answer.By
	a.AnsweredAt = r.Answer.At
	return nil
}

// eventFor returns one of the record's events as a subscriber with g gets it, or nil (R5051).
func (r *Record) eventFor(g *auth.Grant, e event) (*aep.Event, error) {
	ev, err := parseEvent(r.textIn(r.OwnSession(), e))
	if err != nil || (g.Filter != nil && !g.Filter.Match(ev)) {
		return nil, err
	}
	if g.Capture == aep.NoCeiling {
		return ev, nil
	}
	return parseEvent(summary.TextAt(ev, g.Capture))
}
