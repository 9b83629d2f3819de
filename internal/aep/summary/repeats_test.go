package summary

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

const (
	deploy   = `,"capture":"redacted","sluiceproject":"shop","data":{"prompt":"Deploy?","respond_via":["control"]}`
	disputed = `"conflicts":["q"]`
)

// questionText returns a question with the id q.
func questionText(seq int, members string) string {
	return strings.Replace(eventText(seq, "attention.requested", members), fmt.Sprintf(`"e%d"`, seq), `"q"`, 1)
}

// shows checks that the row of the session s, and its element of a list, have a text or lack it.
func (r tableRig) shows(text string, has bool) {
	r.t.Helper()
	row, _ := r.Row("s")
	listed, _ := r.Describe("s", nil, new(aep.Filter), aep.NoCeiling)
	for _, got := range [][]byte{row.AppendFrame(nil, aep.NoCeiling), listed} {
		if strings.Contains(string(got), text) != has {
			r.t.Errorf("want %s: %t, in %.600s", text, has, got)
		}
	}
}

// restarted returns a table that has loaded the session s from a checkpoint.
func (r tableRig) restarted() tableRig {
	it, next := r.Item("s"), newTableRig(r.t)
	it.Name = "s"
	if err := next.Load(it); err != nil {
		r.t.Fatal(err)
	}
	return next
}

// Covers R2500 and R2503.
func TestTheFirstTextStays(t *testing.T) {
	first := questionText(5, `,"epoch":1`+deploy)
	for name, change := range map[string][]string{
		"the same position":  {"Deploy?", "List?"},
		"a higher position":  {"Deploy?", "List?", `"seq":5`, `"seq":900`},
		"a lower position":   {"Deploy?", "List?", `"seq":5`, `"seq":4`},
		"before the end":     {"Deploy?", "List?", `"epoch":1`, `"epoch":0`},
		"after a restart":    {"Deploy?", "List?", `"source":"x"`, `"source":"y"`, `"epoch":1`, `"epoch":2`},
		"another project":    {"shop", "staging"},
		"another level":      {"redacted", "metadata"},
		"no data":            {`,"data":{"prompt":"Deploy?","respond_via":["control"]}`, ""},
		"too large to keep":  {"Deploy?", strings.Repeat("x", maxQuestionBytes)},
		"another way, text":  {"Deploy?", "List?", "control", "oob", `"seq":5`, `"seq":6`},
		"another way, asker": {`"agent":"`, `"agent":"other-`, "control", "oob", `"seq":5`, `"seq":6`},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTableRig(t)
			r.write(eventText(9, "session.ended", ""))
			r.write(first)
			r.write(first)
			r.shows(disputed, false)
			before, _ := r.Row("s")
			r.set.NoteChanges(true)
			r.write(strings.NewReplacer(change...).Replace(first))
			after, _ := r.Row("s")
			if urgent, _ := r.TakeChanges(false); len(urgent) != 1 || before.AsksAs(&after) {
				t.Error("watchers are not told at once")
			}
			r.write(first)
			for _, r := range []tableRig{r, r.restarted()} {
				r.shows(`"questions":[`+first+`],`+disputed, true)
				r.write(eventText(6, "attention.resolved", `,"epoch":1,"subject":"q"`))
				r.shows(`"open_questions":1`, false)
				r.Delete("s", Place{})
				if n := r.set.Bytes(); n != 0 {
					t.Errorf("%d bytes are left", n)
				}
			}
		})
	}
}

// Covers R2500 and R2503.
func TestALargeQuestionIsComparedWithoutItsText(t *testing.T) {
	long := strings.Repeat("x", maxQuestionBytes)
	first := questionText(1, `,"data":{"prompt":"`+long+`a"}`)
	for _, later := range []string{strings.Replace(first, `a"}`, `b"}`, 1), questionText(2, `,"capture":"none"`)} {
		r := newTableRig(t)
		r.write(first)
		r = r.restarted()
		r.write(first)
		r.shows(disputed, false)
		r.write(later)
		r.shows(disputed, true)
	}

	old := newTableRig(t)
	old.write(first)
	old.byName["s"].work.questions[0].name = "" // as 1.1.0 stores it
	old.write(first)
	old.shows(disputed, false)
	old.write(strings.Replace(first, `"seq":1`, `"seq":2`, 1))
	old.shows(disputed, true)
}

// Covers R3060.
func TestAnotherSourceIsNoConflict(t *testing.T) {
	restart := strings.NewReplacer(`"source":"x"`, `"source":"y"`, `"epoch":1`, `"epoch":2`, "2030-", "2031-")
	for _, prompt := range []string{"Deploy?", strings.Repeat("x", maxQuestionBytes)} {
		first := questionText(1, `,"epoch":1,"data":{"expires_at":"2030-01-01T00:00:00Z","prompt":"`+prompt+`"}`)
		r := newTableRig(t)
		r.write(first)
		r = r.restarted()
		r.write(restart.Replace(first))
		r.shows(disputed, false)
		r.shows(`"questions":[`+restart.Replace(first), len(first) <= maxQuestionBytes)
		r.shows(`"source":"y"`, true)
		r = r.restarted()
		r.write(first) // a late resend
		r.shows(`"source":"y"`, true)
		r.shows(disputed, false)
	}
}

// Covers R2501.
func TestAnotherWayOfAnsweringIsNoConflict(t *testing.T) {
	r := newTableRig(t)
	first := questionText(1, deploy)
	r.write(first)
	r.write(questionText(2, deploy))
	r.shows(first, true)

	const laterWay = `"data":{"expires_at":"2030-01-01T00:00:00Z", "respond_via":["oob"], "prompt":"Deploy\u003f"}`
	second := questionText(3, `,"capture":"redacted","sluiceproject":"shop",`+laterWay)
	r.write(second)
	r.write(first)
	r.write(questionText(4, deploy+`,"sluiceowner":"mallory"`))
	r.shows(`"questions":[`+second+`]`, true)

	// The adapter asks again under a new id.
	r.write(eventText(5, "attention.requested", `,"cause":"q"`+strings.Replace(deploy, "control", "oob", 1)))
	r.shows(`"conflicts"`, false)
}

// Covers R2502 and R2503.
func TestANewNameIsNotedOnOpenQuestions(t *testing.T) {
	for _, rename := range []string{
		eventText(2, "progress.status", `,"sluiceproject":"staging"`),
		eventText(2, "progress.status", `,"sluiceperson":"bob"`),
		eventText(2, aep.TypeTitled, `,"data":{"title":"staging"}`),
		eventText(2, "session.started", `,"data":{"label":"staging"}`),
	} {
		r := newTableRig(t)
		r.write(eventText(0, "session.started", `,"sluiceproject":"blog"`))
		r.write(questionText(1, deploy))
		topic := TopicOf(scanned(t, questionText(1, deploy)))
		r.shows(`"renamed"`, false)
		r.write(rename)
		r.write(eventText(3, "attention.requested", ""))
		r.restarted().shows(`"renamed":["q"]`, true)
		r.shows(`"conflicts"`, false)
		if state, open := topic.StandsIn(r.Table, nil); state.Project != "" || !open {
			t.Errorf("a notification would name the project %q; open: %t", state.Project, open)
		}
	}
}

// Covers R2502. A reader without the summary gets a fold of the buffer.
func TestAnEventCannotRenameAnOwner(t *testing.T) {
	r := newTableRig(t)
	r.loadedOwners = map[string]*loadedOwner{"s": {Ownership: Ownership{Exists: true, Owner: "ann"}}}
	held := []*aep.Event{
		scanned(t, questionText(1, deploy)),
		scanned(t, eventText(2, "progress.status", `,"sluiceperson":"bob"`)),
	}
	listed, _ := r.Describe("s", held, new(aep.Filter), aep.NoCeiling)
	if text := string(listed); strings.Contains(text, `"renamed"`) || !strings.Contains(text, `"person":"ann"`) {
		t.Errorf("want the person ann and no renamed question, got %s", text)
	}
}
