package summary_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/listing"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// The limits of summaries, as the rules state them.
const (
	ruleMaxFactBytes, ruleMaxKeptCallBytes, ruleMaxCountedRuns = 1024, 2 << 10, 16
	ruleEndedRowFor, ruleSilentRowFor, ruleMaxEndedRows        = time.Hour, 24 * time.Hour, 1000
	ruleMaxSeenRanges, ruleReportsFor, ruleMinSummaryBytes     = 32, 10 * time.Minute, 8 << 20
)

// wantRow checks the row of session s, and that the list says the same.
func wantRow(r aeptest.RowRig, parts ...string) {
	r.T.Helper()
	frame := r.RowText(r.Fleet, "s", aep.NoCeiling)
	if !json.Valid([]byte(frame)) {
		r.T.Errorf("not JSON: %s", frame)
	}
	aeptest.WantParts(r.T, frame, parts...)
	var list struct{ Sessions []map[string]json.RawMessage }
	var members map[string]json.RawMessage
	_, _ = json.Unmarshal([]byte(r.Get("/sessions")), &list), json.Unmarshal([]byte(frame), &members)
	for _, listed := range list.Sessions {
		for name, value := range members {
			if string(listed["session"]) == `"s"` && name != "type" && string(listed[name]) != string(value) {
				r.T.Errorf("the list has %s %s, and the row %s", name, listed[name], value)
			}
		}
	}
}

func wantChanges(r aeptest.RowRig, tick bool, want ...string) {
	r.T.Helper()
	names, all := r.Fleet.Summaries.TakeChanges(tick)
	if slices.Sort(names); all || !slices.Equal(names, want) {
		r.T.Errorf("changed: %q (all: %t), want %q", names, all, want)
	}
}

func toolEvent(seq int, typ, run, name string) string {
	return aeptest.Typed(seq, typ, fmt.Sprintf(`,"run":%q,"data":{"tool":{"name":%q}}`, run, name))
}

// Covers R1100, R1103, R1109.
func TestRowHasItsMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := aeptest.NewRowRig(t)
		r.Write(aeptest.Typed(1, "progress.status", ""))
		const plain = `{"type":"row","session":"s","agent":"a","state":"active","since":"2000-01-01T00:00:00Z","heard":true}`
		wantRow(r, plain)
		time.Sleep(time.Minute)
		r.Write(aeptest.Typed(0, "session.started", `,"sluiceproject":"shop","data":{"label":"Fix \"it\"","parent":{"session":"s0"}}`))
		wantRow(r, `"since":"2000-01-01T00:00:00Z"`, `"project":"shop","label":"Fix \"it\"","parent":"s0"`)
		question := aeptest.Typed(3, "attention.requested", `,"sluiceproject":"till"`)
		r.Write(question, aeptest.Typed(2, "session.started", `,"sluiceproject":"late","data":{"label":"late"}`))
		wantRow(r, `"state":"waiting","since":"2000-01-01T00:01:00Z"`, `"project":"till"`, "!late", `"open_questions":1,"questions":[`+question+`]}`)
		r.Write(aeptest.Typed(4, "session.started", `,"data":{"label":"`+strings.Repeat("é", ruleMaxFactBytes)+`","parent":{"session":"s"}}`))
		wantRow(r, `"label":"`+strings.Repeat("é", ruleMaxFactBytes/2)+`..."`, `"parent":"s0"`)
		aeptest.WantParts(t, r.Get(`/sessions?filter={"type":"session.started"}`), `"parent":"s0"`, `!"since"`, `!"heard"`)
	})
}

// Covers R847.
func TestRowNamesTheRunWithTheLatestEvent(t *testing.T) {
	r := aeptest.NewRowRig(t)
	for seq, c := range [][3]string{
		{"run.started", "a", "a"}, {"run.started", "b", "b"}, {"progress.status", "a", "a"}, {"progress.status", "c", "a"}, {"run.failed", "a", "b"},
	} {
		r.Write(aeptest.Typed(seq, c[0], `,"run":"`+c[1]+`"`))
		wantRow(r, `"run":"`+c[2]+`"`)
	}
}

// Covers R1104.
func TestRowNamesTheCurrentTool(t *testing.T) {
	r := aeptest.NewRowRig(t)
	f := func(event, tool string) {
		t.Helper()
		if r.Write(event); tool == "" {
			wantRow(r, `!"tool"`)
		} else {
			wantRow(r, `"tool":"`+tool+`"`)
		}
	}
	f(toolEvent(0, "tool.requested", "r", "Task"), "Task")
	f(toolEvent(1, "tool.requested", "r", "Bash"), "Bash")
	f(toolEvent(2, "tool.requested", "r", "Bash"), "Bash")
	f(toolEvent(3, "tool.completed", "r", "Bash"), "Bash")
	f(toolEvent(3, "tool.completed", "r", "Bash"), "Bash")
	f(toolEvent(4, "tool.failed", "r", "Bash"), "Task")
	f(toolEvent(2, "tool.requested", "r", "Bash"), "Task")
	f(toolEvent(5, "tool.requested", "other", "Read"), "Read")
	f(aeptest.Typed(6, "run.cancelled", `,"run":"other"`), "Task")
	f(toolEvent(7, "tool.denied", "r", "Task"), "")
	f(strings.Replace(toolEvent(8, "tool.requested", "r", "Write"), `"tool":`, `"args":"`+strings.Repeat("x", ruleMaxKeptCallBytes)+`","tool":`, 1), "Write")
	f(toolEvent(9, "tool.denied", "r", "Bash"), "Write")
	f(toolEvent(10, "tool.completed", "r", "Write"), "")
	f(toolEvent(11, "tool.requested", "r", "Read"), "Read")
	f(aeptest.Typed(100, "session.ended", ""), "")
}

// Covers R1106.
func TestUsageCountsOnceInAnyOrder(t *testing.T) {
	events := []string{
		aeptest.UsageEvent(0, "run.started", `,"run":"a"`, 10, "0.1"),
		aeptest.UsageEvent(1, "tool.completed", `,"run":"a"`, 20, "0.2"),
		aeptest.UsageEvent(2, "run.finished", `,"run":"a"`, 100, "0.25"), // the run has 100 and 2 tokens, and costs 0.3
		aeptest.UsageEvent(3, "tool.completed", `,"run":"b"`, 1000, "1"),
		aeptest.Typed(4, "run.failed", `,"run":"b"`),
		aeptest.UsageEvent(5, aep.TypeUsage, "", 10_000, "1e-3"),
		aeptest.UsageEvent(6, "progress.status", "", 7, "7"),
		aeptest.UsageEvent(7, "tool.completed", "", -7, `"seven"`),
	}
	for seed := range uint64(20) {
		r, arrivals := aeptest.NewRowRig(t), slices.Concat(events, events)
		rand.New(rand.NewPCG(seed, 0)).Shuffle(len(arrivals), func(i, j int) { arrivals[i], arrivals[j] = arrivals[j], arrivals[i] })
		r.Write(arrivals...)
		wantRow(r, `"usage":{"input_tokens":11100,"output_tokens":5,"cost":1.301,"currency":"USD"}`)
	}
}

// Covers R58, R1106.
func TestUsageChangesNoStateAndIsBounded(t *testing.T) {
	r := aeptest.NewRowRig(t)
	for seq := range 2 * ruleMaxCountedRuns {
		r.Write(aeptest.UsageEvent(seq, "run.finished", fmt.Sprintf(`,"run":"r%d"`, seq), 0, "0"))
	}
	wantRow(r, `"state":"idle"`, `"usage":{"output_tokens":32}`)
	r.Write(aeptest.Typed(40, "session.ended", ""), aeptest.UsageEvent(41, aep.TypeUsage, "", 5, "2"),
		strings.Replace(aeptest.UsageEvent(42, aep.TypeUsage, "", 5, "300"), "USD", "JPY", 1))
	wantRow(r, `"state":"ended"`, `"usage":{"input_tokens":10,"output_tokens":34,"cost":2,"currency":"USD"}`)
	r.Write(aeptest.UsageEvent(43, aep.TypeUsage, "", 1<<63-1, "1e300"), aeptest.UsageEvent(44, aep.TypeUsage, "", 1<<63-1, "1e300"))
	wantRow(r, `"input_tokens":9007199254740991,`, `"cost":9007199.25474099`)
}

// Covers R1100, R1102, R1106.
func TestRowsSurviveARestart(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		events := []string{
			aeptest.Typed(0, "session.started", `,"data":{"label":"L"}`), aeptest.UsageEvent(1, "tool.completed", `,"run":"r"`, 5, "1"),
			aeptest.UsageEvent(2, "run.finished", `,"run":"r"`, 8, "2"),
		}
		r.StartPost("blue", events...)
		r.StartPost("blue", events...)
		before := r.RowText(r.Hub.StoredFleet("blue"), "s", aep.NoCeiling)
		aeptest.WantParts(t, before, `"heard":true`, `"label":"L"`, `"usage":{"input_tokens":8,"output_tokens":1,"cost":2,`)
		time.Sleep(time.Hour)
		next := aeptest.NewHistoryRig(t, history.Config{Log: log})
		next.Settle()
		aeptest.WantParts(t, next.RowText(next.Hub.StoredFleet("blue"), "s", aep.NoCeiling),
			strings.Replace(before, `"heard":true`, `"heard":false`, 1))
	})
}

// Covers R1107.
func TestRowHidesWhatTheCeilingHides(t *testing.T) {
	for _, own := range []aep.Level{aep.LevelRedacted, aep.LevelFull} {
		r, capture := aeptest.NewRowRig(t), `,"capture":"`+own.String()+`"`
		r.Write(aeptest.Typed(0, "session.started", capture+`,"sluiceproject":"shop","data":{"label":"LABEL","parent":{"session":"PARENT"}}`),
			toolEvent(1, "tool.requested", "r", "TOOL"), aeptest.UsageEvent(2, aep.TypeUsage, "", 4242, "1"),
			aeptest.Typed(3, "attention.requested", capture+`,"data":{"kind":"input","prompt":"PROMPT"}`))
		for level := aep.LevelNone; level <= aep.LevelFull; level++ {
			parts := []string{`"project":"shop"`, "LABEL", "PROMPT", "PARENT", "TOOL", "4242"}
			for i := range parts {
				if i > 0 && level == aep.LevelNone || (i == 1 || i == 2) && level < own {
					parts[i] = "!" + parts[i]
				}
			}
			aeptest.WantParts(t, r.RowText(r.Fleet, "s", aep.CeilingAt(level)), parts...)
			aeptest.WantParts(t, r.Get("/sessions?capture="+level.String()), parts...)
			aeptest.WantParts(t, r.Get("/sessions?since=1d&capture="+level.String()), parts...)
		}
	}
}

// Covers R1102, R1105.
func TestHeardFollowsEventsHeartbeatsAndClaims(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := aeptest.NewRowRig(t)
		heartbeat := func(source string) string {
			return `{"aep":"0.1","id":"h","type":"agent.heartbeat","time":"t","source":"` + source + `","agent":"a"}`
		}
		after := func(d time.Duration, heard bool, changed ...string) {
			t.Helper()
			time.Sleep(d)
			wantChanges(r, true, changed...)
			wantRow(r, fmt.Sprintf(`"heard":%t`, heard))
		}
		r.Write(aeptest.Typed(0, "session.started", ""))
		r.Watches.NoteChanges(true)
		after(89*time.Second, true)
		r.Write(heartbeat("stranger"))
		after(time.Second, false, "s")
		r.Write(heartbeat("x"))
		after(80*time.Second, true, "s")
		r.Write(aeptest.OfSession("sibling", aeptest.Typed(0, "session.started", "")))
		after(80*time.Second, true, "sibling")
		after(10*time.Second, false, "s", "sibling")

		agent := r.Upgrade()
		agent.Say(aeptest.HelloAccepting("s", `"control.cancel","nonsense","x.acme.control.say"`))
		after(0, true, "s")
		wantRow(r, `"connected":true`, `"commands":["control.cancel","x.acme.control.say"]`, `!"ends_sessions"`)
		agent.Reset()
		r.Run()
		after(0, false, "s")
		wantRow(r, `!"connected"`, `!"commands"`)

		r.Upgrade().Say(strings.Replace(aeptest.HelloAccepting("s", `"control.cancel"`), `"sessions"`, `"ends_sessions":false,"sessions"`, 1))
		after(0, true, "s")
		wantRow(r, `"commands":["control.cancel"]`, `"ends_sessions":false`)
	})
}

// Covers R1101.
func TestRowsLeaveWithAgeAndNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := aeptest.NewRowRig(t)
		wantRows := func(want ...string) {
			t.Helper()
			names := readRows(r.Watches, r.Fleet)
			if !slices.Equal(names, want) {
				t.Errorf("the rows are %q, want %q", names, want)
			}
		}
		r.Write(aeptest.SentBy("a", "waits", "attention.requested"), aeptest.SentBy("a", "open", "session.started"), aeptest.SentBy("a", "over", "session.ended"))
		time.Sleep(ruleEndedRowFor - time.Second)
		wantRows("waits", "open", "over")
		r.Watches.NoteChanges(true)
		time.Sleep(time.Second)
		wantChanges(r, true, "over")
		wantRows("waits", "open")
		time.Sleep(ruleSilentRowFor)
		wantChanges(r, true, "open")
		wantRows("waits") // its question has no data, so it is never stale
		for i := range ruleMaxEndedRows + 1 {
			r.Write(aeptest.SentBy("a", fmt.Sprint(i), "session.ended"))
		}
		if rows := readRows(r.Watches, r.Fleet); len(rows) != 1+ruleMaxEndedRows || rows[ruleMaxEndedRows] != "1" { // after "waits"
			t.Errorf("%d rows", len(rows))
		}
	})
}

// Covers R1101.
func TestFailedSessionKeepsItsRowOvernight(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		wantRows := func(r *aeptest.Rig, want ...string) {
			t.Helper()
			names := readRows(r.Watches, r.Hub.StoredFleet("blue"))
			if !slices.Equal(names, want) {
				t.Errorf("the rows are %q, want %q", names, want)
			}
		}
		for _, outcome := range []string{"failed", "finished"} {
			end := aeptest.Typed(0, "run."+outcome, `,"run":"r"`)
			r.StartPost("blue", aeptest.OfSession(outcome, end), aeptest.OfSession(outcome, aeptest.Typed(1, "session.ended", "")))
		}
		wantRows(r, "failed", "finished")
		time.Sleep(ruleEndedRowFor)
		wantRows(r, "failed")
		time.Sleep(ruleSilentRowFor - ruleEndedRowFor - time.Minute)
		restarted := aeptest.NewHistoryRig(t, history.Config{Log: log})
		restarted.Settle()
		wantRows(restarted, "failed")
		time.Sleep(time.Minute)
		wantRows(restarted)
	})
}

func TestChangesAreNotedOnlyWhileWatched(t *testing.T) {
	r := aeptest.NewRowRig(t)
	r.Write(aeptest.Typed(0, "attention.requested", ""))
	wantChanges(r, true)
	r.Watches.NoteChanges(true)
	r.Write(aeptest.SentBy("a", "routine", "session.started"))
	if wantChanges(r, false); len(r.Hub.Summaries.UrgentChanges()) != 0 {
		t.Error("a routine event is urgent")
	}
	r.Write(aeptest.Typed(1, "attention.resolved", `,"subject":"e0"`))
	if wantChanges(r, false, "s"); len(r.Hub.Summaries.UrgentChanges()) != 1 {
		t.Error("the end of a question is not urgent")
	}
	r.Hub.DropSession(r.Fleet, "s", summary.Place{})
	wantChanges(r, true, "routine", "s")
}

// Covers R3355.
func TestManyQuestionsMayShareAPosition(t *testing.T) {
	r := aeptest.NewRowRig(t)
	write := func(id, typ, members string) {
		r.Write(strings.Replace(aeptest.Typed(1, typ, members), `"e1"`, `"`+id+`"`, 1))
	}
	for i := range 40 {
		id := fmt.Sprint("q", i)
		write(id, "attention.requested", "")
		wantRow(r, `"open_questions":1`)
		write("end-"+id, "attention.resolved", `,"subject":"`+id+`"`)
		wantRow(r, `"state":"active"`)
	}
}

// readRows reads a fleet's rows as a watch does, and returns their sessions.
func readRows(watches *listing.Watches, f *hub.Fleet) (sessions []string) {
	for _, name := range f.Summaries.RowNames() {
		if row, ok := watches.RowOf(f, name); ok {
			sessions = append(sessions, row.Session)
		}
	}
	return sessions
}
