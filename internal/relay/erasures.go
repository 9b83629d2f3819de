package relay

import (
	"cmp"
	"maps"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/limit"
)

// erasureInterval is how often the relay works on unfinished erasures.
const erasureInterval = time.Second

// erasures is what the surfaces have yet to remove from their files. Any goroutine.
type erasures struct {
	mu      sync.Mutex          // nothing is locked under it
	pending map[string]*erasure // each fleet's latest; guarded by mu
}

// erasure has a step for each surface. Steps can be repeated, also at the same time.
type erasure struct {
	at    time.Time
	steps []func() error
}

// eraseFleet implements surface.Host.EraseFleet.
func (r *Relay) eraseFleet(fleet string, at time.Time) {
	e := &erasure{at: at}
	for _, s := range r.surfaces {
		if s.EraseFleet != nil {
			e.steps = append(e.steps, s.EraseFleet(fleet, at))
		}
	}
	e.steps = append(e.steps, r.monitor.EraseFleet(fleet)) // last, since its tables read the surfaces' files
	r.erasures.add(fleet, e)
}

func (r *Relay) watchErasures() {
	lines := limit.Log{Count: 1, Interval: time.Minute}
	r.host.Every(erasureInterval, func() {
		err := r.erasures.finish()
		if err == nil || r.draining.Load() {
			return
		}
		if _, ok := lines.Allow(time.Now()); ok {
			r.log.Warn("cannot remove an erased fleet from a file; trying again", "error", err)
		}
	})
}

func (q *erasures) add(fleet string, e *erasure) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.pending == nil {
		q.pending = map[string]*erasure{}
	}
	if other := q.pending[fleet]; other == nil || e.at.After(other.at) {
		q.pending[fleet] = e
	}
}

// finish implements surface.Host.FinishErasures. It returns the first error.
func (q *erasures) finish() (first error) {
	q.mu.Lock()
	pending := maps.Clone(q.pending)
	q.mu.Unlock()
	for fleet, e := range pending {
		var err error
		for _, step := range e.steps {
			err = cmp.Or(err, step())
		}
		first = cmp.Or(first, err)
		q.mu.Lock()
		if err == nil && q.pending[fleet] == e {
			delete(q.pending, fleet)
		}
		q.mu.Unlock()
	}
	return first
}
