package keeper

import (
	"bytes"
	"context"
	"encoding/json/jsontext"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/digest"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/auth"
)

// differs is the result of a call whose answer would not be for what it asks.
const differs = "differs"

// Result is what a call learns. Its State is Answered only if the call gets the answer.
type Result struct {
	State     string `json:"state"`
	Session   string `json:"session"` // the question's own
	ExpiresAt string `json:"expires_at,omitzero"`
	Answer    *given `json:"answer,omitzero"`
	By        string `json:"by,omitzero"`

	// Wait is how long the call wants to wait for a change; see [Keeper.Await].
	Wait time.Duration `json:"-"`
}

// JSON returns the body of the response.
func (r Result) JSON() []byte { return encode(r) }

// given is an answer as workers and readers get it.
type given struct {
	Option string         `json:"option,omitzero"`
	Text   string         `json:"text,omitzero"`
	Values jsontext.Value `json:"values,omitzero"`
}

func (a *Answer) given() *given { return &given{a.Option, a.Text, a.Values} }

// RateError refuses a new question for a while.
type RateError struct{ hub.Denial }

// Error implements error.
func (e RateError) Error() string { return e.Reason }

// Ask opens the question in a request's body unless its key is known. Otherwise it may take its
// answer, or begin another round. The grant has the right to publish.
func (k *Keeper) Ask(ctx context.Context, g *auth.Grant, f *hub.Fleet, client netip.Addr, body []byte) (Result, error) {
	c, err := parseCall(f.Name, body, time.Now())
	if err != nil {
		return Result{}, err
	}
	probe, err := k.checkRights(g, f, c.asked)
	if err != nil {
		return Result{}, err
	}
	isAdmitted := false
	decide := func(r *Record, now time.Time) (bool, error) {
		if r.State != "" {
			return k.decide(c, g, r, now)
		}
		if rounded := digest.RoundedNumber(c.asked.Data); rounded != "" {
			return false, refuse(ErrInvalid, "data has the number %.40s, which a reader would round; send it as a string", rounded)
		}
		if !isAdmitted {
			if err := k.admit(ctx, g, f, client, c.asked, probe); err != nil {
				return false, err
			}
			isAdmitted = true
		}
		k.open(g, f, r, c.asked)
		return true, nil
	}
	r, changed, err := k.change(ctx, f, c.asked.ID, decide)
	for tries := 0; errors.Is(err, errOwesEvents) && tries < 3; tries++ {
		if err = k.publish(f, r); err == nil {
			r, changed, err = k.change(ctx, f, c.asked.ID, decide)
		}
	}
	if isAdmitted {
		k.endOpening(newKey{f.Name, c.asked.ID})
	}
	switch {
	case err != nil:
		return Result{}, err
	case changed && r.State == Open:
		// The question is kept even if this fails, and its events follow later.
		_ = k.publish(f, r)
	case changed:
		k.publishSoon(r)
	}
	return c.resultOf(r), nil
}

// checkRights fails unless g could publish a question in its asking session. It returns the
// event that g would publish there.
func (k *Keeper) checkRights(g *auth.Grant, f *hub.Fleet, r *Record) (*aep.Event, error) {
	probe, err := parseEvent(r.textIn(r.Session, r.requested()))
	if err != nil {
		return nil, refuse(ErrInvalid, "the question is not a valid event: %v", err)
	}
	if names := store.OwnersToLoad(f, probe); len(names) > 0 {
		loaded := make(chan error, 1)
		k.store.LoadOwners(f, names, func(err error) { loaded <- err })
		if err := <-loaded; err != nil {
			return nil, err
		}
	}
	if reason := k.hub.RightsRefusal(g, f, probe); reason != "" {
		return nil, refuse(ErrForbidden, "%s", reason)
	}
	return probe, nil
}

// admit decides on a new key. After a success, the caller must call endOpening.
func (k *Keeper) admit(ctx context.Context, g *auth.Grant, f *hub.Fleet, client netip.Addr, r *Record, probe *aep.Event) error {
	if !r.isWithin(g.Filter) {
		return refuse(ErrForbidden, "a kept question has a session of its own, which the token's filter does not cover; "+
			"filter by an attribute, not by session or source")
	}
	switch d := k.hub.Admit(g, f, client, time.Now(), probe); {
	case d.IsRate():
		k.hub.CountDenial(d)
		return RateError{d}
	case d.Failed != 0:
		return refuse(ErrForbidden, "%s", d.Reason)
	}
	if err := k.beginOpening(ctx, newKey{f.Name, r.ID}, int64(len(probe.Text())+rowBytes)+r.answerRoom()); err != nil {
		return err
	}
	hub.CountPublished(g, probe)
	return nil
}

// open makes r, which is empty, the record of a new question.
func (k *Keeper) open(g *auth.Grant, f *hub.Fleet, r, asked *Record) {
	revision, era := r.revision, r.era
	*r = *asked
	r.revision, r.era = revision, era
	r.Asker = g.Asker()
	r.Boot = k.store.Boot()
	r.Batch = k.store.Head().Batch
	if r.From != nil || !f.HasOwners() {
		return
	}
	r.Owner = f.OwnerOf(r.Session)
	if r.Owner == "" {
		r.Owner = g.OwnerOfNew()
	}
}

// isWithin reports whether a grant's filter, which may be nil, covers the question's session.
func (r *Record) isWithin(filter *aep.Filter) bool {
	if filter == nil {
		return true
	}
	ev, err := r.Requested()
	return err == nil && filter.MatchOwner(ev)
}

// checkAsker also compares the filter, because one asker's tokens may have different ones.
func (r *Record) checkAsker(g *auth.Grant) error {
	if r.Asker != g.Asker() || !r.isWithin(g.Filter) {
		return refuse(ErrForbidden, "another asker has used this key in this session")
	}
	return nil
}

// differsFrom reports whether the call asks something else, or would not accept an approver whom
// it cannot replace. A call without from relies on the first call's.
func (c *call) differsFrom(r *Record) bool {
	switch {
	case !c.asksAs(r):
		return true
	case r.State != Answered && r.State != Taken:
		return false
	case c.asked.From == nil:
		return r.Widened
	}
	return !slices.Contains(c.asked.From, r.Answer.By) && (r.State == Taken || !c.mayName(r))
}

// asksAs reports whether the call is for the record's action. A digest cannot tell the numbers
// apart that it rounds. Only a record of 1.13 can have one, and then the texts must be equal.
func (c *call) asksAs(r *Record) bool {
	if r.Digest != c.asked.Digest && r.Digest != c.unbound {
		return false
	}
	return r.Deleted || bytes.Equal(c.asked.Data, r.Data) || (digest.RoundedNumber(c.asked.Data) == "" && digest.RoundedNumber(r.Data) == "")
}

// resultOf returns what the call may know of a record that has been read or written (KEEPER-3).
func (c *call) resultOf(r *Record) Result {
	result := Result{State: r.State, Session: r.OwnSession(), ExpiresAt: timeText(r.Expires)}
	isTaker := r.State == Taken && (r.Taker == c.taker || (r.Repeatable && c.repeatable))
	switch {
	case c.differsFrom(r):
		result.State = differs
	case isTaker && r.Deleted:
		result.State = Void
	case isTaker, r.State == Denied:
		result.State = Answered
		result.Answer = r.Answer.given()
		result.By = r.Answer.By
	case r.Stop != nil:
		result.By = r.Stop.By
	case r.State == Open:
		result.Wait = c.wait
	}
	return result
}

// Withdraw ends a question unless it has ended, also if it has an answer that nobody has taken.
// The grant has the right to publish.
func (k *Keeper) Withdraw(ctx context.Context, g *auth.Grant, f *hub.Fleet, session, key string) (Result, error) {
	r, _, err := k.change(ctx, f, idOf(f.Name, session, key), func(r *Record, now time.Time) (bool, error) {
		if r.State == "" {
			return false, refuse(ErrConflict, "the session has no kept question with this key")
		}
		if err := r.checkAsker(g); err != nil {
			return false, err
		}
		if _, err := k.checkRights(g, f, r); err != nil || !r.isLive() {
			return false, err
		}
		r.end(Withdrawn, now)
		return true, nil
	})
	if err != nil {
		return Result{}, err
	}
	_ = k.publish(f, r) // or later
	return Result{State: r.State, Session: r.OwnSession()}, nil
}
