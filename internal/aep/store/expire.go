package store

import (
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
)

const (
	// minLogAge is how long the in-memory log keeps an entry even if the history's age is
	// shorter, because a slow subscriber without a cursor has nowhere else to read it.
	minLogAge = time.Hour
	// logAgeSteps is how often the log's position is noted within that age. An entry stays at
	// most one step too long.
	logAgeSteps = 32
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
		log.TrimBefore(before - 1)
		s.waker.Trim()
	}
}
