package history_test

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// Covers R3160.
func TestWaitingJobsOfAFleetHaveABound(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		const running, bound = 1, 262_144
		waiting := slow.Size(70_000, bound)
		n := startWith(t, history.Config{Log: log, Readers: running})
		var done sync.WaitGroup
		defer done.Wait()
		release := make(chan struct{})
		defer close(release)
		run := func(context.Context) {
			<-release
			done.Done()
		}
		for i := range running + waiting {
			if err := n.Schedule("large", run); err != nil {
				t.Fatalf("job %d: %v", i, err)
			}
			done.Add(1)
		}
		if err := n.Schedule("large", func(context.Context) {}); errors.Is(err, history.ErrFull) != (waiting == bound) {
			t.Errorf("one more job got %v", err)
		}
		if err := n.Schedule("small", func(context.Context) {}); err != nil {
			t.Errorf("another fleet got %v", err)
		}
	})
}
