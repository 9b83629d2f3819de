package usage

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
)

// EnvDays is the setting for how many days are kept.
const EnvDays = "SLUICE_USAGE_DAYS"

// NodeTotals has the totals of all fleets.
type NodeTotals struct {
	// Immutable after construction.
	days   int // 0 keeps nothing
	budget budget

	mu sync.Mutex
	// Guarded by mu.
	byFleet map[string]*FleetTotals
	today   Day
	first   Day // earlier days are not kept
	// since is the time, in Unix milliseconds, from which no event is missing, unless a
	// book has a later one. With 0, it is that of the log's next record.
	since   int64
	through uint64 // the batches up to here are counted, or since says that they are lost
	lost    uint64 // no batch after this one is missing in any book
	stored  bool   // the checkpoint has the item with since and through
	due     bool   // the checkpoint has items that must go

	// Guarded by mu. See bucket.go.
	hasBucket  bool
	keepsPages bool // the checkpoint has the pages and receipts, because the bucket may lack room for them
	sharing    sharing
}

// NewNodeTotals returns books that keep a number of days, and are complete from now on.
func NewNodeTotals(days int, now time.Time) *NodeTotals {
	s := &NodeTotals{days: days, budget: defaultBudget, byFleet: map[string]*FleetTotals{}, since: now.UnixMilli()}
	s.Expire(now)
	return s
}

// AreKept reports whether the setting allows totals.
func (s *NodeTotals) AreKept() bool { return s.days > 0 }

// Of returns a fleet's book. The caller bounds the number of fleets.
func (s *NodeTotals) Of(fleet string) *FleetTotals {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ofLocked(fleet)
}

// find returns a fleet's book, or nil.
func (s *NodeTotals) find(fleet string) *FleetTotals {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byFleet[fleet]
}

func (s *NodeTotals) ofLocked(fleet string) *FleetTotals {
	b := s.byFleet[fleet]
	if b == nil {
		b = new(FleetTotals)
		b.recent.isKept = s.hasBucket
		b.clear()
		b.expire(s.first, s.receiptsSinceLocked())
		s.byFleet[fleet] = b
	}
	return b
}

// Erase forgets a fleet's book. The caller removes its stored items, and passes none of them in again.
func (s *NodeTotals) Erase(fleet string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b := s.byFleet[fleet]; b != nil {
		b.clear()
		delete(s.byFleet, fleet)
	}
	for key := range s.sharing.postponed {
		if key.Fleet == fleet {
			delete(s.sharing.postponed, key)
		}
	}
}

func (s *NodeTotals) all() []*FleetTotals {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.byFleet))
}

// eachFleetLocked calls visit in the order of the fleets' names, with each book's mutex held.
func (s *NodeTotals) eachFleetLocked(visit func(fleet string, b *FleetTotals)) {
	for _, fleet := range slices.Sorted(maps.Keys(s.byFleet)) {
		b := s.byFleet[fleet]
		b.mu.Lock()
		visit(fleet, b)
		b.mu.Unlock()
	}
}

// Expire removes the days that are too old (R2307). It is cheap until the day changes.
func (s *NodeTotals) Expire(now time.Time) {
	today := DayOf(now.UnixMilli())
	s.mu.Lock()
	defer s.mu.Unlock()
	if today == s.today {
		return
	}
	s.today, s.first = today, noDay
	if s.AreKept() {
		s.first = today - Day(s.days) + 1
	}
	for _, b := range s.byFleet {
		s.due = b.expire(s.first, s.receiptsSinceLocked()) || s.due
	}
	s.limitSinceLocked()
}

func (s *NodeTotals) receiptsSinceLocked() int64 { return max(s.first, s.today-receiptDays).millis() }

// limitSinceLocked keeps the books from promising days that have expired.
func (s *NodeTotals) limitSinceLocked() {
	if s.since != 0 && s.AreKept() {
		s.since = max(s.since, s.first.millis())
	}
}

// CompleteSince returns the time from which the books of some fleets lack nothing (R2306).
func (s *NodeTotals) CompleteSince(fleets ...*FleetTotals) time.Time {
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
func (s *NodeTotals) NoteLoss(fleet string, batch uint64, millis func() int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	millis = sync.OnceValue(millis)
	uncounted := batch > s.through
	if uncounted {
		s.lost = max(s.lost, batch)
	}
	fleets := s.byFleet
	switch {
	case fleet != "":
		fleets = map[string]*FleetTotals{fleet: s.ofLocked(fleet)}
	case uncounted && millis() == 0:
		s.since = 0
	case uncounted:
		s.since = max(s.since, millis())
	}
	for _, b := range fleets {
		b.mu.Lock()
		if fleet != "" && uncounted {
			b.since = max(b.since, millis())
		}
		for date := range b.damaged { // these needed batches that were counted once
			if lost := cmp.Or(millis(), time.Now().UnixMilli()); lost >= date.millis() {
				b.since = max(b.since, min(lost, (date+1).millis()))
				s.lost = max(s.lost, batch)
			}
		}
		b.mu.Unlock()
	}
}

// Begin says when the log begins, unless the books know that. millis is called only then,
// and returns 0 for an empty log.
func (s *NodeTotals) Begin(millis func() int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.since == 0 && s.AreKept() {
		s.since = millis()
		s.limitSinceLocked()
	}
}

// Advance says that all batches up to a number are counted, or noted as lost.
func (s *NodeTotals) Advance(batch uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.through = max(s.through, batch)
}

// ChangeLog says that another log follows, which numbers its batches anew. Without a bucket,
// the totals belong to their log, so the books forget them and leave the checkpoint alone.
func (s *NodeTotals) ChangeLog() {
	s.mu.Lock()
	defer s.mu.Unlock()
	isFirstLog := s.through == 0
	s.through = 0
	s.lost = 0
	s.stored = false
	if s.hasBucket && !isFirstLog {
		return
	}
	s.since = 0
	for _, b := range s.byFleet {
		b.clear()
	}
}
