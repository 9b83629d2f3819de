package summary

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

// want checks that a session's row and its element of a list have a text, or lack it.
func (r tableRig) want(name string, cl Claim, text string, has bool) {
	r.t.Helper()
	row, _ := r.Row(name)
	row.SetClaim(cl)
	for _, got := range [][]byte{row.AppendFrame(nil, aep.NoCeiling), r.Listed(name, nil, new(aep.Filter), aep.NoCeiling, cl)} {
		if strings.Contains(string(got), text) != has {
			r.t.Errorf("want %s: %t, in %s", text, has, got)
		}
	}
}

// Covers R1640.
func TestRowsAndListsSayThatASummaryIsIncomplete(t *testing.T) {
	r := newTableRig(t)
	r.write(eventText(0, "session.started", ""))
	r.want("s", Claim{}, `"incomplete"`, false)
	r.byName["s"].suspect = true
	r.want("s", Claim{}, `"incomplete":true`, true)
}

// Covers R1640.
func TestWatchersLearnOfALoss(t *testing.T) {
	r := newTableRig(t)
	r.write(eventText(0, "session.started", ""))
	r.set.NoteChanges(true)
	r.set.NoteLoss(Place{Batch: 2}, 1)
	if _, all := r.TakeChanges(true); !all {
		t.Error("no row counts as changed")
	}
	r.want("s", Claim{}, `"incomplete":true`, true)
}
