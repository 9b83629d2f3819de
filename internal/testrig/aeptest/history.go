package aeptest

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// storeRoomRetry is how often the store looks for room in a full window.
const storeRoomRetry = 50 * time.Millisecond

// NewHistoryRig is NewRightsRig with a journal. Call it inside synctest.Test.
func NewHistoryRig(t *testing.T, cfg history.Config) *Rig {
	t.Helper()
	r := NewRightsRig(t)
	cfg.Logger = r.Config.Log
	j := history.New(cfg)
	r.Journal = j
	if err := j.Start(t.Context(), r.Surface.UseJournal(j)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = j.Close(t.Context()) })
	return r
}

// WithHistory runs a test on a node with an empty log, in simulated time.
func WithHistory(t *testing.T, test func(*testing.T, *Rig, *historytest.Memory)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		log := historytest.NewMemory()
		test(t, NewHistoryRig(t, history.Config{Log: log}), log)
	})
}

// WithEitherStore runs a test with a history and without.
func WithEitherStore(t *testing.T, test func(*testing.T, *Rig)) {
	t.Run("history", func(t *testing.T) {
		WithHistory(t, func(t *testing.T, r *Rig, _ *historytest.Memory) { test(t, r) })
	})
	t.Run("memory", func(t *testing.T) {
		WithHistory(t, func(t *testing.T, _ *Rig, _ *historytest.Memory) { test(t, NewRightsRig(t)) })
	})
}

// WithDefaultDelay runs a test on a quiet node with a history and a default delay of 250 ms.
func WithDefaultDelay(t *testing.T, test func(*testing.T, *Rig)) {
	t.Helper()
	WithHistory(t, func(t *testing.T, r *Rig, _ *historytest.Memory) {
		r.Config.Delay = 250 * time.Millisecond
		r.Surface.ShareCommits()
		test(t, r)
	})
}

// WithSharedCommits is WithDefaultDelay on a node that is busy for the first second.
func WithSharedCommits(t *testing.T, test func(*testing.T, *Rig)) {
	t.Helper()
	WithDefaultDelay(t, func(t *testing.T, r *Rig) {
		r.Rush()
		test(t, r)
	})
}

// Rush stores so many events of the fleet red that routine events share commits for a second.
func (r *Rig) Rush() {
	events := make([]string, 2*history.QuietRate)
	for i := range events {
		events[i] = relaytest.Event{ID: fmt.Sprint("rush", i), Session: "rush", Seq: uint64(i)}.JSON()
	}
	r.AnswerToPost("red", events...)
	r.Elapse(0)
	r.afterRush = r.Journal.Stats()
}

// Committed returns how many commits and events the journal has stored since the last Rush, or
// else since its start.
func (r *Rig) Committed() (commits, events int64) {
	stats := r.Journal.Stats()
	return stats.Batches - r.afterRush.Batches, stats.Records - r.afterRush.Records
}

// Restart returns a new node in place of r.
func (r *Rig) Restart(t *testing.T, log history.Log) *Rig {
	_ = r.Journal.Close(t.Context())
	return NewHistoryRig(t, history.Config{Log: log})
}

// Settle lets the journal and the loop take turns for a simulated second.
func (r *Rig) Settle() { r.Alternate(func() { r.Pass(storeRoomRetry) }) }

// SettleNow is Settle with the loop's clock stopped, so that no delay ends.
func (r *Rig) SettleNow() { r.Alternate(r.Run) }

// Alternate runs the journal for a second of the bubble's clock, and loop between its steps.
func (r *Rig) Alternate(loop func()) {
	for range 20 {
		time.Sleep(storeRoomRetry)
		synctest.Wait()
		loop()
	}
}

// Elapse lets d go by for both the journal and the loop. With 0, they do what is due.
func (r *Rig) Elapse(d time.Duration) {
	for ; ; d -= time.Millisecond {
		for range 4 {
			r.Run()
			synctest.Wait()
		}
		if d <= 0 {
			return
		}
		time.Sleep(time.Millisecond)
		r.Clock.Advance(time.Millisecond)
	}
}

// LaggingLog delivers nothing until Proceed is closed.
type LaggingLog struct {
	history.Log
	Proceed chan struct{}
}

func (l LaggingLog) Follow(ctx context.Context, from uint64, deliver func(uint64, [][]byte) error) error {
	<-l.Proceed
	return l.Log.Follow(ctx, from, deliver)
}
