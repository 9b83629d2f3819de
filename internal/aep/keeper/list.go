package keeper

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/auth"
)

// A page also ends at these bounds. The time is for a query that few records match.
const (
	maxPageTextBytes = 1 << 20 // JSON's escapes can make that six times as much
	maxPageTime      = time.Second
)

// ListQuery selects a page of records.
type ListQuery struct {
	Fleet string    // "" for all that the reader sees
	State State     // "" for any
	Since time.Time // of the last change
	After uint64    // the Next of the previous page
	Limit int
}

// List returns the records that g may see, in the order of their last changes (R5050). It blocks.
func (k *Keeper) List(g *auth.Grant, q ListQuery) (aep.ApprovalPage, error) {
	p := pager{k: k, grant: g, query: q, began: time.Now()}
	p.page.Questions = []aep.Approval{}
	if !g.AllFleets && q.Fleet != "" && q.Fleet != g.Fleet {
		return p.page, nil
	}
	if !g.AllFleets {
		q.Fleet = g.Fleet
	}
	ctx, cancel := k.context()
	defer cancel()
	var err error
	if isLive(q.State) {
		err = k.listLive(ctx, q, p.add)
	} else {
		stored := history.RecordQuery{Fleet: q.Fleet, AllFleets: q.Fleet == "", Since: q.Since, After: q.After}
		err = k.records.List(ctx, stored, func(s history.Stored) bool { return p.add(s, s.Revision) })
	}
	return p.page, err
}

// listLive finds the records of a live state in the index, so it reads none that has ended. visit
// also gets the revision that the index has, because the store's may be later than the next one's.
func (k *Keeper) listLive(ctx context.Context, q ListQuery, visit func(history.Stored, uint64) bool) error {
	if err := k.awaitIndex(ctx); err != nil {
		return err
	}
	known, err := k.indexed(q)
	if err != nil {
		return err
	}
	slices.SortFunc(known, func(a, b history.Stored) int { return cmp.Compare(a.Revision, b.Revision) })
	for _, name := range known {
		s, err := k.records.Get(ctx, name.Fleet, name.ID)
		if err != nil || !visit(s, name.Revision) {
			return err
		}
	}
	return nil
}

// indexed returns the Fleet, ID and Revision of the live records that a query selects.
func (k *Keeper) indexed(q ListQuery) (known []history.Stored, _ error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	loaded := k.loaded
	for live := range k.walkLocked {
		isInFleet := q.Fleet == "" || live.fleet.Name == q.Fleet
		if isInFleet && live.state == q.State && live.revision > q.After {
			known = append(known, history.Stored{Fleet: live.fleet.Name, ID: live.id, Revision: live.revision})
		}
	}
	if k.isLoading || k.loaded != loaded {
		return nil, errRestoring
	}
	return known, k.failure
}

// LostQuestion returns the attention.requested of an open question's own session, and its fleet,
// if that is one of fleets and its buffer lacks the event. The history may lack it too. It blocks.
func (k *Keeper) LostQuestion(fleets []*hub.Fleet, session string) (*hub.Fleet, *aep.Event) {
	if !aep.IsKeptSession(session) {
		return nil, nil
	}
	q := k.find(idOfSession(session))
	if q == nil || !slices.Contains(fleets, q.fleet) || isBuffered(q.fleet, session, (&Record{Nonce: q.nonce}).questionID()) {
		return nil, nil
	}
	ctx, cancel := k.context()
	defer cancel()
	r, err := k.read(ctx, q.fleet, q.id)
	if err != nil || r.State != Open || k.hasMarker(r) { // after an error, the history may still have it
		return nil, nil
	}
	ev, _ := r.Requested() // it was checked when it was asked
	return q.fleet, ev
}

// pager collects one page.
type pager struct {
	k     *Keeper
	grant *auth.Grant
	query ListQuery
	began time.Time

	page      aep.ApprovalPage
	textBytes int
	last      uint64 // the position of the latest record that it has examined
}

// add examines the record at a position, and reports whether the page had room for that.
func (p *pager) add(s history.Stored, position uint64) bool {
	isFull := len(p.page.Questions) == p.query.Limit || p.textBytes >= maxPageTextBytes
	if p.last != 0 && (isFull || time.Since(p.began) > maxPageTime) {
		p.page.More = true
		p.page.Next = strconv.FormatUint(p.last, 10)
		return false
	}
	p.last = position
	if s.Revision == 0 || s.Changed.Before(p.query.Since) || p.k.isErased(s) {
		return true
	}
	if err := p.addIfSelected(s); err != nil {
		p.k.warn("cannot list a kept question", err)
		p.page.Unreadable++
	}
	return true
}

func (p *pager) addIfSelected(s history.Stored) error {
	r, err := Decode(s)
	if err != nil {
		return err
	}
	// The list shows what a call would find. This copy is never written.
	for hasLapsed := true; hasLapsed; {
		hasLapsed = p.k.lapse(r, p.began)
	}
	if p.query.State != "" && r.State != p.query.State {
		return nil
	}
	question, err := r.eventFor(p.grant, r.requested())
	if question == nil {
		return err
	}
	a := aep.Approval{
		Fleet: r.Fleet, Session: r.Session, Key: r.Key, QuestionSession: r.OwnSession(), Agent: r.Agent, State: r.State,
		Prompt: question.DataString("prompt"), AskedAt: r.Asked, ExpiresAt: r.Expires,
	}
	if r.State == Taken {
		a.TakenAt = r.Ended
	}
	if err := r.showAnswer(p.grant, &a); err != nil {
		return err
	}
	p.page.Questions = append(p.page.Questions, a)
	p.textBytes += len(a.Session) + len(a.Key) + len(a.Agent) + len(a.Prompt) + len(a.Option) + len(a.Text) + len(a.Values) + len(a.By)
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
