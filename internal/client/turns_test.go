package client

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const trip = 100 * time.Millisecond

// limited is a relay that serves a number of requests at once, in simulated time.
type limited struct {
	mu sync.Mutex
	// Guarded by mu.
	limit, open, most, requests int

	reportsAdmission bool // immutable
}

func (l *limited) serve(d time.Duration, admitted func()) error {
	l.mu.Lock()
	l.requests++
	refuses := l.open >= l.limit
	if !refuses {
		l.open++
		l.most = max(l.most, l.open)
	}
	l.mu.Unlock()
	if refuses {
		time.Sleep(trip)
		return &Busy{Status: http.StatusServiceUnavailable}
	}
	time.Sleep(trip)
	if l.reportsAdmission {
		admitted()
	}
	time.Sleep(d - trip)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open--
	return nil
}

func (l *limited) setLimit(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.limit = n
}

// run has each worker make some requests of a duration, and returns how many have failed.
func (l *limited) run(ctx context.Context, workers, each int, d time.Duration) (failed int) {
	ctx = WithTurns(ctx)
	relay := &Relay{HTTP: &http.Client{Transport: &http.Transport{}}}
	errs := make(chan error, workers*each)
	var group sync.WaitGroup
	for range workers {
		group.Go(func() {
			for range each {
				if err := relay.InLongTurn(ctx, func(admitted func()) error { return l.serve(d, admitted) }); err != nil {
					errs <- err
				}
			}
		})
	}
	group.Wait()
	return len(errs)
}

// Covers R4460.
func TestStepsFallBackToTheLimit(t *testing.T) {
	for _, limit := range []int{1, 2, 6} {
		for _, d := range []time.Duration{trip, 10 * time.Minute} {
			synctest.Test(t, func(t *testing.T) {
				l := &limited{limit: limit}
				if failed := l.run(t.Context(), 8, 5, d); failed > 0 {
					t.Errorf("limit %d, steps of %v: %d have failed", limit, d, failed)
				}
				if d == trip && l.requests > 60 {
					t.Errorf("limit %d: %d requests for 40 steps", limit, l.requests)
				}
			})
		}
	}
}

// Covers R4460.
func TestStepsDoNotWaitWithoutARefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		if failed := (&limited{limit: 8}).run(t.Context(), 8, 5, trip); failed > 0 || time.Since(began) != 5*trip {
			t.Errorf("%d have failed, after %v", failed, time.Since(began))
		}
	})
}

// Steps that are started together need not overlap, because one may end before the other's goroutine runs.
// Covers R4460 and R4461.
func TestStepAfterAnotherIsRepeatedOnce(t *testing.T) {
	for counted, wantFailed := range map[time.Duration]int{CloseLag: 0, time.Hour: 1} {
		synctest.Test(t, func(t *testing.T) {
			l, ctx := &limited{limit: 1}, WithTurns(t.Context())
			if l.run(ctx, 1, 1, trip) > 0 {
				t.Fatal("the first step has failed")
			}
			l.setLimit(0) // its connection still counts
			defer time.AfterFunc(counted, func() { l.setLimit(1) }).Stop()
			if failed := l.run(ctx, 1, 1, trip); failed != wantFailed || l.requests != 3 {
				t.Errorf("a connection counts for %v: %d have failed, after %d requests", counted, failed, l.requests)
			}
		})
	}
}

// Covers R4461.
func TestBusyRelayFailsPromptly(t *testing.T) {
	for steps, requests := range map[int]int{1: 1, 3: 6} {
		synctest.Test(t, func(t *testing.T) {
			l, began := new(limited), time.Now()
			failed := l.run(t.Context(), steps, 1, trip)
			if failed != steps || l.requests != requests || time.Since(began) > CloseLag+4*trip {
				t.Errorf("%d of %d have failed, after %d requests and %v", failed, steps, l.requests, time.Since(began))
			}
		})
	}
}

// A refusal that had another cause must not leave the steps in single file. Covers R4460.
func TestStepsOverlapAgainAfterAPassingRefusal(t *testing.T) {
	for _, d := range []time.Duration{trip, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			l := &limited{limit: 1}
			time.AfterFunc(trip/2, func() { l.setLimit(8) })
			if failed := l.run(t.Context(), 8, 100, d); failed > 0 || l.most != 8 {
				t.Errorf("steps of %v: %d have failed, and at most %d ran at once", d, failed, l.most)
			}
		})
	}
}

// Covers R4437.
func TestLongStepsWaitOnlyAtALimit(t *testing.T) {
	const steps = 60
	for _, limit := range []int{1, 6, steps} {
		synctest.Test(t, func(t *testing.T) {
			l, began := &limited{reportsAdmission: true}, time.Now()
			time.AfterFunc(trip/2, func() { l.setLimit(limit) })
			failed := l.run(t.Context(), steps, 1, time.Minute)
			rounds := time.Duration(steps / limit)
			if took := time.Since(began); failed > 0 || took > rounds*(time.Minute+10*time.Second) {
				t.Errorf("limit %d: %d have failed, after %v", limit, failed, took)
			}
		})
	}
}

func TestCancelledStepLeavesTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, ctx := &limited{limit: 1}, WithTurns(t.Context())
		holder := Start(ctx, func(ctx context.Context) (int, error) { return l.run(ctx, 1, 1, time.Minute), nil })
		defer holder.Stop()
		synctest.Wait()
		brief, cancel := context.WithTimeout(ctx, 5*trip)
		defer cancel()
		relay := &Relay{HTTP: &http.Client{Transport: &http.Transport{}}}
		if err := relay.InTurn(brief, func() error { return l.serve(trip, nil) }); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("error %v", err)
		}
		if l.run(ctx, 2, 1, trip) > 0 {
			t.Error("later steps fail")
		}
	})
}
