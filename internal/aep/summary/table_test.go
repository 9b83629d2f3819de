package summary

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

func eventText(seq int, typ, members string) string {
	return fmt.Sprintf(`{"aep":"0.1","id":"e%d","type":%q,"time":"t","source":"x","agent":"a","session":"s","seq":%[1]d%[3]s}`, seq, typ, members)
}

func inSession(name, text string) string {
	return strings.Replace(text, `"session":"s"`, fmt.Sprintf(`"session":%q`, name), 1)
}

func scanned(t testing.TB, text string) *aep.Event {
	t.Helper()
	var scanner aep.Scanner
	if err := scanner.Scan([]byte(text)); err != nil {
		t.Fatal(err)
	}
	ev, err := scanner.Event()
	if err != nil {
		t.Fatal(err)
	}
	return ev
}

// tableRig is a table of a relay without a history.
type tableRig struct {
	*Table
	t testing.TB
}

func newTableRig(t testing.TB) tableRig {
	return tableRig{NewSet().NewTable("", func(int64) {}), t}
}

func (r tableRig) write(text string) {
	r.Add(Write{Event: scanned(r.t, text), Pos: 1, Millis: time.Now().UnixMilli()})
}

// Covers R1104, R1106.
func TestCallsAndCountedRunsAreBounded(t *testing.T) {
	r := newTableRig(t)
	for seq := range 2 * maxCountedRuns {
		r.write(eventText(seq, "run.finished", fmt.Sprintf(`,"run":"r%d","data":{"gen_ai.usage.output_tokens":1}`, seq)))
	}
	for seq := range 2 * maxOpenTools {
		r.write(eventText(100+seq, "tool.requested", `,"run":"r","data":{"tool":{"name":"Read"}}`))
	}
	if m := r.byName["s"]; len(m.work.tools) != maxOpenTools || len(m.ledger.runs) != maxCountedRuns {
		t.Errorf("%d open calls and %d runs", len(m.work.tools), len(m.ledger.runs))
	}
}

// Covers R1102.
func TestOnlyTheSourcesOfSessionsAreRemembered(t *testing.T) {
	r := newTableRig(t)
	r.write(eventText(0, "session.started", ""))
	r.write(inSession("sibling", eventText(0, "session.started", "")))
	r.Hear(scanned(t, `{"aep":"0.1","id":"h","type":"agent.heartbeat","time":"t","source":"stranger","agent":"a"}`), 1)
	if n := len(r.emitters); n != 1 {
		t.Errorf("%d sources are remembered", n)
	}
}

func TestChangesAreBounded(t *testing.T) {
	r := newTableRig(t)
	r.set.NoteChanges(true)
	for i := range maxChanges + 1 {
		r.noteLocked(&summary{name: fmt.Sprint(i)}, false)
	}
	if names, all := r.TakeChanges(true); !all || len(names) != maxChanges {
		t.Errorf("%d changes, all: %t", len(names), all)
	}
}

// Covers R845.
func TestSummariesGiveBackWhatTheyTook(t *testing.T) {
	r := newTableRig(t)
	for _, name := range []string{"s", "t"} {
		for i, text := range []string{
			eventText(0, "session.started", `,"sluiceperson":"ann","data":{"label":"L"}`),
			eventText(1, "run.started", `,"run":"r"`),
			eventText(2, "tool.requested", `,"run":"r","data":{"tool":{"name":"Bash"}}`),
			eventText(3, aep.TypeUsage, `,"run":"r","data":{"gen_ai.usage.input_tokens":1,"cost":{"total":1,"currency":"USD"}}`),
		} {
			before := r.set.Bytes()
			r.write(inSession(name, strings.Replace(text, `"x"`, fmt.Sprintf(`"aep://h/%d"`, i/2), 1)))
			if name == "s" && r.set.Bytes() <= before { // t shares its sources
				t.Errorf("nothing is counted for %s", text)
			}
		}
	}
	r.Delete("s", Place{})
	r.Delete("t", Place{})
	if r.set.Bytes() != 0 || len(r.emitters) != 0 {
		t.Errorf("%d bytes and %d sources are left", r.set.Bytes(), len(r.emitters))
	}
}

// A fleet is retired only once its table is spent.
//
// Covers R4506.
func TestEitherKindOfSaveSpendsAnEmptiedTable(t *testing.T) {
	for _, isWhole := range []bool{false, true} {
		r := newTableRig(t)
		r.set.Begin(InCheckpoints, 1)
		r.write(eventText(0, "session.started", ""))
		r.Delete("s", Place{})
		if r.IsSpent(1) {
			t.Error("it is spent before its erasure is saved")
		}
		for _, name := range r.Unsaved(isWhole) {
			it := r.Item(name)
			it.Name = name
			r.Saved(it)
		}
		if !r.IsSpent(1) {
			t.Errorf("it is not spent after a save; whole: %t", isWhole)
		}
	}
}
