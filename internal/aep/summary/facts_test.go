package summary_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R58, R847.
func TestListedFacts(t *testing.T) {
	r, seq := aeptest.NewQueryRig(t), 0
	fleet := r.Hub.StoredFleet(auth.DefaultFleet)
	f := func(typ, members, state, facts string) {
		t.Helper()
		text := strings.Replace(aeptest.Typed(seq, typ, members), `"x"`, `"aep://laptop/agent/a"`, 1)
		r.Store.Ingest(fleet, fleet.Key.Entry(aeptest.Parsed(t, text)))
		seq++
		r.Get("/sessions", `"state":"`+state+`"`, `],"project":"shop","host":"laptop","person":"ann",`+facts+`"connected"`)
	}
	const run, paused = `"run":"r",`, `"paused":true,`
	f("run.started", `,"run":"r","sluiceproject":"shop","sluiceperson":"ann"`, "active", run)
	f("attention.requested", `,"run":"r"`, "waiting", run)
	f("attention.requested", `,"run":"r","cause":"e1","data":{"respond_via":["oob"]}`, "waiting", run)
	f("attention.timeout", `,"run":"r","subject":"e1","cause":"e1"`, "waiting", run)
	f("attention.resolved", `,"run":"r","subject":"e2"`, "active", run)
	f("control.accepted", "", "active", run)
	f("progress.status", `,"subject":"paused"`, "active", run+paused)
	f("progress.status", `,"subject":"resumed"`, "active", run)
	f("progress.status", `,"subject":"paused"`, "active", run+paused)
	const lastRun = `"last_run":{"outcome":"cancelled","epoch":0,"seq":9},`
	f("run.cancelled", `,"run":"r"`, "idle", lastRun)
	f("progress.status", `,"subject":"paused"`, "idle", paused+lastRun)
	f("session.ended", "", "ended", lastRun)
}

// Covers R58.
func TestSessionStateFollowsEvents(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	for seq, c := range []struct {
		typ, members, state string
		open                int
	}{
		{"run.started", `,"run":"a"`, "active", 0},
		{"run.started", `,"run":"b"`, "active", 0},
		{"attention.requested", `,"run":"a"`, "waiting", 1},
		{"attention.requested", `,"run":"b"`, "waiting", 2},
		{"attention.answered", `,"subject":"e3"`, "waiting", 1},
		{"run.cancelled", `,"run":"a"`, "active", 0},
		{"run.finished", `,"run":"b"`, "idle", 0},
		{"attention.requested", "", "waiting", 1},
		{"attention.timeout", `,"subject":"e7"`, "idle", 0},
		{"attention.requested", "", "waiting", 1},
		{"session.ended", "", "ended", 0},
		{"control.accepted", "", "ended", 0},
		{"session.started", `,"epoch":1`, "active", 0},
		{"session.ended", "", "active", 0}, // late, from epoch 0
	} {
		r.Post(aeptest.Typed(seq, c.typ, c.members))
		r.Get("/sessions", fmt.Sprintf(`"state":%q,"events":%d,`, c.state, seq+1), fmt.Sprintf(`"open_questions":%d,`, c.open))
	}
}
