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

func (n *commitNotes) Committed(history.CommitReport) {
	n.add(" ")
	n.committed <- struct{}{}
}

// Covers R802.
func TestACommitHasBatchesOfOneFleetAndIsBounded(t *testing.T) {
	// An eighth of the live window holds twelve events. A "!" wakes the loops before the commit's end.
	for fleets, want := range map[string]string{
		"ab":              "a1b1 ",
		"aaaaa":           "a3!a2 ",
		"ababcdcdcdaef":   "e1!b2!a3!c3!d3 f1 ",
		"abbbba":          "a2!b3b1 ",
		"abcdefghijklmno": "a1!b1!c1!d1!e1!f1!g1!h1!i1!j1!k1l1 m1!n1o1 ",
	} {
		j := history.New(history.Config{Log: open(t, testConfig(t)), LiveEvents: 1 << 16, LiveBytes: 8 * 640 << 10})
		sink := &commitNotes{committed: make(chan struct{}, len(fleets))}
		text := make([]byte, 50<<10)
		for _, fleet := range fleets {
			wantErr(t, j.Enqueue(history.Origin{}, []history.Record{{Fleet: string(fleet), Text: text}}, func(error) {}), nil)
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
