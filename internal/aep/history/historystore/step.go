package historystore

import (
	"math"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

const (
	// minRowBytes is what a row costs of a trim's budget: an erased one takes time too.
	minRowBytes = 256

	// An append that must trim for size makes room for later appends too: in all up to
	// 1/stepShare of the limit, and at most stepBytes. A page holds several small rows, so a
	// trim at each commit would rewrite the same pages many times.
	stepShare = 64
	stepBytes = 2 << 20

	// A question may be in the commit, or wait for it. Each row rewrites a page or two, so
	// stepRows write about as much as the largest commit. Old rows are often not in memory,
	// so stepTime bounds the search for them on a slow disk.
	stepRows = 256
	stepTime = 10 * time.Millisecond
)

// step decides how far the trim of one transaction goes. Rows are due while the log is too
// large. Later ones are optional: they go only if that costs little, and never ask for a save.
type step struct {
	log    *Log
	excess int64  // bytes above the size limit
	budget int64  // bytes of due rows that may still go
	saved  uint64 // the guard holds no row up to this one
	held   bool   // it has held a due row

	// What is left for optional rows. Due rows use it up too.
	bytes    int64
	rows     int
	deadline time.Time
}

// dueStep takes about budget bytes of due rows, and no others.
func (l *Log) dueStep(t *totals, budget int64) *step {
	s := &step{log: l, budget: budget, saved: l.guard.lastSaved()}
	if l.tooLarge(t.bytes) {
		s.excess = t.bytes - l.cfg.MaxBytes
	}
	return s
}

// appendStep is for an append of some bytes, which has made the log too large. Near the end of
// the volume it takes no optional rows, because each freed page is zeroed through the WAL.
func (l *Log) appendStep(t *totals, bytes int64) *step {
	s := l.dueStep(t, bytes+sliceBytes)
	if l.db.Room() == math.MaxInt64 {
		s.bytes = min(l.cfg.MaxBytes/stepShare, stepBytes)
		s.rows = stepRows
		s.deadline = l.cfg.Now().Add(stepTime)
	}
	return s
}

// isOpen reports whether the step may take another row for size.
func (s *step) isOpen() bool {
	if s.excess > 0 {
		return s.budget > 0
	}
	return s.bytes > 0 && s.rows > 0 && s.log.cfg.Now().Before(s.deadline)
}

// mostBytes returns about how much the step can still take for size.
func (s *step) mostBytes() int64 { return max(min(s.excess, s.budget), s.bytes) }

// takeForSize reports whether the row that is next in turn goes, and counts it if so.
func (s *step) takeForSize(r oldRow) bool {
	// A large row has pages of its own. If it stays until it is due, the same transaction
	// fills them again, and so need not zero them first.
	isCheap := r.size.packed < sqldb.PageBytes && r.size.bytes <= s.bytes && r.number <= s.saved
	return s.isOpen() && (s.excess > 0 || isCheap) && s.take(r)
}

// take counts a row, unless the guard holds it. Then the trim must end: if another row went in
// its place, a quiet fleet would lose events because of a noisy one.
func (s *step) take(r oldRow) bool {
	if r.number > s.saved && len(s.log.guard.release([]oldRow{r})) == 0 {
		s.held = true
		return false
	}
	s.excess -= r.size.bytes
	s.budget -= max(r.size.bytes, minRowBytes)
	s.bytes -= r.size.bytes
	s.rows--
	return true
}
