package store

import (
	"maps"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/auth"
)

const (
	// minLogAge is how long the in-memory log keeps an entry even if the history's age is
	// shorter, because a slow subscriber without a cursor has nowhere else to read it.
	minLogAge = time.Hour
	// logAgeSteps is how often the log's position is noted within that age. An entry stays at
	// most one step too long.
	logAgeSteps = 32
	// maxAgedFleets bounds the names in an agedOut, which then begins anew.
	maxAgedFleets = 1 << 14
)

// Upkeep implements history.ItemSource. It also drops old entries from the in-memory log, which
// on a quiet relay would keep the events of expired sessions alive for months (R4502).
func (k *sink) Upkeep() (due bool) {
	if age := k.derived.MaxAge(); age > 0 {
		k.s.trimLog(k.ages.advance(time.Now(), k.s.hub.Events.Next(), max(age, minLogAge)))
	}
	return k.ItemSource.Upkeep()
}

// logAges has the in-memory log's next position at a few times, the oldest first. The entries'
// own cursors would not tell their age, since those that are not stored borrow an older one.
type logAges []logAge

type logAge struct {
	at   time.Time
	next stream.Pos
}

// advance notes the log's next position, and returns one below which all entries have been in
// the log for age, or 0.
func (a *logAges) advance(now time.Time, next stream.Pos, age time.Duration) stream.Pos {
	list := *a
	if len(list) == 0 || now.Sub(list[len(list)-1].at) >= age/logAgeSteps {
		list = append(list, logAge{now, next})
	}
	for len(list) > 1 && now.Sub(list[1].at) >= age {
		list = list[1:]
	}
	*a = list
	if now.Sub(list[0].at) < age {
		return 0
	}
	return list[0].next
}

// trimLog drops the entries below a position once every loop has read them. It keeps the last
// one, because a reader of the history joins the log only after an entry that it has passed.
func (s *Store) trimLog(before stream.Pos) {
	if log := s.hub.Events; before > log.Oldest()+1 && s.Matched(before) {
		s.aged.Store(s.aged.Load().extended(s.window.Load(), log, before-1))
		log.TrimBefore(before - 1)
		s.waker.Trim()
	}
}

// agedOut says whose events trimLog has dropped. A cluster's history does not know whose
// batches have expired, so a quiet fleet's reader would get a gap for the events of others
// (R4502). Immutable.
type agedOut struct {
	// It covers the window's events that follow floor and are below the position next.
	window *window
	floor  history.Cursor
	next   stream.Pos
	last   map[string]history.Cursor // after each fleet's last such event
}

// extended returns a copy that also covers the log's entries below next, or nil if they are
// overwritten meanwhile. a may be nil.
func (a *agedOut) extended(w *window, log *stream.Log, next stream.Pos) *agedOut {
	from := max(log.Oldest(), w.from)
	if from >= next {
		return nil
	}
	b := &agedOut{window: w, next: next, last: map[string]history.Cursor{}}
	isUnbroken := from == w.from
	if a != nil && a.window == w && a.next == from {
		isUnbroken = true
		b.floor = a.floor
		maps.Copy(b.last, a.last)
	}
	for p := from; p < next; p++ {
		e, err := log.At(p)
		if err != nil {
			return nil
		}
		if !isUnbroken || len(b.last) == maxAgedFleets {
			isUnbroken = true
			b.floor = entry.PlaceAfter(e)
			clear(b.last)
		}
		if entry.IsStored(e) {
			_, fleet := entry.Unwrap(e.Event)
			b.last[fleet.Name()] = entry.PlaceAfter(e)
		}
	}
	return b
}

// hasNothingFor reports whether a grant is known to have no event between a cursor in a window
// and a position. a may be nil.
func (a *agedOut) hasNothingFor(g *auth.Grant, at history.Cursor, w *window, before stream.Pos) bool {
	if a == nil || a.window != w || a.next < before || g.AllFleets {
		return false
	}
	// After a rollback, later batches have the numbers of those that the reader has seen.
	hasPassed := func(c history.Cursor) bool { return !at.Before(c) && at.Time >= c.Time }
	return hasPassed(w.floor) && hasPassed(a.floor) && hasPassed(a.last[g.Fleet])
}
