package aepserver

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
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/auth"
)

// The limits of summaries, as the rules state them.
const (
	ruleMaxFactBytes, ruleMaxKeptCallBytes, ruleMaxCountedRuns = 1024, 2 << 10, 16
	ruleEndedRowFor, ruleSilentRowFor, ruleMaxEndedRows        = time.Hour, 24 * time.Hour, 1000
	ruleMaxSeenRanges, ruleReportsFor, ruleMinSummaryBytes     = 32, 10 * time.Minute, 8 << 20
)

const ruleMaxListedQuestions = 10 // R60

// rowRig writes to the default fleet and reads its rows.
type rowRig struct {
	queryRig
	f *hub.Fleet
}

func newRowRig(t *testing.T) rowRig {
	t.Helper()
	r := newQueryRig(t)
	return rowRig{r, r.Hub.StoredFleet(auth.DefaultFleet)}
}

func (r rowRig) write(events ...string) {
	for _, text := range events {
		r.Store.Ingest(r.f, r.f.Key.Entry(parsed(r.t, text)))
	}
}

// frameOf returns a session's row as text, or "" if it has none.
func (r *rig) frameOf(f *hub.Fleet, session string, ceiling aep.Ceiling) string {
	row, ok := r.Watches.RowOf(f, session)
	if !ok {
		return ""
	}
	return string(row.AppendFrame(nil, ceiling))
}

// wantParts checks that text has each part, except those that begin with "!".
func wantParts(t testing.TB, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if absent, negated := strings.CutPrefix(part, "!"); strings.Contains(text, absent) == negated {
			t.Errorf("want %s in %.1000s", part, text)
		}
	}
}

// want checks the row of session s, and that the list says the same.
func (r rowRig) want(parts ...string) {
	r.t.Helper()
	frame := r.frameOf(r.f, "s", aep.NoCeiling)
	if !json.Valid([]byte(frame)) {
		r.t.Errorf("not JSON: %s", frame)
	}
	wantParts(r.t, frame, parts...)
	var list struct{ Sessions []map[string]json.RawMessage }
	var members map[string]json.RawMessage
	_, _ = json.Unmarshal([]byte(r.get("/sessions")), &list), json.Unmarshal([]byte(frame), &members)
	for _, listed := range list.Sessions {
		for name, value := range members {
			if string(listed["session"]) == `"s"` && name != "type" && string(listed[name]) != string(value) {
				r.t.Errorf("the list has %s %s, and the row %s", name, listed[name], value)
			}
		}
	}
}

func (r rowRig) wantChanges(tick bool, want ...string) {
	r.t.Helper()
	names, all := r.f.Summaries.TakeChanges(tick)
	if slices.Sort(names); all || !slices.Equal(names, want) {
		r.t.Errorf("changed: %q (all: %t), want %q", names, all, want)
	}
}

func ofSession(name, text string) string {
	return strings.Replace(text, `"session":"s"`, fmt.Sprintf(`"session":%q`, name), 1)
}

func toolEvent(seq int, typ, run, name string) string {
	return typed(seq, typ, fmt.Sprintf(`,"run":%q,"data":{"tool":{"name":%q}}`, run, name))
}

func usageEvent(seq int, typ, members string, tokens int, cost string) string {
	return typed(seq, typ, fmt.Sprintf(`%s,"data":{"gen_ai.usage.input_tokens":%d,"gen_ai.usage.output_tokens":1,`+
		`"cost":{"total":%s,"currency":"USD"}}`, members, tokens, cost))
}

// Covers R1100, R1103, R1109.
func TestRowHasItsMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRowRig(t)
		r.write(typed(1, "progress.status", ""))
		const plain = `{"type":"row","session":"s","agent":"a","state":"active","since":"2000-01-01T00:00:00Z","heard":true}`
		r.want(plain)
		time.Sleep(time.Minute)
		r.write(typed(0, "session.started", `,"sluiceproject":"shop","data":{"label":"Fix \"it\"","parent":{"session":"s0"}}`))
		r.want(`"since":"2000-01-01T00:00:00Z"`, `"project":"shop","label":"Fix \"it\"","parent":"s0"`)
		question := typed(3, "attention.requested", `,"sluiceproject":"till"`)
		r.write(question, typed(2, "session.started", `,"sluiceproject":"late","data":{"label":"late"}`))
		r.want(`"state":"waiting","since":"2000-01-01T00:01:00Z"`, `"project":"till"`, "!late", `"open_questions":1,"questions":[`+question+`]}`)
		r.write(typed(4, "session.started", `,"data":{"label":"`+strings.Repeat("é", ruleMaxFactBytes)+`","parent":{"session":"s"}}`))
		r.want(`"label":"`+strings.Repeat("é", ruleMaxFactBytes/2)+`..."`, `"parent":"s0"`)
		wantParts(t, r.get(`/sessions?filter={"type":"session.started"}`), `"parent":"s0"`, `!"since"`, `!"heard"`)
	})
}

// Covers R847.
func TestRowNamesTheRunWithTheLatestEvent(t *testing.T) {
	r := newRowRig(t)
	for seq, c := range [][3]string{
		{"run.started", "a", "a"}, {"run.started", "b", "b"}, {"progress.status", "a", "a"}, {"progress.status", "c", "a"}, {"run.failed", "a", "b"},
	} {
		r.write(typed(seq, c[0], `,"run":"`+c[1]+`"`))
		r.want(`"run":"` + c[2] + `"`)
	}
}

// Covers R1104.
func TestRowNamesTheCurrentTool(t *testing.T) {
	r := newRowRig(t)
	f := func(event, tool string) {
		t.Helper()
		if r.write(event); tool == "" {
			r.want(`!"tool"`)
		} else {
			r.want(`"tool":"` + tool + `"`)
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
	f(typed(6, "run.cancelled", `,"run":"other"`), "Task")
	f(toolEvent(7, "tool.denied", "r", "Task"), "")
	f(strings.Replace(toolEvent(8, "tool.requested", "r", "Write"), `"tool":`, `"args":"`+strings.Repeat("x", ruleMaxKeptCallBytes)+`","tool":`, 1), "Write")
	f(toolEvent(9, "tool.denied", "r", "Bash"), "Write")
	f(toolEvent(10, "tool.completed", "r", "Write"), "")
	f(toolEvent(11, "tool.requested", "r", "Read"), "Read")
	f(typed(100, "session.ended", ""), "")
}

// Covers R1106.
func TestUsageCountsOnceInAnyOrder(t *testing.T) {
	events := []string{
		usageEvent(0, "run.started", `,"run":"a"`, 10, "0.1"),
		usageEvent(1, "tool.completed", `,"run":"a"`, 20, "0.2"),
		usageEvent(2, "run.finished", `,"run":"a"`, 100, "0.25"), // the run has 100 and 2 tokens, and costs 0.3
		usageEvent(3, "tool.completed", `,"run":"b"`, 1000, "1"),
		typed(4, "run.failed", `,"run":"b"`),
		usageEvent(5, aep.TypeUsage, "", 10_000, "1e-3"),
		usageEvent(6, "progress.status", "", 7, "7"),
		usageEvent(7, "tool.completed", "", -7, `"7"`),
	}
	for seed := range uint64(20) {
		r, arrivals := newRowRig(t), slices.Concat(events, events)
		rand.New(rand.NewPCG(seed, 0)).Shuffle(len(arrivals), func(i, j int) { arrivals[i], arrivals[j] = arrivals[j], arrivals[i] })
		r.write(arrivals...)
		r.want(`"usage":{"input_tokens":11100,"output_tokens":5,"cost":1.301,"currency":"USD"}`)
	}
}

// Covers R58, R1106.
func TestUsageChangesNoStateAndIsBounded(t *testing.T) {
	r := newRowRig(t)
	for seq := range 2 * ruleMaxCountedRuns {
		r.write(usageEvent(seq, "run.finished", fmt.Sprintf(`,"run":"r%d"`, seq), 0, "0"))
	}
	r.want(`"state":"idle"`, `"usage":{"output_tokens":32}`)
	r.write(typed(40, "session.ended", ""), usageEvent(41, aep.TypeUsage, "", 5, "2"),
		strings.Replace(usageEvent(42, aep.TypeUsage, "", 5, "300"), "USD", "JPY", 1))
	r.want(`"state":"ended"`, `"usage":{"input_tokens":10,"output_tokens":34,"cost":2,"currency":"USD"}`)
	r.write(usageEvent(43, aep.TypeUsage, "", 1<<63-1, "1e300"), usageEvent(44, aep.TypeUsage, "", 1<<63-1, "1e300"))
	r.want(`"input_tokens":9007199254740991,`, `"cost":9007199.25474099`)
}

// Covers R1100, R1102, R1106.
func TestRowsSurviveARestart(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		events := []string{
			typed(0, "session.started", `,"data":{"label":"L"}`), usageEvent(1, "tool.completed", `,"run":"r"`, 5, "1"),
			usageEvent(2, "run.finished", `,"run":"r"`, 8, "2"),
		}
		r.startPost("blue", events...)
		r.startPost("blue", events...)
		before := r.frameOf(r.Hub.StoredFleet("blue"), "s", aep.NoCeiling)
		wantParts(t, before, `"heard":true`, `"label":"L"`, `"usage":{"input_tokens":8,"output_tokens":1,"cost":2,`)
		time.Sleep(time.Hour)
		next := newHistoryRig(t, history.Config{Log: log})
		next.settle()
		wantParts(t, next.frameOf(next.Hub.StoredFleet("blue"), "s", aep.NoCeiling),
			strings.Replace(before, `"heard":true`, `"heard":false`, 1))
	})
}

// Covers R1107.
func TestRowHidesWhatTheCeilingHides(t *testing.T) {
	for _, own := range []aep.Level{aep.LevelRedacted, aep.LevelFull} {
		r, capture := newRowRig(t), `,"capture":"`+own.String()+`"`
		r.write(typed(0, "session.started", capture+`,"sluiceproject":"shop","data":{"label":"LABEL","parent":{"session":"PARENT"}}`),
			toolEvent(1, "tool.requested", "r", "TOOL"), usageEvent(2, aep.TypeUsage, "", 4242, "1"),
			typed(3, "attention.requested", capture+`,"data":{"kind":"input","prompt":"PROMPT"}`))
		for level := aep.LevelNone; level <= aep.LevelFull; level++ {
			parts := []string{`"project":"shop"`, "LABEL", "PROMPT", "PARENT", "TOOL", "4242"}
			for i := range parts {
				if i > 0 && level == aep.LevelNone || (i == 1 || i == 2) && level < own {
					parts[i] = "!" + parts[i]
				}
			}
			wantParts(t, r.frameOf(r.f, "s", aep.CeilingAt(level)), parts...)
			wantParts(t, r.get("/sessions?capture="+level.String()), parts...)
			wantParts(t, r.get("/sessions?since=1d&capture="+level.String()), parts...)
		}
	}
}

// Covers R1102, R1105.
func TestHeardFollowsEventsHeartbeatsAndClaims(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRowRig(t)
		heartbeat := func(source string) string {
			return `{"aep":"0.1","id":"h","type":"agent.heartbeat","time":"t","source":"` + source + `","agent":"a"}`
		}
		after := func(d time.Duration, heard bool, changed ...string) {
			t.Helper()
			time.Sleep(d)
			r.wantChanges(true, changed...)
			r.want(fmt.Sprintf(`"heard":%t`, heard))
		}
		r.write(typed(0, "session.started", ""))
		r.Watches.NoteChanges(true)
		after(89*time.Second, true)
		r.write(heartbeat("stranger"))
		after(time.Second, false, "s")
		r.write(heartbeat("x"))
		after(80*time.Second, true, "s")
		r.write(ofSession("sibling", typed(0, "session.started", "")))
		after(80*time.Second, true, "sibling")
		after(10*time.Second, false, "s", "sibling")

		agent := r.upgrade()
		agent.say(helloAccepting("s", `"control.cancel","nonsense","x.acme.control.say"`))
		after(0, true, "s")
		r.want(`"connected":true`, `"commands":["control.cancel","x.acme.control.say"]`)
		agent.Reset()
		r.run()
		after(0, false, "s")
		r.want(`!"connected"`, `!"commands"`)
	})
}

func helloAccepting(session, accepts string) string {
	return fmt.Sprintf(`{"type":"hello","versions":["0.1"],"role":"emitter","identity":{"agent":"a"},`+
		`"capabilities":{"control":{"accepts":[%s]},"experimental":{"sessions":[%q]}}}`, accepts, session)
}

// Covers R1101.
func TestRowsLeaveWithAgeAndNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRowRig(t)
		wantRows := func(want ...string) {
			t.Helper()
			var names []string
			for _, row := range r.Watches.RowsOf(r.f) {
				names = append(names, row.Session)
			}
			if !slices.Equal(names, want) {
				t.Errorf("the rows are %q, want %q", names, want)
			}
		}
		r.write(sentBy("a", "waits", "attention.requested"), sentBy("a", "open", "session.started"), sentBy("a", "over", "session.ended"))
		time.Sleep(ruleEndedRowFor - time.Second)
		wantRows("waits", "open", "over")
		r.Watches.NoteChanges(true)
		time.Sleep(time.Second)
		r.wantChanges(true, "over")
		wantRows("waits", "open")
		time.Sleep(ruleSilentRowFor)
		r.wantChanges(true, "open")
		wantRows("waits") // its question has no data, so it is never stale
		for i := range ruleMaxEndedRows + 1 {
			r.write(sentBy("a", fmt.Sprint(i), "session.ended"))
		}
		if rows := r.Watches.RowsOf(r.f); len(rows) != 1+ruleMaxEndedRows || rows[ruleMaxEndedRows].Session != "1" { // after "waits"
			t.Errorf("%d rows", len(rows))
		}
	})
}

// Covers R1101.
func TestFailedSessionKeepsItsRowOvernight(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		wantRows := func(r *rig, want ...string) {
			t.Helper()
			var names []string
			for _, row := range r.Watches.RowsOf(r.Hub.StoredFleet("blue")) {
				names = append(names, row.Session)
			}
			if !slices.Equal(names, want) {
				t.Errorf("the rows are %q, want %q", names, want)
			}
		}
		for _, outcome := range []string{"failed", "finished"} {
			end := typed(0, "run."+outcome, `,"run":"r"`)
			r.startPost("blue", ofSession(outcome, end), ofSession(outcome, typed(1, "session.ended", "")))
		}
		wantRows(r, "failed", "finished")
		time.Sleep(ruleEndedRowFor)
		wantRows(r, "failed")
		time.Sleep(ruleSilentRowFor - ruleEndedRowFor - time.Minute)
		restarted := newHistoryRig(t, history.Config{Log: log})
		restarted.settle()
		wantRows(restarted, "failed")
		time.Sleep(time.Minute)
		wantRows(restarted)
	})
}

func TestChangesAreNotedOnlyWhileWatched(t *testing.T) {
	r := newRowRig(t)
	r.write(typed(0, "attention.requested", ""))
	r.wantChanges(true)
	r.Watches.NoteChanges(true)
	r.write(sentBy("a", "routine", "session.started"))
	if r.wantChanges(false); len(r.Hub.Summaries.UrgentChanges()) != 0 {
		t.Error("a routine event is urgent")
	}
	r.write(typed(1, "attention.resolved", `,"subject":"e0"`))
	if r.wantChanges(false, "s"); len(r.Hub.Summaries.UrgentChanges()) != 1 {
		t.Error("the end of a question is not urgent")
	}
	r.Hub.DropSession(r.f, "s", summary.Place{})
	r.wantChanges(true, "routine", "s")
}

func parsed(t testing.TB, text string) *aep.Event {
	t.Helper()
	ev, err := entry.ParseRecord(new(aep.Scanner), &history.Record{Text: []byte(text)})
	if err != nil {
		t.Fatal(err)
	}
	return ev
}
