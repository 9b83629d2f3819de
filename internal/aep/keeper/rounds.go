package keeper

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/auth"
)

// A question is asked in rounds, and only a call of its asker begins one (R5029). A round has its
// own nonce and epoch. So an Allow for an earlier one has the wrong subject, and 1.13 reads the
// present one as a whole question.

const (
	// maxPast bounds the earlier rounds that a record keeps, and the new ones within holdOff.
	maxPast = 8
	// holdOff is how long a replaced list cannot return, so that two workers do not take turns.
	holdOff = 10 * time.Minute
	// unknownGrace is how long after an answer a node's access file may still lack its sender.
	unknownGrace = 2 * time.Minute
	// held begins the reason why a call must wait for an answer. Clients tell that from an outage by it (R5073).
	held = "held: "
)

var (
	errOwesEvents = errors.New("the question's earlier events are not stored yet")
	errHeldOff    = errors.New(held + "the question has just been handed over, and somebody whom this call does not list has answered")
)

// Round is an earlier round of a question. It has nothing that a person has typed.
type Round struct {
	Why        string    `json:"why"` // see aep.ReasonReplaced
	Nonce      string    `json:"nonce"`
	Asked      time.Time `json:"asked"`
	Ended      time.Time `json:"ended"`
	Seq        int64     `json:"seq"`         // of its attention.resolved
	List       string    `json:"list"`        // see listOf
	By         string    `json:"by,omitzero"` // whose answer was set aside
	AnsweredAt time.Time `json:"answered_at,omitzero"`
}

// decide applies a call to a known question. It takes the answer, begins a round, or does nothing.
func (k *Keeper) decide(c *call, g *auth.Grant, r *Record, now time.Time) (changed bool, _ error) {
	if err := r.checkAsker(g); err != nil {
		return false, err
	}
	if !r.isLive() || c.differsFrom(r) {
		return false, nil
	}
	from := r.From
	if c.mayName(r) {
		from = c.asked.From
	}
	var why string
	switch {
	case r.State == Open:
		if listOf(from) == listOf(r.From) || r.isHeldOff(from, now) {
			return false, nil
		}
		why = aep.ReasonReplaced
	case c.mayName(r) && !slices.Contains(from, r.Answer.By):
		if r.isHeldOff(from, now) {
			return false, errHeldOff
		}
		why = aep.ReasonSetAside
	case k.hub.Auth.IsRevoked(*r.Answer.Approver):
		lacksFile := !k.hub.Auth.HasFile() && r.Answer.By != auth.PlainName
		if lacksFile || now.Sub(r.Answer.At) < unknownGrace || r.isHeldOff(from, now) {
			return false, fmt.Errorf(held+"this node does not know the token of %s, who has answered: it was revoked, or the access file is late or missing", r.Answer.By)
		}
		why = aep.ReasonRevoked
	default:
		r.end(Taken, now)
		r.Taker = c.taker
		r.Repeatable = c.repeatable
		return true, nil
	}
	k.addProgress(r)
	if r.owesEvents() { // the next round forgets what they were
		return false, errOwesEvents
	}
	r.reopen(why, from, storedTime(now))
	return true, nil
}

// mayName reports whether a call's from can become the question's. A session keeps its owner.
func (c *call) mayName(r *Record) bool { return c.asked.From != nil && r.Owner == "" }

// listOf returns a hash of a set of names.
func listOf(from []string) string {
	return hashOf(slices.Compact(slices.Sorted(slices.Values(from)))...)[:16]
}

// isHeldOff reports whether a new round for a list has to wait.
func (r *Record) isHeldOff(from []string, now time.Time) bool {
	list := listOf(from)
	isOther := list != listOf(r.From)
	recent := 0
	for _, past := range r.Past {
		if now.Sub(past.Ended) >= holdOff {
			continue
		}
		if isOther && past.List == list {
			return true
		}
		recent++
	}
	return recent >= maxPast
}

// reopen begins the next round. The text and the expiry stay.
func (r *Record) reopen(why string, from []string, now time.Time) {
	past := Round{Why: why, Nonce: r.Nonce, Asked: r.Asked, Ended: now, Seq: r.NextSeq, List: listOf(r.From)}
	if r.Answer != nil {
		past.By = r.Answer.By
		past.AnsweredAt = r.Answer.At
	}
	r.Past = slices.Clone(r.Past)
	if len(r.Past) >= maxPast { // an auditor misses a mere handover least
		i := max(0, slices.IndexFunc(r.Past, func(p Round) bool { return p.By == "" && now.Sub(p.Ended) >= holdOff }))
		r.Past = slices.Delete(r.Past, i, i+1)
	}
	r.Past = append(r.Past, past)
	r.Named = slices.DeleteFunc(slices.Clone(from), func(name string) bool { return r.From == nil || slices.Contains(r.From, name) })
	r.Widened = r.Widened || len(r.Named) > 0
	r.First = r.firstAsked()
	r.Rounds = max(r.Rounds, 1) + 1

	// Epochs are whole seconds, so Asked can be slightly ahead.
	nextEpoch := time.Unix(r.Asked.Unix()+1, 0).UTC()
	r.Asked = slices.MaxFunc([]time.Time{now, nextEpoch}, time.Time.Compare)
	r.State = Open
	r.From = from
	r.Nonce = rand.Text()
	r.Answer = nil
	r.NextSeq = requestedSeq + 1
	r.Sent = 0
}

// firstAsked returns the time of the first call.
func (r *Record) firstAsked() time.Time {
	if r.First.IsZero() {
		return r.Asked
	}
	return r.First
}

// previous returns the round before the present one, or nil.
func (r *Record) previous() *Round {
	if len(r.Past) == 0 {
		return nil
	}
	return &r.Past[len(r.Past)-1]
}

func (p *Round) questionID() string { return eventID(p.Nonce, requestedSeq) }

// dismissal returns the event that closes the round's request.
func (p *Round) dismissal() event {
	return event{
		Type: "attention.resolved", Seq: p.Seq, Time: p.Ended, Severity: "notice", Capture: "metadata",
		Subject: p.questionID(), Cause: p.questionID(), Reason: p.Why, round: p, loser: p.By,
		Data: object{"resolution": "dismissed", "latency_ms": max(p.Ended.Sub(p.Asked).Milliseconds(), 0)},
	}
}
