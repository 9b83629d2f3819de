package sessions

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/client/render"
)

// Covers R1550 and R5084.
func TestAKeptQuestionHasAUsableName(t *testing.T) {
	const digits = "3f2b8c1e77aa4d0e9c550123456789ab0123456789abcdef"
	kept := Session{Name: "sluice-question-" + digits, State: "active", Parent: "job-7"}
	subagent := Session{Name: "helper", State: "active", Parent: "job-8"}
	list := List{Sessions: []Session{kept, subagent}}
	if found := list.Named("3f2b"); len(found) != 1 || !found[0].AnswersTo("3f2b") || kept.AnswersTo("sluice") {
		t.Errorf("the start of the digits finds %v", found)
	}
	table := string(list.AppendTable(nil, render.Options{Width: 120}, time.Now()))
	if !strings.Contains(table, kept.Name) || !strings.Contains(table, "(kept for job-7)") || strings.Contains(table, "job-8") {
		t.Errorf("the table:\n%s", table)
	}
	v := new(View)
	apply(t, v, snapshot, rowOf(kept.Name, "waiting", 0, `,"parent":"job-7"`+asks("Refund?")), snapshotEnd)
	screen := strings.Join(v.Screen(render.Options{Width: 100}, 10, time.Now()), "\n")
	if !strings.Contains(screen, " 3f2b8c1e") || !strings.Contains(screen, "Refund? (kept for job-7)") {
		t.Errorf("the screen:\n%s", screen)
	}
}
