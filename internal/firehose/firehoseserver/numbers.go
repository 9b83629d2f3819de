package firehoseserver

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/firehose/state"
)

const (
	cleanWindow   = 10 * time.Minute // F26, F27
	freshWindow   = 10 * time.Minute // F26
	freshNumbers  = 10_000           // F26
	lostStateFrom = 1 << 40          // F26: cursors of a lost state are at least this
	floorPerMilli = 1024             // F26

	// A cursor from a lost state raises the numbers immediately. Reserving a
	// minute's worth of the clock floor limits the writes that anonymous clients
	// can cause.
	raiseAhead = 60 * 1000 * floorPerMilli
)

// Errors returned by Numbers.
var (
	ErrStopped   = errors.New("firehose: stopped")
	ErrExhausted = errors.New("firehose: all sequence numbers below 2^53 are used")
	ErrState     = errors.New("firehose: stored numbers are out of range")
)

// Marks stores a state.Numbers, which other relays may share. Each method is atomic,
// and durable once it returns nil. Calls do not overlap.
type Marks interface {
	Load() (state.Numbers, error)
	// Foreign returns the highest number that other relays may use, or 0 if they
	// have reserved none since the last Load, Foreign or Reserve.
	Foreign() (int64, error)
	// Reserve erases the clean mark and reserves the numbers through upTo. If
	// other relays have reserved numbers, it reserves at least count above them.
	Reserve(upTo, count int64) (state.Reservation, error)
	// StoreClean stores the clean mark, unless Foreign has something to report.
	StoreClean(last, outdated int64, at time.Time) error
}

// FloorMode is where numbers start (F26).
type FloorMode uint8

// The modes. With FloorNumber the floor is NumbersConfig.Floor.
const (
	FloorAuto FloorMode = iota
	FloorClock
	FloorNumber
)

// NumbersConfig configures Numbers. The zero value selects auto mode.
type NumbersConfig struct {
	Mode  FloorMode
	Floor int64            // for FloorNumber, 1 to state.MaxNumber
	Block int64            // numbers per reservation; 0 is 65,536 (F25)
	Now   func() time.Time // nil is time.Now
}

// Numbers issues sequence numbers that never repeat across restarts (F25 to
// F28).
type Numbers struct {
	// Immutable after construction.
	marks   Marks
	cfg     NumbersConfig
	started time.Time

	recorded int64 // the previous run's reservation, which must never be lowered

	// skipped is called under mu with the new L when another relay's numbers
	// were skipped. NewProducer sets it before the first use.
	skipped func(last int64)

	// Guarded by mu, which is never held during I/O.
	mu       sync.Mutex
	idle     sync.Cond // signalled when busy becomes false
	busy     bool      // a call to marks is in progress
	next     int64     // the contract's N
	durable  int64     // highest number reserved in this run
	ahead    int64     // minimum for the next reservation, after a raise
	resume   int64     // the L whose cursor is live (F27), or 0
	issued   int64
	unraised bool // small numbers in auto mode, to be raised to the floor
	first    bool // no earlier run or other relay is known to have issued numbers
	stopped  bool
}

// OpenNumbers reads the state and decides the next number. It writes nothing.
func OpenNumbers(marks Marks, cfg NumbersConfig) (*Numbers, error) {
	cfg.Block = cmp.Or(cfg.Block, 65536)
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Block < 1 || cfg.Block > 1<<40 {
		return nil, fmt.Errorf("firehose: reserve of %d is not in 1 to 2^40", cfg.Block)
	}
	if cfg.Mode > FloorNumber || (cfg.Mode == FloorNumber && (cfg.Floor < 1 || cfg.Floor > state.MaxNumber)) {
		return nil, fmt.Errorf("firehose: floor %d of mode %d is out of range", cfg.Floor, cfg.Mode)
	}
	s, err := marks.Load()
	if err != nil {
		return nil, fmt.Errorf("firehose: load numbers: %w", err)
	}
	badReserved := s.Reserved < 0 || s.Reserved > state.MaxNumber
	badLast := s.Clean && (s.Last < 0 || s.Last > state.MaxNumber)
	if badReserved || badLast {
		return nil, fmt.Errorf("%w: reserved %d, last %d", ErrState, s.Reserved, s.Last)
	}
	n := &Numbers{marks: marks, cfg: cfg, started: cfg.Now(), recorded: s.Reserved}
	n.idle.L = &n.mu
	n.decide(s)
	return n, nil
}

// decide sets the first number of this start (F26, F27).
func (n *Numbers) decide(s state.Numbers) {
	taken := s.Reserved
	if s.Clean {
		taken = s.Last
	}
	age := n.started.Sub(s.At)
	recent := s.Clean && age >= 0 && age < cleanWindow
	if recent {
		n.resume = s.Last
	}
	n.next = taken + 1
	n.first = s.Reserved == 0 && n.cfg.Mode == FloorClock
	switch {
	case n.cfg.Mode != FloorAuto:
		n.next = max(n.next, n.floor())
	case taken == 0, recent && taken < lostStateFrom:
		n.unraised = true // raise them even if the previous run's were small
	case !recent:
		n.next = max(n.next, n.floor())
	}
}

// floor returns the lowest number that a run may start with (F26).
func (n *Numbers) floor() int64 {
	if n.cfg.Mode == FloorNumber {
		return n.cfg.Floor
	}
	return min(max(n.cfg.Now().UnixMilli(), 0), state.MaxNumber/floorPerMilli) * floorPerMilli
}

// Start returns L, the highest number that an existing cursor may have missed,
// and the one cursor that has missed nothing (F27), or 0.
func (n *Numbers) Start() (last, resume int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.next - 1, n.resume
}

func (n *Numbers) firstRun() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.first
}

// Use calls publish with the next number once it is durably reserved, and
// consumes the number if publish succeeds (FIREHOSE-1, FIREHOSE-2). It waits
// for the disk only when the reserved block is used up. publish must not block.
func (n *Numbers) Use(publish func(seq int64) error) (int64, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		if n.stopped {
			return 0, ErrStopped
		}
		n.raiseFreshLocked()
		if n.next > state.MaxNumber {
			return 0, ErrExhausted
		}
		if n.next <= n.durable {
			break
		}
		if n.busy {
			n.idle.Wait()
			continue
		}
		if err := n.reserveLocked(); err != nil {
			return 0, err
		}
	}
	seq := n.next
	if err := publish(seq); err != nil {
		return 0, err
	}
	n.next++
	n.issued++
	n.reserveAheadLocked()
	return seq, nil
}

// raiseFreshLocked raises a fresh state's small numbers to the floor when that
// is due (F26).
func (n *Numbers) raiseFreshLocked() {
	if n.unraised && (n.issued >= freshNumbers || n.cfg.Now().Sub(n.started) >= freshWindow) {
		n.unraised = false
		n.next = max(n.next, n.floor())
	}
}

// Raise handles a cursor above L. If the cursor comes from a lost state, Raise
// moves the numbers above it, calls skip with the new L and returns true (F26).
// It does no I/O; skip must not block.
func (n *Numbers) Raise(cursor int64, skip func(last int64)) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cfg.Mode == FloorNumber || cursor < lostStateFrom || n.stopped {
		return false
	}
	floor := n.floor()
	if cursor < n.next || cursor > floor || cursor > state.MaxNumber-2 {
		return false
	}
	n.unraised, n.first = false, false
	n.next = max(floor, cursor+2) // so that the cursor is below L
	n.ahead = min(n.next+raiseAhead, state.MaxNumber)
	skip(n.next - 1)
	n.reserveAheadLocked()
	return true
}

// reserveAheadLocked reserves in the background when half a block is left. It
// ignores errors: the publisher that needs the number retries.
func (n *Numbers) reserveAheadLocked() {
	if n.busy || n.stopped || n.next > state.MaxNumber || n.durable == state.MaxNumber ||
		n.durable-n.next+1 > n.cfg.Block/2 {
		return
	}
	n.busy = true
	go func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.busy = false
		if n.stopped {
			n.idle.Broadcast()
			return
		}
		_ = n.reserveLocked()
	}()
}

// reserveLocked erases a clean mark and records the next block as taken. It
// releases mu meanwhile.
func (n *Numbers) reserveLocked() error {
	upTo := min(max(n.next-1, n.durable, n.ahead-n.cfg.Block)+n.cfg.Block, state.MaxNumber)
	upTo = max(upTo, n.recorded) // after a clean stop it may be higher
	n.busy = true
	n.mu.Unlock()
	got, err := n.marks.Reserve(upTo, n.cfg.Block+1) // skipLocked leaves one out
	n.mu.Lock()
	n.busy = false
	n.idle.Broadcast()
	if err != nil {
		return fmt.Errorf("firehose: reserve numbers: %w", err)
	}
	n.skipLocked(got.Foreign)
	n.durable = max(n.durable, got.UpTo)
	return nil
}

// Refresh skips the numbers that other relays have reserved, so that their
// cursors are not in the future here. It reads the store.
func (n *Numbers) Refresh() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.busy || n.stopped { // a running reservation skips them too
		return nil
	}
	n.busy = true
	n.mu.Unlock()
	foreign, err := n.marks.Foreign()
	n.mu.Lock()
	n.busy = false
	n.idle.Broadcast()
	if err != nil {
		return fmt.Errorf("firehose: read reserved numbers: %w", err)
	}
	n.skipLocked(foreign)
	return nil
}

// skipLocked moves past another relay's numbers and one more: a cursor equal
// to L would count as having missed nothing.
func (n *Numbers) skipLocked(foreign int64) {
	if foreign == 0 {
		return
	}
	n.resume, n.first = 0, false
	n.next = max(n.next, min(foreign+2, state.MaxNumber+1))
	if n.skipped != nil {
		n.skipped(n.next - 1)
	}
}

// Stop stops issuing numbers, waits for a running reservation, and stores the
// clean mark with E if clean is set (F25, F48). A second call does nothing.
func (n *Numbers) Stop(outdated int64, clean bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.stopped {
		return nil
	}
	n.stopped = true
	for n.busy {
		n.idle.Wait()
	}
	if !clean {
		return nil
	}
	last := n.next - 1
	if n.durable == 0 && n.resume != 0 {
		last = n.resume // nothing was published, so that cursor stays live (F27)
	}
	n.busy = true
	n.mu.Unlock()
	err := n.marks.StoreClean(last, outdated, n.cfg.Now())
	n.mu.Lock()
	n.busy = false
	n.idle.Broadcast()
	if err != nil {
		return fmt.Errorf("firehose: store the clean stop: %w", err)
	}
	return nil
}
