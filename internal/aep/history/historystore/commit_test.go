package historystore

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// commitNotes is a sink that notes each batch's size, and each commit's end.
type commitNotes struct {
	notes
	committed chan struct{}
}

func (n *commitNotes) Apply(_ context.Context, records []history.Record) {
	n.add(fmt.Sprint(records[0].Fleet, len(records)))
	if !records[0].InCommit {
		n.add("!")
	}
}

func (n *commitNotes) Committed() {
	n.add(" ")
	n.committed <- struct{}{}
}

// Covers R802.
func TestACommitIsBoundedForEachFleetAndInAll(t *testing.T) {
	for fleets, want := range map[string]string{
		"aaaaa":           "a3 a2 ",
		"ababcdcdcdaef":   "a3b2c3d3e1 f1 ",
		"abbbba":          "a1b3 b1a1 ",
		"abcdefghijklmno": "a1b1c1d1e1f1g1h1i1j1k1l1 m1n1o1 ",
	} {
		j := history.New(history.Config{Log: open(t, testConfig(t))})
		sink := &commitNotes{committed: make(chan struct{}, len(fleets))}
		text := make([]byte, 50<<10)
		for _, fleet := range fleets {
			wantErr(t, j.Enqueue([]history.Record{{Fleet: string(fleet), Text: text}}, func(error) {}), nil)
		}
		wantErr(t, j.Start(t.Context(), sink), nil)
		for range strings.Count(want, " ") {
			<-sink.committed
		}
		wantErr(t, j.Close(t.Context()), nil)
		if sink.text != "[]"+want {
			t.Errorf("%s became %q, want %q", fleets, sink.text, want)
		}
	}
}
