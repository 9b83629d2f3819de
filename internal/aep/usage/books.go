package usage

import (
	"cmp"
	"math"
	"sync"
	"time"
)

// EnvDays is the setting for how many days are kept.
const EnvDays = "SLUICE_USAGE_DAYS"

// Books has the totals of all fleets.
type Books struct {
	days int // immutable; 0 keeps nothing

	mu sync.Mutex
	// Guarded by mu.
	byFleet map[string]*Book
	first   Day
	// since is the time, in Unix milliseconds, from which no event is missing, unless a
	// book has a later one. With 0, it is that of the log's next record.
	since   int64
	through uint64 // the batches up to here are counted, or since says that they are lost
	stored  bool   // the checkpoint has the item with these
	due     bool   // the checkpoint has items that must go
}

// NewBooks returns books that keep a number of days, and are complete from now on.
func NewBooks(days int, now time.Time) *Books {
	s := &Books{days: days, byFleet: map[string]*Book{}, since: now.UnixMilli()}
	s.Expire(now)
	return s
}

// AreKept reports whether the setting allows totals.
func (s *Books) AreKept() bool { return s.days > 0 }

// Of returns a fleet's book. The caller bounds the number of fleets.
func (s *Books) Of(fleet string) *Book {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ofLocked(fleet)
}

func (s *Books) ofLocked(fleet string) *Book {
	b := s.byFleet[fleet]
	if b == nil {
		b = &Book{first: s.first}
		b.clear()
		s.byFleet[fleet] = b
	}
	return b
}

// Expire removes the days that are too old (R2307). It is cheap until the day changes.
func (s *Books) Expire(now time.Time) {
	first := Day(math.MaxInt32)
	if s.AreKept() {
		first = DayOf(now.UnixMilli()) - Day(s.days) + 1
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if first != s.first {
		s.first = first
		s.expireLocked()
	}
}

func (s *Books) expireLocked() {
	for _, b := range s.byFleet {
		s.due = b.expire(s.first) || s.due
	}
	if s.since != 0 && s.AreKept() {
		s.since = max(s.since, s.first.millis())
	}
}

// CompleteSince returns the time from which the books of some fleets lack nothing (R2306).
func (s *Books) CompleteSince(fleets ...*Book) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	since := cmp.Or(s.since, time.Now().UnixMilli())
	for _, b := range fleets {
		b.mu.Lock()
		since = max(since, b.since)
		b.mu.Unlock()
	}
	return time.UnixMilli(since).UTC()
}

// NoteLoss says that a fleet's batches up to a number cannot be read, or with "" those of
// any fleet. millis tells a time after which none of them was stored, or 0 for that of the
// log's next record. It is called only if that matters.
func (s *Books) NoteLoss(fleet string, batch uint64, millis func() int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	millis = sync.OnceValue(millis)
	books := s.byFleet
	if fleet != "" {
		books = map[string]*Book{fleet: s.ofLocked(fleet)}
	} else if batch > s.through && millis() == 0 {
		s.since = 0
	} else if batch > s.through {
		s.since = max(s.since, millis())
	}
	for _, b := range books {
		b.mu.Lock()
		if fleet != "" && batch > s.through {
			b.since = max(b.since, millis())
		}
		for date := range b.damaged {
			if lost := cmp.Or(millis(), time.Now().UnixMilli()); lost >= date.millis() {
				b.since = max(b.since, min(lost, (date+1).millis()))
			}
		}
		b.mu.Unlock()
	}
}

// Begin says when the log begins, unless the books know that. millis is called only then,
// and returns 0 for an empty log.
func (s *Books) Begin(millis func() int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.since == 0 && s.AreKept() {
		s.since = millis()
		s.expireLocked()
	}
}

// Advance says that all batches up to a number are counted, or noted as lost.
func (s *Books) Advance(batch uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.through = max(s.through, batch)
}

// Clear forgets all totals, and leaves their checkpoint alone.
func (s *Books) Clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.byFleet {
		b.clear()
	}
	s.since, s.through, s.stored = 0, 0, false
}
