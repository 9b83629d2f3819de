package history_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
)

// narrowLog is a cluster's log with a limit on parts, which it knows only after a refusal.
type narrowLog struct {
	remoteLog
	limit, known int
	appends      int
}

func (l *narrowLog) PartBytes() int { return l.known }

func (l *narrowLog) AppendEach(ctx context.Context, batches []history.NewBatch) (uint64, error) {
	l.appends++
	for _, b := range batches {
		for _, part := range b.Parts {
			if len(part.Data) > l.limit {
				l.known = l.limit
				return 0, history.ErrLongPart
			}
		}
	}
	return l.remoteLog.AppendEach(ctx, batches)
}

func startNarrow(t *testing.T, limit int) (*diskNode, *narrowLog) {
	log := &narrowLog{remoteLog: remoteLog{Memory: historytest.NewMemory()}, limit: limit}
	n := &diskNode{node: &node{Journal: history.New(history.Config{Log: log, LiveEvents: 1 << 16, LiveBytes: 8 << 20}), t: t}}
	if err := n.Start(t.Context(), n); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close(t.Context()) })
	synctest.Wait()
	return n, log
}

// noise returns 2,600 bytes that do not compress.
func noise() (text string) {
	for range 100 {
		text += rand.Text()
	}
	return text
}

// Covers R812.
func TestACommitIsPackedAnewForALowerLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := startNarrow(t, 500)
		large := n.enqueue(event{"f", "a", "a", "large." + noise(), 0})
		n.Flush()
		large.is(nil)
		n.saw("[ ] large")
	})
}

// Each piece of an event repeats its session's name, so this one can never fit.
//
// Covers R862.
func TestAnEventThatCanNeverBeStoredFailsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count, culprit = 256, 100
		n, log := startNarrow(t, 1000)
		var outcomes []outcome
		var stored []string
		for i := range count {
			e := event{"f", "a", "a", fmt.Sprint(i), 0}
			if i == culprit {
				e.session = noise()
			} else {
				stored = append(stored, e.name)
			}
			outcomes = append(outcomes, n.enqueue(e))
		}
		n.Flush()
		for i, o := range outcomes {
			if i == culprit {
				o.is(history.ErrRejected)
			} else {
				o.is(nil)
			}
		}
		n.saw("[ ] " + strings.Join(stored, " "))
		if log.appends > 20 {
			t.Errorf("%d appends to find one of %d submissions", log.appends, count)
		}
	})
}
