package transport

import (
	"io"
	"sync"
	"time"
)

const (
	// A timer that is later than lateTimer shows that the process was suspended or busy.
	// It then gets lastChance to read what has arrived meanwhile.
	lateTimer  = 200 * time.Millisecond
	lastChance = time.Second

	longestPatience = time.Minute
	// maxDoublings take the shortest limit in use to longestPatience.
	maxDoublings = 12
)

// Watchdog calls a function when a wait for the relay takes too long. Only the time
// between Begin and End counts, so slow output does not.
type Watchdog struct {
	// Immutable after construction.
	onSilence func()

	// Guarded by mu.
	mu       sync.Mutex
	timer    *time.Timer
	begun    time.Time // zero outside a wait
	deadline time.Time // zero unless the timer runs
	limit    time.Duration
	expected allowance
	doubted  allowance
	fired    bool
}

// allowance is a limit that counts from a given time, or from a later Begin.
type allowance struct {
	since time.Time // zero if it does not apply
	limit time.Duration
}

// NewWatchdog returns a watchdog that is not waiting. A limit of 0 is none.
// onSilence must not call the watchdog's methods.
func NewWatchdog(limit time.Duration, onSilence func()) *Watchdog {
	return &Watchdog{limit: limit, onSilence: onSilence}
}

// Begin starts a wait, or starts it over.
func (w *Watchdog) Begin() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.begun = time.Now()
	w.updateLocked()
}

// Extend starts the current wait over, and does nothing outside one.
func (w *Watchdog) Extend() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.extendLocked()
}

// End ends a wait, and reports whether this or an earlier one took too long.
func (w *Watchdog) End() (silent bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.begun = time.Time{}
	w.doubted = allowance{}
	w.updateLocked()
	return w.fired
}

// Fired reports whether a wait has taken too long.
func (w *Watchdog) Fired() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.fired
}

// SetLimit starts the current wait over if the limit is a new one.
func (w *Watchdog) SetLimit(limit time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if limit != w.limit {
		w.limit = limit
		w.extendLocked()
	}
}

// Expect adds a second limit for a reply that has been due since a time. The zero
// time removes it.
func (w *Watchdog) Expect(since time.Time, limit time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.expected = allowance{since, limit}
	w.updateLocked()
}

// Doubt replaces all limits until a wait ends, as after a jump of the clock.
func (w *Watchdog) Doubt(limit time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.doubted = allowance{time.Now(), limit}
	w.updateLocked()
}

// Reader returns a reader whose every Read is a wait. So a long message is not silence,
// if the source is a connection or a [ShortReader].
func (w *Watchdog) Reader(source io.Reader) io.Reader { return watched{source, w} }

type watched struct {
	source   io.Reader
	watchdog *Watchdog
}

func (r watched) Read(p []byte) (int, error) {
	r.watchdog.Begin()
	defer r.watchdog.End()
	return r.source.Read(p)
}

// MaxTimedReadBytes bounds a read of which only the end can be seen. Packages http and
// websocket return from one only when its buffer is full, or the chunk or frame ends. So a
// long read on a slow link looks like silence. This much is one TLS record.
const MaxTimedReadBytes = 16 << 10

// ShortReader returns a reader that reads at most [MaxTimedReadBytes] at a time.
func ShortReader(source io.Reader) io.Reader { return shortReader{source} }

type shortReader struct{ source io.Reader }

func (r shortReader) Read(p []byte) (int, error) {
	return r.source.Read(p[:min(len(p), MaxTimedReadBytes)])
}

// isThirdSpent reports whether the current wait has taken a third of its limit.
func (w *Watchdog) isThirdSpent() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.limit > 0 && !w.begun.IsZero() && time.Since(w.begun) >= w.limit/3
}

func (w *Watchdog) extendLocked() {
	if !w.begun.IsZero() {
		w.begun = time.Now()
		w.updateLocked()
	}
}

func (w *Watchdog) updateLocked() {
	var deadline time.Time
	switch {
	case w.begun.IsZero():
	case !w.doubted.since.IsZero():
		deadline = w.doubted.end(w.begun)
	case w.limit > 0:
		deadline = w.begun.Add(w.limit)
		if due := w.expected.end(w.begun); !w.expected.since.IsZero() && due.Before(deadline) {
			deadline = due
		}
	}
	w.armLocked(deadline)
}

func (a allowance) end(begun time.Time) time.Time {
	if a.since.After(begun) {
		return a.since.Add(a.limit)
	}
	return begun.Add(a.limit)
}

func (w *Watchdog) armLocked(deadline time.Time) {
	w.deadline = deadline
	switch {
	case deadline.IsZero():
		if w.timer != nil {
			w.timer.Stop()
		}
	case w.timer == nil:
		w.timer = time.AfterFunc(time.Until(deadline), w.expire)
	default:
		w.timer.Reset(time.Until(deadline))
	}
}

func (w *Watchdog) expire() {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch late := time.Since(w.deadline); {
	case w.deadline.IsZero(), late < 0: // the wait has just ended
	case late > lateTimer:
		w.armLocked(time.Now().Add(lastChance))
	default:
		w.fired = true
		w.onSilence()
	}
}

// Patience doubles a time limit whenever it runs out, because a relay that is slow or
// holds a publisher back may be silent too. The zero value is ready for use.
type Patience struct{ doublings int }

// Limit returns what has become of a first limit. It grows to a minute.
func (p *Patience) Limit(first time.Duration) time.Duration {
	return max(first, min(first<<p.doublings, longestPatience))
}

// RunOut doubles the limit.
func (p *Patience) RunOut() { p.doublings = min(p.doublings+1, maxDoublings) }

// Reset returns to the first limit.
func (p *Patience) Reset() { p.doublings = 0 }

// HasGrown reports whether the limit has run out since the last reset.
func (p *Patience) HasGrown() bool { return p.doublings > 0 }
