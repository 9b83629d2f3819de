package fleetload

import (
	"context"
	"slices"
	"sync"
	"time"

	relayclient "github.com/sluice-relay/sluice/internal/client"
)

// Sample describes the operations of a series. Times run from when an
// operation was due; one that never ends counts with the time that it was awaited.
type Sample struct {
	Count  int           `json:"count"`
	Failed int           `json:"failed"` // refused, or never ended
	P50    time.Duration `json:"p50_ns"`
	P99    time.Duration `json:"p99_ns"`
}

// series is a number of operations at an even rate. Any goroutine may use it.
type series struct {
	// Immutable after construction.
	interval time.Duration
	ended    chan struct{} // closed when all have ended

	// Guarded by mu.
	mu     sync.Mutex
	ends   []time.Time // zero until then
	open   int
	failed int
}

func newSeries(rate int, length time.Duration) *series {
	interval := time.Second / time.Duration(rate)
	count := int(length / interval)
	return &series{interval: interval, ended: make(chan struct{}), ends: make([]time.Time, count), open: count}
}

// play calls begin for each operation when it is due.
func (s *series) play(ctx context.Context, start time.Time, begin func(i int)) {
	for i := 0; i < len(s.ends) && ctx.Err() == nil; i++ {
		pause(ctx, time.Until(s.due(start, i)))
		begin(i)
	}
}

func (s *series) due(start time.Time, i int) time.Time {
	return start.Add(time.Duration(i) * s.interval)
}

// end records the first end of an operation.
func (s *series) end(i int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i < 0 || i >= len(s.ends) || !s.ends[i].IsZero() {
		return
	}
	s.ends[i] = time.Now()
	s.open--
	if err != nil {
		s.failed++
	}
	if s.open == 0 {
		close(s.ended)
	}
}

// sample waits until all operations have ended, or ctx has.
func (s *series) sample(ctx context.Context, start time.Time) Sample {
	select {
	case <-s.ended:
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	times := make([]time.Duration, len(s.ends))
	for i, end := range s.ends {
		if end.IsZero() {
			end = time.Now()
		}
		times[i] = end.Sub(s.due(start, i))
	}
	slices.Sort(times)
	n := len(times)
	return Sample{Count: n, Failed: s.failed + s.open, P50: times[n/2], P99: times[(n*99+99)/100-1]}
}

// pause waits for d, or until ctx ends.
func pause(ctx context.Context, d time.Duration) { _ = relayclient.Pause(ctx, d) }
