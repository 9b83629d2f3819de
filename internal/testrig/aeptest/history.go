package aeptest

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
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

// WithSharedCommits runs a test on a node with a history and a default delay of 250 ms.
func WithSharedCommits(t *testing.T, test func(*testing.T, *Rig)) {
	t.Helper()
	WithHistory(t, func(t *testing.T, r *Rig, _ *historytest.Memory) {
		r.Config.Delay = 250 * time.Millisecond
		r.Surface.ShareCommits()
		test(t, r)
	})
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
