package keeper

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
)

// A page also ends at these bounds. The time is for a query that few records match.
const (
	maxPageTextBytes = 1 << 20 // JSON's escapes can make that six times as much
	maxPageTime      = time.Second
)

const (
	// clockSlack is how far the store's clock may be behind that of the node that has asked.
	clockSlack = 10 * time.Minute
	// maxSorted bounds the records of one session that a page sorts. A larger session is found by a scan.
	maxSorted = 10_000
	// maxHeldBytes bounds the data that a page holds while it sorts. It reads the other records again.
	maxHeldBytes = 4 << 20
	// parallelReads is how many reads of single records share a round trip to the store.
	parallelReads = 16
)

// ListQuery selects a page of records.
type ListQuery struct {
	Fleet string    // "" for all that the reader sees
	State State     // "" for any
	Since time.Time // of the last change
	After uint64    // the Next of the previous page
	Limit int

	// Each of these is zero for any.
	AskedSince, AskedBefore time.Time
	By                      string // has answered in some round, or stopped it
	Session, Key            string
}

// selects reports whether a record matches what each of its readers may know of it.
func (q *ListQuery) selects(r *Record) bool {
	matches := func(want, got string) bool { return want == "" || want == got }
	asked := r.firstAsked()
	isInPeriod := !asked.Before(q.AskedSince) && (q.AskedBefore.IsZero() || asked.Before(q.AskedBefore))
	return isInPeriod && matches(q.State, r.State) && matches(q.Session, r.Session) && matches(q.Key, r.Key)
}

// selectsShown goes by what the reader sees, so that it gives no hidden name away.
func (q *ListQuery) selectsShown(a *aep.Approval) bool {
	return q.By == "" || a.By == q.By || a.EndedBy == q.By || slices.ContainsFunc(a.Earlier, func(p aep.ApprovalRound) bool { return p.By == q.By })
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
	err := k.visitCandidates(ctx, q, p.add)
	return p.page, err
}

// visitCandidates visits at least the records that q selects, each with its position among them.
func (k *Keeper) visitCandidates(ctx context.Context, q ListQuery, visit func(history.Stored, uint64) bool) error {
	known, isComplete, err := k.named(ctx, q)
	if err != nil {
		return err
	}
	if !isComplete {
		stored := history.RecordQuery{Fleet: q.Fleet, AllFleets: q.Fleet == "", Since: q.Since, After: q.After}
		if earliest := q.AskedSince.Add(-clockSlack); earliest.After(q.Since) { // no change precedes the asking
			stored.Since = earliest
		}
		return k.records.List(ctx, stored, func(s history.Stored) bool { return visit(s, s.Revision) })
	}
	slices.SortFunc(known, func(a, b history.Stored) int { return cmp.Compare(a.Revision, b.Revision) })
	for next := range slices.Chunk(known, parallelReads) {
		// A record's revision may by now be later than the next one's.
		found, err := k.readMissing(ctx, next)
		if err != nil {
			return err
		}
		for i, s := range found {
			if !visit(s, next[i].Revision) {
				return nil
			}
		}
	}
	return nil
}

// readMissing returns a copy of known, with the latest versions of the records that lack their Data.
func (k *Keeper) readMissing(ctx context.Context, known []history.Stored) ([]history.Stored, error) {
	found := slices.Clone(known)
	errs := make([]error, len(known))
	var running sync.WaitGroup
	for i, s := range known {
		if s.Data == nil {
			running.Go(func() { found[i], errs[i] = k.records.Get(ctx, s.Fleet, s.ID) })
		}
	}
	running.Wait()
	return found, cmp.Or(errs...)
}

// named returns the candidates, if it can find them without a scan. Some have only their Fleet, ID and Revision.
func (k *Keeper) named(ctx context.Context, q ListQuery) (known []history.Stored, isComplete bool, err error) {
	switch {
	case isLive(q.State):
		if err = k.awaitIndex(ctx); err == nil {
			known, err = k.indexed(q)
		}
		return known, true, err
	case q.Fleet == "" || q.Session == "":
		return nil, false, nil
	}
	latest := map[string]history.Stored{} // by ID, because one that changes meanwhile may come again
	count := 0
	held := 0
	add := func(s history.Stored) bool {
		if s.Revision > q.After && !s.Changed.Before(q.Since) {
			held += len(s.Data)
			if held > maxHeldBytes {
				s.Data = nil
			}
			latest[s.ID] = s
		}
		count++
		return count <= maxSorted
	}
	if q.Key != "" {
		var s history.Stored
		s, err = k.records.Get(ctx, q.Fleet, idOf(q.Fleet, q.Session, q.Key))
		add(s)
	} else {
		err = k.records.OfSession(ctx, q.Fleet, prefixOf(q.Fleet, q.Session), add)
	}
	return slices.Collect(maps.Values(latest)), count <= maxSorted, err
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
	if q == nil || !slices.Contains(fleets, q.fleet) || isBuffered(q.fleet, session, eventID(q.nonce, requestedSeq)) {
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
	if !p.query.selects(r) {
		return nil
	}
	a, err := r.shownTo(p.grant)
	if err != nil || a == nil || !p.query.selectsShown(a) {
		return err
	}
	p.page.Questions = append(p.page.Questions, *a)
	p.textBytes += len(a.Session) + len(a.Key) + len(a.Agent) + len(a.Prompt) + len(a.Option) + len(a.Text) + len(a.Values) + len(a.By)
	for _, name := range a.From {
		p.textBytes += len(name)
	}
	return nil
}
