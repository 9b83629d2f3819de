package history_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
)

// slowSaves is a file on which every batch makes a save due, and a save takes a minute.
// A recovery gets its next batch only once a save has begun.
type slowSaves struct {
	fileShape
	begun chan struct{}
}

func (l slowSaves) State(ctx context.Context) (history.State, error) {
	state, err := l.Log.State(ctx)
	state.MaxBytes = 8
	return state, err
}

func (l slowSaves) Save(ctx context.Context, p history.Part) error {
	select {
	case <-l.begun:
	default:
		close(l.begun)
	}
	time.Sleep(time.Minute)
	return l.fileShape.Save(ctx, p)
}

func (l slowSaves) FollowPast(ctx context.Context, from uint64, deliver func(uint64, [][]byte) error, _ func(history.Hole) error) error {
	return l.Follow(ctx, from, func(number uint64, parts [][]byte) error {
		err := deliver(number, parts)
		<-l.begun
		return err
	})
}

// Covers R1604.
func TestAStartWaitsOnlyForANewCheckpointsFirstSave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := historytest.NewMemory()
		run := func(file history.Log, batches ...string) (startTime time.Duration) {
			n := &node{Journal: history.New(history.Config{Log: file, BudgetBytes: 1 << 20}), t: t}
			began := time.Now()
			if err := n.Start(t.Context(), n); err != nil {
				t.Fatal(err)
			}
			startTime = time.Since(began)
			for _, words := range batches {
				n.submit(words).is(nil)
			}
			if err := n.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			return startTime
		}
		file := fileShape{log, new(checkpoint)}
		run(file, "a")
		run(fileShape{log, new(checkpoint)}, "b", "c") // as after a kill, the first checkpoint lacks these
		if took := run(slowSaves{file, make(chan struct{})}); took != 0 {
			t.Errorf("a start from a checkpoint waited %v", took)
		}
		if took := run(slowSaves{fileShape{log, new(checkpoint)}, make(chan struct{})}); took < time.Minute {
			t.Errorf("a start without a checkpoint took %v, so it cannot have saved one", took)
		}
	})
}
