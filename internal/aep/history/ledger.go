package history

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"
	"time"
)

// ledgerShare sets the ledger's precision: a run ends after that share of the
// log's size or age limit. So it holds a few hundred runs.
const ledgerShare = 256

// ledger records who wrote the log, to notice events that are dropped before
// their age (R857). Any goroutine.
type ledger struct {
	mu sync.Mutex
	// Guarded by mu.
	state    State
	runs     []run // oldest first
	warnedAt time.Time
	lostUpTo time.Time // when the youngest dropped event was stored
}

// run sums up consecutive batches.
type run struct {
	last          uint64
	began, latest time.Time
	events, bytes int64
	fleets        map[string]int64 // bytes
}

func (l *ledger) reset(state State, runs []run) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state, l.runs = state, runs
	l.lostUpTo = time.Time{}
}

// reach returns how far back no fleet has lost an event, at most the log's age limit (R2825).
func (l *ledger) reach() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return min(max(time.Since(l.lostUpTo), 0), l.state.MaxAge)
}

func (l *ledger) noteLossLocked(stored time.Time) {
	if stored.After(l.lostUpTo) {
		l.lostUpTo = stored
	}
}

// copyRuns returns the runs for a mark.
func (l *ledger) copyRuns() []run {
	l.mu.Lock()
	defer l.mu.Unlock()
	runs := slices.Clone(l.runs)
	for i := range runs {
		runs[i].fleets = maps.Clone(runs[i].fleets)
	}
	return runs
}

// add counts the events of the batch that ends at end.
func (l *ledger) add(end Cursor, records []Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at, n := time.UnixMilli(end.Time), len(l.runs)
	if n == 0 || l.isFullLocked(l.runs[n-1].bytes, at.Sub(l.runs[n-1].began)) {
		l.runs = append(l.runs, run{began: at, fleets: map[string]int64{}})
	}
	r := &l.runs[len(l.runs)-1]
	r.last, r.latest = end.Batch, at
	for i := range records {
		if e := &records[i]; e.Kind == KindEvent {
			r.events, r.bytes = r.events+1, r.bytes+int64(len(e.Text))
			r.fleets[e.Fleet] += int64(len(e.Text))
		}
	}
}

// erase takes a fleet's events out, so that dropping their batches counts as no loss.
func (l *ledger) erase(fleet string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := &Drops{Fleets: map[string]Drop{fleet: {Batch: math.MaxUint64}}}
	for i := range l.runs {
		l.runs[i].trim(0, all)
	}
}

func (l *ledger) isFullLocked(bytes int64, lasts time.Duration) bool {
	largeEnough := bytes >= cmp.Or(l.state.MaxBytes, 1<<30)/ledgerShare
	longEnough := l.state.MaxAge > 0 && lasts >= l.state.MaxAge/ledgerShare
	return largeEnough || longEnough
}

// largestLocked returns the fleet that wrote the most, and its share in percent.
func (l *ledger) largestLocked() (fleet string, percent int64) {
	sums, total := map[string]int64{}, int64(0)
	for i := range l.runs {
		total += l.runs[i].bytes
		for name, bytes := range l.runs[i].fleets {
			sums[name] += bytes
			if sums[name] > sums[fleet] {
				fleet = name
			}
		}
	}
	return fleet, 100 * sums[fleet] / max(total, 1)
}

// shareOf estimates how much of the log some fleets' needs are, from 0 to 1.
func (l *ledger) shareOf(needs map[string]Need) float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	held := map[string]int64{}
	var events, total, needed int64
	for _, r := range l.runs {
		events += r.events
		total += r.bytes
		for name, bytes := range r.fleets {
			held[name] += bytes
		}
	}
	eventBytes := total / max(events, 1)
	for name, need := range needs {
		needed += min(need.Events*eventBytes, need.Bytes, held[name])
	}
	return float64(needed) / float64(max(total, 1))
}

// earlyTrim describes events that were dropped before their age.
type earlyTrim struct {
	events int64
	age    time.Duration // of the youngest
	// The largest writer is named only if a warning is due.
	fleet   string
	percent int64
}

// trim forgets the batches below first, and those that fleets have lost.
func (l *ledger) trim(first uint64, drops *Drops) (early earlyTrim) {
	l.mu.Lock()
	defer l.mu.Unlock()
	largest, percent := l.largestLocked()
	if drops != nil { // unlike the runs, they tell of trims before the start too
		for _, drop := range drops.Fleets {
			l.noteLossLocked(time.UnixMilli(drop.Millis))
		}
	}
	var kept []run
	for _, r := range l.runs {
		events := r.trim(first, drops)
		// The margin allows for the clocks of other machines.
		if age := time.Since(r.latest); events > 0 && age >= 0 && age < l.state.MaxAge-l.state.MaxAge/20 {
			early.events, early.age = early.events+events, age
			l.noteLossLocked(r.latest)
		}
		switch n := len(kept) - 1; {
		case r.bytes == 0:
		case n >= 0 && !l.isFullLocked(kept[n].bytes+r.bytes, r.latest.Sub(kept[n].began)):
			kept[n].join(r)
		default:
			kept = append(kept, r)
		}
	}
	l.runs = kept
	if early.events > 0 && time.Since(l.warnedAt) >= time.Hour {
		l.warnedAt = time.Now()
		early.fleet, early.percent = largest, percent
	}
	return early
}

// trim takes out what is dropped, and returns about how many events that is.
func (r *run) trim(first uint64, drops *Drops) (events int64) {
	var bytes int64
	for name, held := range r.fleets {
		if r.last <= drops.Through(first, name) {
			bytes += held
			delete(r.fleets, name)
		}
	}
	events = int64(float64(r.events) * float64(bytes) / float64(max(r.bytes, 1)))
	if r.last < first {
		events, bytes = r.events, r.bytes
	}
	r.events, r.bytes = r.events-events, r.bytes-bytes
	return events
}

// join adds what is left of the next run.
func (r *run) join(next run) {
	r.last, r.latest = next.last, next.latest
	r.events, r.bytes = r.events+next.events, r.bytes+next.bytes
	for name, bytes := range next.fleets {
		r.fleets[name] += bytes
	}
}
