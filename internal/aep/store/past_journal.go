package store

import (
	"context"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/auth"
)

// A page is the frames that one reader gets from the history at a time. Most pages end with a
// stored batch, but a page that reaches maxPageBytes ends inside one. A stalled reader keeps
// its page in memory, so new pages are limited to minPageBytes while all pages together take
// more than pagesBytes.
const (
	maxPageBytes = 1 << 20
	minPageBytes = 16 << 10
	pagesBytes   = 64 << 20
)

// While a page (the frames that a reader gets from the history at a time) has less than
// minPageBytes, further read jobs add to it before it is sent. That goes on for at most
// pageWait, or for emptyPageWait while the page has no events and would carry only a cursor.
const (
	pageWait      = 500 * time.Millisecond
	emptyPageWait = 10 * time.Second
)

// CatchUpRetry is how long a reader waits after the history did not answer.
const CatchUpRetry = time.Second

// pageBuffer holds a typical page of an unfiltered reader.
type pageBuffer [256 << 10]byte

var pageBuffers = sync.Pool{New: func() any { return new(pageBuffer) }}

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
	js      journalStore
	reader  *history.Reader // owned by the job while there is one
	trimmed bool            // likewise; no event was sent since the last "trimmed" gap
	page    *logPage        // nil while a job runs
	retry   loop.Timer
	needles func() needles // of the filter; a reader that finds all in the cache needs none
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

func (p *journalPast) next(r *Reader) (step fanout.Step, exhausted bool) {
	switch page := p.page; {
	case page == nil:
		return fanout.Step{Wait: true}, false
	case len(page.ends) > 0:
		step.Frame = page.bytes[page.sent:page.ends[0]]
		step.Loaded = true
		page.sent = page.ends[0]
		page.ends = page.ends[1:]
		return step, false
	default:
		if cap(page.bytes) == len(pageBuffer{}) {
			pageBuffers.Put((*pageBuffer)(page.bytes[:cap(page.bytes)]))
		}
		r.at = page.at
		r.checked = true
		page.bytes = nil
		return step, true
	}
}

func (p *journalPast) more(r *Reader) {
	p.page = nil
	r.hold(0)
	page := &logPage{
		r: r, past: p, at: r.at, told: r.at, began: time.Now(),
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
	r.s.pageBytes.Add(-int64(page.counted))
	if r.s.timeOf(r.at) > 0 { // the start of the log has no time, so the page's end stands for it
		r.readMillis.Store(0)
	}
	switch l := r.w.Loop(); {
	case r.closed.Load():
	case failed && len(page.ends) == 0:
		l.Schedule(&p.retry, l.Now().Add(CatchUpRetry))
	default:
		p.page = page
		r.hold(cap(page.bytes))
		r.peer.Member().Wake()
	}
}

func (s *Store) logUnread(err error) {
	if skipped, ok := s.lines.Allow(time.Now()); ok && !s.shut.Load() {
		s.hub.Log.Warn("cannot read the history for a consumer; trying again", "error", err, "lines_left_out", skipped)
	}
}

// everything is the canonical form of the filter that matches all events.
const everything = "{}"

// logPage is the frames of one page. It implements history.Visitor.
type logPage struct {
	r      *Reader
	past   *journalPast
	began  time.Time
	parses bool // an event must be parsed for the filter or the ceiling

	scanner     aep.Scanner
	text, named []byte // scratch

	bytes   []byte
	limit   int
	counted int   // how much it has added to Store.pageBytes
	ends    []int // of the frames that are not sent yet
	sent    int
	at      history.Cursor // after the page
	told    history.Cursor // the last cursor that a frame has sent to the client
	toldEnd int            // where in bytes the last frame of addCursor ends
}

// schedule asks for the page's next job, unless there is an error.
func (p *logPage) schedule(err error) {
	if err == nil {
		err = p.past.reader.Schedule(p.r.grant.Fleet, p.run)
	}
	if err != nil {
		p.r.s.logUnread(err)
		p.finish(true)
	}
}

// run is the background job that fills the page with a reader's next events from the history.
// If the page is still nearly empty afterwards, and neither the reader's events nor the page's
// time limit have run out, run schedules another job at once. A round trip through the loop and
// the socket would cost more than skipping many more blocks of events that do not match.
func (p *logPage) run(ctx context.Context) {
	failed, goesOn := true, false // also after a panic
	defer func() {
		if goesOn {
			p.schedule(nil)
		} else {
			p.finish(failed)
		}
	}()
	defer p.r.w.Loop().Recover()
	if p.r.closed.Load() {
		return
	}
	s := p.r.s
	p.limit = maxPageBytes
	if s.pageBytes.Load() > s.hub.Memory.Fit(pagesBytes) {
		p.limit = minPageBytes
	}
	end, err := p.past.reader.Read(ctx, p)
	p.at = p.past.reader.Cursor()
	p.r.readMillis.Store(s.timeOf(p.at))
	p.count()
	if failed = err != nil; failed {
		s.logUnread(err)
		return
	}
	wait := pageWait
	if len(p.bytes) == 0 {
		wait = emptyPageWait
	}
	goesOn = !end && len(p.bytes) < minPageBytes && time.Since(p.began) < wait && !p.past.isOver(p.r, p.at)
}

// count adds the page's memory to the total of all pages, where it stays until the loop takes
// the page.
func (p *logPage) count() {
	p.r.s.pageBytes.Add(int64(cap(p.bytes) - p.counted))
	p.counted = cap(p.bytes)
}

// finish ends the page with its cursor, and hands it to the loop.
func (p *logPage) finish(failed bool) {
	if p.at != p.told {
		p.addCursor(p.at)
	}
	p.r.s.pagesRead.Add(1)
	p.r.w.OnLoop(func() { p.past.take(p.r, p, failed) })
}

func (p *logPage) add(bytes []byte) { p.bytes, p.ends = bytes, append(p.ends, len(bytes)) }

// addCursor adds a frame that only moves the client's cursor.
func (p *logPage) addCursor(at history.Cursor) {
	p.add(entry.AppendCursor(p.bytes, p.r.wire, at))
	p.told = at
	p.toldEnd = len(p.bytes)
}

// Event implements history.Visitor.
func (p *logPage) Event(rec *history.Record) (more bool) {
	if !p.r.grant.Sees(rec.Fleet) {
		return true
	}
	text := rec.Text
	if p.parses {
		if rec.Parsed == nil && p.rulesOut(rec) {
			return true
		}
		ev, err := entry.ParseRecord(&p.scanner, rec)
		if err != nil {
			p.Gap(history.Damaged, rec.After)
			return true
		}
		if !p.r.filter.Match(ev) {
			return true
		}
		if to, rewrite := aep.ResultLevel(ev.Capture(), ev.HasData(), p.r.ceiling); rewrite {
			p.text = ev.AppendDownlevel(p.text[:0], to)
			text = p.text
		}
	}
	if p.r.ShowFleet {
		p.named = aep.AppendWithFleet(p.named[:0], text, rec.Fleet)
		text = p.named
	}
	if p.bytes == nil && !p.parses && p.limit == maxPageBytes {
		p.bytes = pageBuffers.Get().(*pageBuffer)[:0]
	}
	p.add(entry.AppendCursorEvent(p.bytes, p.r.wire, text, rec.After))
	p.past.trimmed = false
	if p.r.wire != entry.WireSocket {
		p.told = rec.After
	} else if len(p.bytes)-p.toldEnd >= fanout.TrailerBytes {
		p.addCursor(rec.After)
	}
	return len(p.bytes) < p.limit
}

// rulesOut reports whether the filter certainly rejects an event, without parsing the event.
func (p *logPage) rulesOut(rec *history.Record) bool {
	if named := p.r.filter.Sessions(); len(named) > 0 && len(named) <= maxNeedles {
		return !slices.Contains(named, rec.Session)
	}
	return p.past.needles().ruleOut(rec.Text)
}

// Gap implements history.Visitor.
func (p *logPage) Gap(why history.Gap, next history.Cursor) {
	if why == history.Trimmed && p.past.trimmed { // a narrow filter may pass many holes
		return
	}
	p.past.trimmed = why == history.Trimmed
	p.add(p.r.gap(p.bytes, why, next))
	p.told = next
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
