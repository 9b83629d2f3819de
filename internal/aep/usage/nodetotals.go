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

// NodeTotals holds the totals of all fleets on this node, and knows since when they are
// complete.
type NodeTotals struct {
	// Immutable after construction.
	days   int // 0 keeps nothing
	budget budget

	mu sync.Mutex
	// Guarded by mu.
	byFleet map[string]*FleetTotals
	today   Day
	first   Day // earlier days are not kept
	// since is the time, in Unix milliseconds, from which the totals lack no event. A fleet may
	// have a later time of its own. 0 means that the time is not known yet, and will be that of
	// the history's next record.
	since   int64
	through uint64 // each batch up to this one is counted, or since accounts for its loss
	lost    uint64 // no fleet's totals lack a batch after this one
	stored  bool   // the checkpoint has the extent, the item with since and through
	due     bool   // a save is due, because stored items must be removed or replaced

	// Guarded by mu. See bucket.go.
	hasBucket  bool
	keepsPages bool // the bucket was full, so the checkpoint keeps the pages and receipts too
	sharing    sharing
}

// NewNodeTotals returns empty totals that are kept for a number of days, and count as complete
// from now on.
func NewNodeTotals(days int, now time.Time) *NodeTotals {
	s := &NodeTotals{days: days, budget: defaultBudget, byFleet: map[string]*FleetTotals{}, since: now.UnixMilli()}
	s.Expire(now)
	return s
}

// AreKept reports whether the setting allows totals.
func (s *NodeTotals) AreKept() bool { return s.days > 0 }

// FirstDay returns the oldest day that is kept.
func (s *NodeTotals) FirstDay() Day {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.first
}

// Of returns a fleet's totals, and creates them if needed. The caller bounds the number of
// fleets.
func (s *NodeTotals) Of(fleet string) *FleetTotals {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ofLocked(fleet)
}

// find returns a fleet's totals, or nil.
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

// Erase drops a fleet's totals from memory. The caller must remove the fleet's stored items,
// and must not load any of them again.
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

// eachFleetLocked calls visit for each fleet in the order of their names, while it holds the
// mutex of that fleet's totals.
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

// limitSinceLocked moves since forward to the first day that is kept, so that the totals do not
// claim to be complete for days that have expired.
func (s *NodeTotals) limitSinceLocked() {
	if s.since != 0 && s.AreKept() {
		s.since = max(s.since, s.first.millis())
	}
}

// CompleteSince returns the time from which the totals of the given fleets lack no event
// (R2306).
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

// NoteLoss records that the history's batches up to a number cannot be read. Unless those batches
// have already been counted, the totals are complete only from after the loss. fleet says whose
// batches were lost, or is "" for any fleet.
//
// millis returns a time after which none of the lost batches was stored, or 0 for the time of
// the history's next record. It may have to read the history, so it is called only when needed.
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
		for date := range b.damaged { // a damaged day needs even the batches that were counted before
			if lost := cmp.Or(millis(), time.Now().UnixMilli()); lost >= date.millis() {
				b.since = max(b.since, min(lost, (date+1).millis()))
				s.lost = max(s.lost, batch)
			}
		}
		b.mu.Unlock()
	}
}

// Begin sets the time from which the totals are complete to the start of the history, unless that
// time is known already. The function millis, which is called only if needed, returns when the
// oldest record was stored, or 0 for an empty history.
func (s *NodeTotals) Begin(millis func() int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.since == 0 && s.AreKept() {
		s.since = millis()
		s.limitSinceLocked()
	}
}

// Advance records that each batch up to a number has been counted, or reported to NoteLoss.
func (s *NodeTotals) Advance(batch uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.through = max(s.through, batch)
}

// ChangeLog records that the history has been replaced by another, whose batch numbers start over.
// If a cluster's key-value bucket stores the totals, they outlive their history and are kept,
// unless no batch has been counted yet. Otherwise they are dropped from memory; the checkpoint is
// not changed.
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
