package sessions

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/client/render"
)

func TestTableKeepsEssentialsAtAnyWidth(t *testing.T) {
	const name = "0b6f2a1e-7c1d-4f0e-9a55-3d2c8e41b7aa"
	list := List{Sessions: []Session{{
		Name: name, Agent: "a\x1b[2J", State: "waiting", OpenQuestions: 3, Origin: render.Origin{Project: "shop", Host: "laptop", Person: "ann"},
		LastEvent: []byte(`{"type":"x.acme.job.note","time":"2026-01-01T00:00:00Z","data":{"k":"gist"}}`),
		Questions: []json.RawMessage{[]byte(`{"type":"attention.requested","id":"q1","data":{"prompt":"May I?"}}`), []byte("null")},
	}, {Name: "large", LastEvent: []byte("null")}}}
	for _, width := range []int{0, 40, 80, 160} {
		text := string(list.AppendTable(nil, render.Options{Width: width}, time.Date(2026, 1, 1, 0, 5, 0, 0, time.UTC)))
		for _, want := range []string{name, "waiting", "5m", "x.acme.job.note", "gist", "May I?", "id=q1", "2 more", "shop", "laptop", "ann", "large"} {
			if strings.Count(text, want) != 1 {
				t.Errorf("width %d: want %q once in\n%s", width, want, text)
			}
		}
		for line := range strings.SplitSeq(text, "\n") {
			if width > 0 && render.Columns(line) > width || strings.Contains(line, "\x1b") {
				t.Errorf("width %d: %q", width, line)
			}
		}
	}
}

func TestTableShowsFormFields(t *testing.T) {
	form := `{"type":"attention.requested","id":"q","data":{"fields":[7,
		{"id":"1","type":"select","label":"Where?","multi":true,"choices":[null,{"id":"2","label":"EU"}]},
		{"id":"n","type":"number","label":"How many?","required":true}]}}`
	list := List{Sessions: []Session{{OpenQuestions: 1, Questions: []json.RawMessage{[]byte(form)}}}}
	want := "\n    field 1 (select, multi): Where?\n      2: EU\n    field n (number, required): How many?\n    id=q\n"
	if text := string(list.AppendTable(nil, render.Options{}, time.Now())); !strings.HasSuffix(text, want) {
		t.Errorf("got\n%s\nwant it to end with%s", text, want)
	}
}

func TestTableNeverCutsAQuestion(t *testing.T) {
	command := strings.Repeat("ls; ", 2000) + "reboot"
	question := `{"type":"attention.requested","id":"q","data":{"prompt":"` + command + `"}}`
	list := List{Sessions: []Session{{OpenQuestions: 1, Questions: []json.RawMessage{[]byte(question)}}}}
	if text := string(list.AppendTable(nil, render.Options{Width: 80}, time.Now())); !strings.Contains(strings.ReplaceAll(text, "\n    >", ""), command) {
		t.Errorf("the end of the command is hidden:\n%s", text)
	}
}

// Covers R2135.
func TestSessionWithoutAPromptIsIdle(t *testing.T) {
	const started = `"started":"2026-01-01T00:00:00Z",`
	for members, want := range map[string]string{
		started + `"agent":"codex"`:                                 "idle",
		`"agent":"codex"`:                                           "active",
		started + `"agent":"crawler"`:                               "active",
		started + `"agent":"codex","run":"r"`:                       "active",
		started + `"agent":"codex","tool":"Bash"`:                   "active",
		started + `"agent":"codex","last_run":{"outcome":"failed"}`: "active",
		started + `"agent":"codex","paused":true`:                   "paused",
	} {
		var s Session
		if err := json.Unmarshal([]byte(`{"state":"active",`+members+`}`), &s); err != nil || s.ShownState() != want {
			t.Errorf("%s: %s, want %s (%v)", members, s.ShownState(), want, err)
		}
	}
}

// Covers R2136.
func TestTitleAndFailureLeaveTheColumnsAlone(t *testing.T) {
	plain := Session{Name: "s", Agent: "codex", State: "idle", LastEvent: []byte(`{"type":"agent.idle"}`)}
	s := plain
	s.Title, s.LastRun = "Fix\n\x1b[2J", LastRun{Outcome: "failed", Reason: "rate_limit"}
	const remarks = `(last run failed: rate_limit) "Fix\n\x1b[2J"`
	table := func(s Session, width int) string {
		return string(List{Sessions: []Session{s}}.AppendTable(nil, render.Options{Width: width}, time.Now()))
	}
	f := func(got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
	f(table(s, 0), strings.TrimSuffix(table(plain, 0), "\n")+" "+remarks+"\n")
	f(table(s, 80), table(plain, 80)+"  "+remarks+"\n")
	f(Change{New: &s}.Line(), "idle    s: "+remarks)
	s.Title, s.LastRun.Reason = "", "unknown"
	f(s.remarks(), "(last run failed)")
	s.State = "active"
	f(s.remarks(), "")
}

// Covers R2446.
func TestPipeKeepsTheStateAndEndsWithTheFinerWord(t *testing.T) {
	f := func(members, wantRow, wantChange string) {
		t.Helper()
		var s Session
		text := `{"session":"s","agent":"codex","last_event":{"type":"x.y"},` + members + `}`
		if err := json.Unmarshal([]byte(text), &s); err != nil {
			t.Fatal(err)
		}
		table := string(List{Sessions: []Session{s}}.AppendTable(nil, render.Options{}, time.Now()))
		row := strings.Split(table, "\n")[1]
		if got := strings.Join(strings.Fields(row), " "); got != wantRow {
			t.Errorf("%s: the row is %q, want %q", members, got, wantRow)
		}
		if got := (Change{New: &s}).Line(); got != wantChange {
			t.Errorf("%s: the change is %q, want %q", members, got, wantChange)
		}
	}
	f(`"state":"active"`, "s codex active 0 - x.y", "active  s")
	f(`"state":"active","heard":false,"title":"Fix"`,
		`s codex active 0 - x.y "Fix" (silent)`, `active  s: (not heard from) "Fix" (silent)`)
	f(`"state":"active","started":"2026-01-01T00:00:00Z"`, "s codex active 0 - x.y (idle)", "active  s (idle)")
	f(`"state":"active","paused":true`, "s codex paused 0 - x.y", "paused  s")
	f(`"state":"idle","paused":true,"heard":false`, "s codex paused 0 - x.y (silent)", "paused  s: (not heard from) (silent)")
	f(`"agent":"chat","state":"idle","heard":false,"last_run":{"outcome":"finished"}`, "s chat idle 0 - x.y", "idle    s")
	f(`"state":"ended","paused":true,"heard":false`, "s codex ended 0 - x.y", "ended   s")
	f(`"state":"waiting","paused":true,"open_questions":2,"stale_questions":1`, "s codex waiting 2 - x.y", "waiting s: a question")
	f(`"state":"waiting","heard":false,"open_questions":2,"stale_questions":2`,
		"s codex waiting 2 - x.y (not heard from) (stale)", "waiting s: (not heard from) a question (stale)")
}
