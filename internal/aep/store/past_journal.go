package store

import (
	"context"
	"sort"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/auth"
)

// CatchUpRetry is how long a reader waits after the history did not answer.
const CatchUpRetry = time.Second

// window says which part of the history is also in the in-memory log, without holes. Every
// event after the history cursor floor is in that log at position from or later, unless the
// log has since overwritten it. Immutable.
type window struct {
	from  stream.Pos
	floor history.Cursor
}

func (js journalStore) Head() history.Cursor { return js.j.Head() }

func (journalStore) CursorOf(e *stream.Entry) history.Cursor { return entry.PlaceAfter(e) }

// locate implements backend.locate with a binary search. That works because the entries of the
// in-memory log are in the order of their history cursors.
func (js journalStore) locate(g *auth.Grant, at history.Cursor, checked bool) stream.Pos {
	w, log := js.s.window.Load(), js.s.hub.Events
	if (at.Kind != history.AtRecord && at.Kind != history.AtStart) || at.Before(w.floor) {
		return 0
	}
	var head history.Cursor
	if !checked { // Head takes the journal's lock
		head = js.Head()
		checked = at == head
	}
	lowest, overtaken := max(log.Oldest(), w.from), false
	// A binary search visits the entries on both sides of its result. So it sees an entry of
	// the cursor's batch, whose id validates the cursor.
	i := sort.Search(int(log.Next()-lowest), func(i int) bool {
		e, err := log.At(lowest + stream.Pos(i))
		if err != nil {
			overtaken = true
			return true
		}
		after := js.CursorOf(e)
		sameBatch := at.Kind == after.Kind && at.Batch == after.Batch
		sameCheck := at.Check == after.Check && at.Check != 0
		// Another node's cursor may be ahead, within the batch that this node is applying. The
		// end of the log would then repeat the events in between.
		isReached := !head.Before(at) || !after.Before(at)
		checked = checked || (sameBatch && sameCheck && isReached)
		return at.Before(after)
	})
	if i == 0 && lowest > w.from {
		// The cursor's batch has expired, so only the history's id can validate it.
		checked = at.Log == js.Head().Log && js.s.aged.Load().hasNothingFor(g, at, w, lowest)
	}
	if overtaken || !checked {
		return 0
	}
	return lowest + stream.Pos(i)
}

// job schedules f as a background read of the history, taking turns with other fleets. If
// barrier is set, it first waits until this node has applied every event that any node has
// acknowledged. If the job cannot be scheduled, f is called with the error.
func (js journalStore) job(fleet string, barrier bool, f func(context.Context, error)) {
	schedule := func(err error) {
		if err == nil {
			err = js.j.Schedule(fleet, func(ctx context.Context) { f(ctx, nil) })
		}
		if err != nil {
			f(nil, err)
		}
	}
	if barrier {
		js.CatchUp(schedule)
	} else {
		schedule(nil)
	}
}

// journalPast reads the history for a Reader, one page of frames at a time. It asks for the
// next page only when the socket has taken the previous one, so a slow consumer holds at most
// one page. Owned by its loop.
type journalPast struct {
	js        journalStore
	reader    *history.Reader // owned by the job while there is one
	trimmed   bool            // likewise; no event was sent since the last "trimmed" gap
	readBytes int64           // likewise; of all pages so far
	page      *logPage        // nil while a job runs
	retry     loop.Timer
	needles   func() needles // of the filter; a reader that finds all in the cache needs none
}

func (js journalStore) past(r *Reader) past {
	p := &journalPast{js: js, reader: js.j.NewReader(r.at, r.filter.Sessions())}
	if !r.grant.AllFleets {
		p.reader.OfFleet(r.grant.Fleet)
	}
	p.reader.OfKeys(r.filter.Candidates())
	p.reader.StopAt(func(at history.Cursor) bool { return p.isOver(r, at) })
	p.needles = sync.OnceValue(func() needles { return needlesOf(r.filter) })
	p.retry.Fire = func() { p.more(r) }
	return p
}

// endsWindow is a cost after which the fan-out takes no further step until its socket has
// taken the frames so far.
const endsWindow = 1 << 20

func (p *journalPast) next(r *Reader) (step fanout.Step, exhausted bool) {
	switch page := p.page; {
	case page == nil:
		return fanout.Step{Wait: true}, false
	case len(page.frames) > 0:
		step = page.pop()
		if len(page.frames) == 0 && page.limit <= smallPageBytes {
			step.Cost = endsWindow
			page.bytes = nil // not recycled, because the step has borrowed them
			page.frames = nil
			r.hold(0)
		}
		return step, false
	default:
		page.recycle()
		r.at = page.at
		r.checked = true
		return step, true
	}
}

func (p *journalPast) more(r *Reader) {
	p.page = nil
	r.hold(0)
	page := &logPage{
		r: r, past: p, at: r.at, told: r.at, began: time.Now(), windowBytes: r.peer.Member().WindowBytes(),
		parses: r.filter.Canonical() != everything || entry.FormOf(r.ceiling, entry.WireSocket) != 0,
	}
	if !r.checked && p.js.Head().Before(r.at) { // the cursor may come from another node
		p.js.CatchUp(page.schedule)
	} else {
		page.schedule(nil)
	}
}

// isOver reports whether a reader at a valid cursor can stop reading the history, because its
// finite replay is complete or the in-memory log has the rest. Any goroutine.
func (p *journalPast) isOver(r *Reader, at history.Cursor) bool {
	return r.endsAt(at) || p.js.locate(r.grant, at, true) != 0
}

// take gives a finished page to its reader, on the reader's loop. If the job failed, the
// frames that it had read are still valid and are sent. If there are none, the read is
// retried.
func (p *journalPast) take(r *Reader, page *logPage, failed bool) {
	r.countPageBytes(-page.counted)
	if r.s.timeOf(r.at) > 0 { // the start of the log has no time, so the page's end stands for it
		r.readMillis.Store(0)
	}
	switch l := r.w.Loop(); {
	case r.closed.Load():
	case failed && len(page.frames) == 0:
		l.Schedule(&p.retry, l.Now().Add(CatchUpRetry))
	default:
		p.page = page
		r.hold(page.heldBytes())
		r.peer.Member().Wake()
	}
}

func (s *Store) logUnread(err error) {
	if skipped, ok := s.lines.Allow(time.Now()); ok && !s.shut.Load() {
		s.hub.Log.Warn("cannot read the history for a consumer; trying again", "error", err, "lines_left_out", skipped)
	}
}

func (js journalStore) CursorStatus(fleet string, at history.Cursor, done func(history.CursorStatus, error)) {
	js.job(fleet, true, func(ctx context.Context, err error) {
		var status history.CursorStatus
		if err == nil {
			status, err = js.j.CursorStatus(ctx, at)
		}
		done(status, err)
	})
}
