package erasing

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/released"
)

// withRecords opens the node's history, also beside a relay, and returns its boot id.
func (n *node) withRecords(use func(history.Records)) (boot string) {
	n.t.Helper()
	log, err := historystore.Open(historystore.Config{Path: filepath.Join(n.dir, historystore.FileName)})
	fixture.NoError(n.t, err)
	defer log.Close()
	use(log.Records())
	state, err := log.State(n.t.Context())
	fixture.NoError(n.t, err)
	return state.Boot
}

// Covers R5001, R5003 and R5005.
func TestAnOldReleaseKeepsRestoresAndErasesRecords(t *testing.T) {
	t.Parallel()
	old := released.Program(t, released.Previous)
	n := newNode(t, withHistory).start(old)
	fill := func(records history.Records) {
		for fleet, mark := range map[string]string{"acme": formerMark, "stays": otherMark} {
			for i := range 20 {
				_, err := records.Swap(t.Context(), historytest.NewRecord(fleet, fmt.Sprintf("a.%x", i), strings.Repeat(mark, 1+i*40)))
				fixture.NoError(t, err)
			}
		}
	}
	want := func(charges string) func(history.Records) {
		return func(records history.Records) {
			if got, err := records.Charges(t.Context()); err != nil || fmt.Sprint(got) != charges {
				t.Fatalf("the charges are %v, want %s; error: %v", got, charges, err)
			}
		}
	}
	firstBoot := n.withRecords(fill) // under the running relay
	n.publish("acme", formerMark)
	fixture.NoError(t, n.Stop())

	backup := filepath.Join(t.TempDir(), "backup.db")
	for _, verb := range []string{"backup", "restore"} {
		if out, err := process.Command(old, []string{"history", verb, backup}, "SLUICE_DATA="+n.dir).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", verb, err, out)
		}
	}
	if n.withRecords(want("map[acme:2000 stays:2000]")) == firstBoot {
		t.Fatal("nothing tells the restored records from the others")
	}

	for range 2 { // the first erasure of a file writes other rows than a later one
		n.start(old).publish("acme", formerMark)
		n.erase()
		poll.Until(t, "the erased fleet has left the files", func() bool { return len(n.filesWith(formerMark)) == 0 })
		fixture.NoError(t, n.Stop())
		n.withRecords(want("map[stays:2000]"))
		n.withRecords(func(records history.Records) {
			_, err := records.Swap(t.Context(), historytest.NewRecord("acme", "a.0", formerMark))
			fixture.NoError(t, err)
		})
	}
}
