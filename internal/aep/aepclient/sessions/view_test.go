package sessions

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/client/render"
)

const (
	snapshot    = `{"type":"snapshot","now":"2026-01-01T00:10:00Z"}`
	snapshotEnd = `{"type":"snapshot.end"}`
)

// ourClock is years away from the relay's.
var ourClock = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func rowOf(name, state string, minute int, more string) string {
	return fmt.Sprintf(`{"type":"row","session":%q,"agent":"coder","state":%q,"since":"2026-01-01T00:%02d:00Z","heard":true%s}`, name, state, minute, more)
}

func asks(prompt string) string {
	return `,"open_questions":1,"questions":[{"type":"attention.requested","id":"q","data":{"prompt":"` + prompt + `"}}]`
}

// apply returns the lines that frames cause.
func apply(t *testing.T, v *View, frames ...string) (lines []string) {
	t.Helper()
	for _, text := range frames {
		f, ok, _ := ParseFrame([]byte(text))
		if !ok {
			continue
		}
		changes, err := v.Apply(f, ourClock)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range changes {
			if line := c.Line(); line != "" {
				lines = append(lines, line)
			}
		}
	}
	return lines
}

func TestLinesReportEachChangeOnce(t *testing.T) {
	var v View
	f := func(want string, frames ...string) {
		t.Helper()
		if got := strings.Join(apply(t, &v, frames...), "|"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f("", snapshot, rowOf("a", "idle", 0, ""), rowOf("b", "waiting", 0, asks(`May\nI?`)))
	f(`waiting b: May\nI?|idle    a`, snapshotEnd)
	f("", rowOf("a", "idle", 0, `,"usage":{"cost":1}`), `{"type":"row.removed","session":"a","fleet":"blue"}`, `{"type":"other","session":7}`)
	f("active  a in shop (blue): Bash", rowOf("a", "active", 0, `,"fleet":"blue","project":"shop","tool":"Bash"`))
	f("removed a in shop (blue)", `{"type":"row.removed","session":"a","fleet":"blue"}`)
	f("paused  c|removed b", snapshot, rowOf("a", "idle", 0, ""), rowOf("c", "active", 0, `,"paused":true`), snapshotEnd)
}

func fleetView(t *testing.T) *View {
	var v View
	apply(t, &v, snapshot,
		rowOf("done", "ended", 0, `,"usage":{"cost":2,"currency":"EUR"}`),
		rowOf("0b6f2a1e-7c1d-4f0e-9a55-3d2c8e41b7aa", "active", 9,
			`,"project":"shop","host":"laptop","person":"ann","tool":"Bash","label":"Fix the cart","usage":{"input_tokens":12000,"cost":0.5,"currency":"USD"}`),
		rowOf("gone", "waiting", 1, `,"heard":false,"open_questions":1`),
		rowOf("later", "waiting", 8, asks(`\u001b[2J\u202e`)+`,"open_questions":2,"project":"日本語のプロジェクト"`),
		rowOf("longest", "waiting", 5, asks("Permission requested: Bash: git push --force origin main && rm -rf build")+`,"project":"shop"`),
		snapshotEnd)
	return &v
}

func TestScreenAt80Columns(t *testing.T) {
	want := `5 sessions: 3 waiting, 1 active, 1 ended; 2.00 EUR; $0.50; 12k tokens
STATE    FOR  SESSION           PROJECT      DOING
waiting  5m   longest           shop         Bash: git push --force origin main…
waiting  2m   later             日本語のプ…  (1 of 2) \x1b[2J\u202e
waiting  9m   gone              -            (not heard from) a question
active   1m   0b6f2a1e-7c1d…aa  shop         Bash [Fix the cart]
ended    10m  done              -`
	if got := strings.Join(fleetView(t).Screen(render.Options{Width: 80}, 23, ourClock), "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestScreenFitsAnyTerminal(t *testing.T) {
	v := fleetView(t)
	for width := 1; width <= 200; width++ {
		for height := 1; height <= 8; height++ {
			checkScreen(t, v, width, height)
		}
	}
	f := func(width, height int, wants ...string) {
		t.Helper()
		text := strings.Join(v.Screen(render.Options{Width: width}, height, ourClock), "\n")
		if slices.ContainsFunc(wants, func(want string) bool { return !strings.Contains(text, want) }) {
			t.Errorf("%d by %d: want %q in\n%s", width, height, wants, text)
		}
	}
	f(80, 5, "longest", "later", "and 3 more: 1 waiting, 1 active, 1 ended")
	f(180, 7, "3d2c8e41b7aa", "laptop", "ann", "coder", "rm -rf build", "done")
}

func checkScreen(t *testing.T, v *View, width, height int) {
	t.Helper()
	lines := v.Screen(render.Options{Width: width}, height, ourClock)
	if len(lines) > height || slices.ContainsFunc(lines, func(line string) bool { return render.Columns(line) > width || render.Escape(line) != line }) {
		t.Fatalf("%d by %d: %q", width, height, lines)
	}
}

func TestScreenMarksOldRowsUntilASnapshotIsWhole(t *testing.T) {
	if lines := new(View).Screen(render.Options{}, 24, ourClock); lines != nil {
		t.Errorf("before the first snapshot: %q", lines)
	}
	v := fleetView(t)
	v.Outage("connection lost")
	apply(t, v, snapshot)
	lines := v.Screen(render.Options{Width: 80, Color: true}, 24, ourClock)
	if !strings.Contains(lines[0], "OUT OF DATE: connection lost") || !strings.HasPrefix(lines[2], "\x1b[2mwaiting") {
		t.Errorf("during an outage: %q", lines)
	}
	apply(t, v, snapshotEnd)
	if lines := v.Screen(render.Options{}, 24, ourClock); len(lines) != 1 || !strings.HasPrefix(lines[0], "No sessions") {
		t.Errorf("after an empty snapshot: %q", lines)
	}
}

func FuzzFrames(f *testing.F) {
	f.Add(rowOf("a", "waiting", 0, asks("x")+`,"usage":{"cost":1e300,"currency":"\u001b"}`)+"\n"+snapshot, uint8(80))
	f.Fuzz(func(t *testing.T, frames string, width uint8) {
		var v View
		for _, line := range apply(t, &v, append([]string{snapshot, snapshotEnd}, strings.Split(frames, "\n")...)...) {
			if render.Escape(line) != line {
				t.Fatalf("unsafe: %q", line)
			}
		}
		checkScreen(t, &v, int(width)+1, 5)
	})
}

// Covers R1640.
func TestIncompleteSessionShowsItsCostAsALowerBound(t *testing.T) {
	var v View
	apply(t, &v, snapshot, rowOf("a", "idle", 0, `,"incomplete":true,"usage":{"cost":13,"currency":"USD"}`),
		rowOf("b", "idle", 0, `,"usage":{"cost":1,"currency":"USD"}`), snapshotEnd)
	want := `2 sessions: 2 idle; at least $14.00
STATE  FOR  SESSION  COST     AGENT  DOING
idle   10m  a        ≥$13.00  coder  (may lack events)
idle   10m  b        $1.00    coder`
	if got := strings.Join(v.Screen(render.Options{Width: 80}, 23, ourClock), "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	list := List{Sessions: []Session{*v.Rows()[0], *v.Rows()[1]}}
	if text := string(list.AppendTable(nil, render.Options{}, ourClock)); strings.Count(text, "at least") != 1 || !strings.Contains(text, "at least $13.00") {
		t.Errorf("the table is\n%s", text)
	}
}

// Covers R1643.
func TestStaleQuestionsAreSetApart(t *testing.T) {
	const two = `,"open_questions":2,"stale_questions":1,"stale":["old"],"superseded":["old"],"questions":[` +
		`{"type":"attention.requested","id":"old","data":{"prompt":"Old?"}},{"type":"attention.requested","id":"new","data":{"prompt":"New?"}}]`
	var v View
	apply(t, &v, snapshot, rowOf("dead", "waiting", 0, asks("Anybody?")+`,"heard":false,"stale_questions":1,"stale":["q"]`),
		rowOf("gone", "active", 0, `,"heard":false`), rowOf("both", "waiting", 5, two), rowOf("works", "active", 0, ""), snapshotEnd)
	want := `4 sessions: 1 waiting, 1 active, 1 stale, 1 silent
STATE    FOR  SESSION  AGENT  DOING
waiting  5m   both     coder  (1 of 2) New?
active   10m  works    coder
stale    10m  dead     coder  (not heard from) Anybody?
silent   10m  gone     coder  (not heard from)`
	if got := strings.Join(v.Screen(render.Options{Width: 80}, 23, ourClock), "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	var list List
	for _, s := range v.Rows() {
		list.Sessions = append(list.Sessions, *s)
	}
	text := string(list.AppendTable(nil, render.Options{Width: 200}, ourClock))
	for part, n := range map[string]int{"1+1 stale": 1, " 1 stale": 1, "(not heard from)": 2, "nobody waits for it": 2, "started again": 1} {
		if strings.Count(text, part) != n || strings.Index(text, "Old?") < strings.Index(text, "New?") {
			t.Errorf("want %q %d times, and the stale question last, in\n%s", part, n, text)
		}
	}
}
