package aep

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/cluster"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
)

type noSink struct{}

func (noSink) Reset(history.State)                             {}
func (noSink) Apply(context.Context, []history.Record)         {}
func (noSink) Dropped(history.Cursor, map[string]history.Drop) {}
func (noSink) Skipped(history.Cursor)                          {}
func (noSink) Restored()                                       {}

// Covers R862.
func TestNodeIsUnreadyWhileAppendsStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := historytest.NewMemory()
		j := history.New(history.Config{Log: log})
		r := &running{cfg: &Module{History: History{MaxBytes: 1}, Cluster: Cluster{Servers: []string{"nats"}}}}
		r.history.Store(&historyParts{journal: j})
		release := log.Hold()
		if err := errors.Join(j.Start(t.Context(), noSink{}), j.Submit(make([]history.Record, 1), func(error) {})); err != nil {
			t.Fatal(err)
		}
		defer j.Close(t.Context())
		wantAfter := func(d time.Duration, want error) {
			t.Helper()
			if time.Sleep(d); !errors.Is(r.historyReady(), want) {
				t.Errorf("readiness is %v, want %v", r.historyReady(), want)
			}
		}
		wantAfter(11*time.Second, nil)
		wantAfter(2*time.Second, errStalled)
		release()
		wantAfter(time.Second, nil)
	})
}

func TestNodeTableMarksThisNode(t *testing.T) {
	table := nodeTable([]cluster.Node{{ID: "a", Host: "h", Version: "1", Reached: 7, Self: true}})
	if got := table.Rows[0].Cells; !slices.Equal(got, []any{"a (this node)", "h", "1", "7", int64(0)}) {
		t.Errorf("cells are %v", got)
	}
}

func TestNodesPageMarksThisNodeAndEscapesNames(t *testing.T) {
	got := nodesText([]cluster.Node{{ID: "a", Self: true}, {ID: "b\x1b"}})
	if !strings.Contains(got, "\na (this node) ") || !strings.Contains(got, "\nb\uFFFD ") {
		t.Errorf("got %q", got)
	}
}
