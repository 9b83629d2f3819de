package historystore

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/chanlock"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

const (
	// longestHold bounds how long a trim is put off while the mark does not move. A start
	// must have time to load the checkpoint.
	longestHold = time.Minute
	// longestWait is the same for an append. It is well within what a request may wait.
	longestWait = 5 * time.Second
	// While trims wait for a save, the log may exceed its size limit by 1/excessShare, up to
	// maxExcessBytes. That is twice what makes a journal's save due, so a noisy fleet causes
	// no more saves than that, however small its share is.
	excessShare    = 4
	maxExcessBytes = 32 << 20
)

// guard keeps retention from trimming rows that the checkpoint does not cover yet, which are
// those above its mark. After a crash, the state that was derived from such a row could be
// rebuilt only from the row itself (R2600).
//
// A journal cannot foresee a trim, because a fleet's share, the free disk space and the other
// relays all change. So every trim asks the guard, which holds back the rows above the mark and
// asks for a save. The mark is read from the file, so a save by any relay releases them. Any
// goroutine.
type guard struct {
	reading chanlock.Mutex // keeps the readings of the mark in order; taken before mu

	mu sync.Mutex
	// Guarded by mu.
	hasMark   bool // without a checkpoint, there is nothing to stay behind
	mark      uint64
	wanted    uint64 // the highest row that a trim has asked for in vain
	overtaken bool   // a row above the mark is gone
	failed    bool   // this relay's latest save
	// When a trim and an append were first held at this mark, or zero.
	heldSince, waitingSince time.Time
}

// release returns the first of some rows that may be dropped now.
func (g *guard) release(rows []oldRow) []oldRow {
	g.mu.Lock()
	defer g.mu.Unlock()
	unsaved := slices.IndexFunc(rows, func(r oldRow) bool { return r.number > g.mark })
	if unsaved < 0 || !g.hasMark {
		return rows
	}
	g.wanted = max(g.wanted, rows[unsaved].number)
	if g.heldSince.IsZero() {
		g.heldSince = time.Now()
	}
	waitedInVain := !g.waitingSince.IsZero() && time.Since(g.waitingSince) >= longestWait
	if g.failed || waitedInVain || time.Since(g.heldSince) >= longestHold {
		return rows
	}
	return rows[:unsaved]
}

// lastSaved returns the number up to which rows may be dropped without a save.
func (g *guard) lastSaved() uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.hasMark {
		return math.MaxUint64
	}
	return g.mark
}

// holdAppend returns the error for an append that needs the room of held rows.
func (g *guard) holdAppend() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.waitingSince.IsZero() {
		g.waitingSince = time.Now()
	}
	return history.ErrUnsaved
}

func (g *guard) isActive() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.hasMark
}

func (g *guard) wantsSave() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.wanted > g.mark
}

func (g *guard) hasFailed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.failed
}

func (g *guard) setFailed(failed bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.failed = failed
}

// readMark reads the checkpoint's mark from the file into the guard. It uses a transaction of
// its own, because SQLite fails a whole transaction that meets a damaged page, and damage to
// the checkpoint must not stop appends.
func (l *Log) readMark() {
	g := &l.guard
	g.reading.Lock()
	defer g.reading.Unlock()
	_ = l.read(func(c *sqldb.Conn, t *totals) error { // the next round of upkeep tries again
		mark, err := storedMark(c)
		g.mu.Lock()
		defer g.mu.Unlock()
		if mark != g.mark {
			g.heldSince, g.waitingSince = time.Time{}, time.Time{}
		}
		g.mark = mark
		g.hasMark = err == nil
		g.overtaken = t.latestDrop() > mark
		return nil
	})
}

// storedMark returns the last batch that the checkpoint covers, or sql.ErrNoRows.
func storedMark(c *sqldb.Conn) (uint64, error) {
	mark, err := c.Int("SELECT CAST(batch AS INTEGER) FROM checkpoint WHERE kind = ? AND fleet = '' AND name = ''", history.ItemMark)
	return uint64(max(mark, 0)), err
}

// isFarTooLarge reports whether the log has used up what it may exceed its size by.
func (l *Log) isFarTooLarge(bytes int64) bool {
	return l.tooLarge(bytes - min(l.cfg.MaxBytes/excessShare, maxExcessBytes))
}

// Turn implements history.Checkpoints. Relays that share the file all save (R1608).
func (l *Log) Turn() history.Turn {
	if l.guard.wantsSave() {
		return history.SaveNow
	}
	return history.SaveChanges
}

// Overtaken implements history.Checkpoints.
func (l *Log) Overtaken() bool {
	l.guard.mu.Lock()
	defer l.guard.mu.Unlock()
	return l.guard.overtaken
}

// SaveFailed implements history.Catalog.
func (l *Log) SaveFailed() {
	l.guard.setFailed(true)
	l.wakeUpkeep()
}
