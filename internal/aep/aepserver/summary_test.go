package aepserver

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/auth"
)

func parsed(t testing.TB, text string) *aep.Event {
	t.Helper()
	ev, err := parseRecord(new(aep.Scanner), &history.Record{Text: []byte(text)})
	if err != nil {
		t.Fatal(err)
	}
	return ev
}

// foldInOrder is R58 as it is written.
func foldInOrder(events []*aep.Event) (state string, questions []string) {
	runs, runOf, ended, idle := map[aep.Value]bool{}, map[string]aep.Value{}, false, false
	for _, ev := range events {
		run, _ := ev.Lookup("run")
		subject, _ := ev.Subject()
		ended = ended && strings.HasPrefix(ev.Type(), "control.")
		switch ev.Type() {
		case "session.ended":
			clear(runs)
			ended, idle, questions = true, false, nil
		case "run.started":
			runs[run], idle = true, false
		case "run.finished":
			delete(runs, run)
			idle, questions = len(runs) == 0, slices.DeleteFunc(questions, func(id string) bool { return runOf[id] == run })
		case "attention.requested":
			questions, runOf[ev.ID()] = append(questions, ev.ID()), run
		case "attention.answered":
			questions = slices.DeleteFunc(questions, func(id string) bool { return id == subject })
		}
	}
	return []string{"ended", "waiting", "idle", "active"}[slices.Index([]bool{ended, len(questions) > 0, idle, true}, true)], questions
}

// Covers R843.
func TestSummariesIgnoreOrderAndResends(t *testing.T) {
	types := []string{"session.ended", "run.started", "run.finished", "attention.requested", "attention.requested", "attention.answered", "control.accepted", "progress.status"}
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		var events []*aep.Event
		for seq := range 1 + random.IntN(30) {
			members := fmt.Sprintf(`,"epoch":%d,"run":"r%d","subject":"e%d"`, seq/12, random.IntN(3), seq+1-random.IntN(6))
			events = append(events, parsed(t, typed(seq, types[random.IntN(len(types))], members)))
		}
		arrivals := slices.Concat(events, events[random.IntN(len(events)):])
		random.Shuffle(len(arrivals), func(i, j int) { arrivals[i], arrivals[j] = arrivals[j], arrivals[i] })
		m := summary{story: story{activity: newActivity()}}
		for _, ev := range arrivals {
			m.add(ev, place{}, false)
		}
		var open []string
		for _, q := range m.questions() {
			open = append(open, q.event.ID())
		}
		if state, want := foldInOrder(events); m.state() != state || !slices.Equal(open, want) || m.events != len(events) {
			t.Fatalf("seed %d: %s with %v and %d events, want %s with %v and %d", seed, m.state(), open, m.events, state, want, len(events))
		}
	}
}

// Covers R843, R845.
func TestOneSummaryIsBounded(t *testing.T) {
	m := summary{story: story{activity: newActivity()}}
	add := func(seq int, typ, members string) {
		m.add(parsed(t, typed(seq, typ, members)), place{batch: uint64(seq)}, false)
	}
	for seq := 0; seq < 800; seq += 4 {
		add(seq, "attention.requested", "")
		add(seq+1, "attention.answered", fmt.Sprintf(`,"subject":"e%d"`, seq))
		add(0, "attention.requested", "")
		add(seq+2, "progress.status", "")
	}
	if m.waits() || m.events != 600 || m.bytes() > 6<<10 {
		t.Errorf("state %s, %d events, %d bytes", m.state(), m.events, m.bytes())
	}
	for seq := range maxOpenQuestions {
		add(1000+seq, "attention.requested", "")
	}
	add(5000, "attention.requested", `,"data":{"prompt":"`+strings.Repeat("x", maxQuestionBytes)+`"}`)
	if open := m.questions(); len(open) != maxOpenQuestions || open[0].at.Seq != 1001 || open[len(open)-1].event.HasData() {
		t.Errorf("%d questions from %v on", len(open), open[0].at)
	}
}

// Covers R845.
func TestOpenQuestionsAreForgottenLast(t *testing.T) {
	r := newQueryRig(t)
	s := r.surface
	loud, calm := s.storedFleet(auth.DefaultFleet), s.storedFleet("calm")
	write := func(f *fleet, name, typ string) {
		s.ingest(f, f.entry(parsed(t, sentBy(strings.Repeat("a", 1000), name+strings.Repeat("n", 1000), typ))))
	}
	kept := func(f *fleet, name string) bool {
		_, ok := f.summaries.extentOf(name + strings.Repeat("n", 1000))
		return ok
	}
	write(calm, "quiet", "session.started")
	write(loud, "quiet", "session.started")
	write(loud, "waits", "attention.requested")
	for i := range 4000 {
		write(loud, fmt.Sprint(i), "session.started")
	}
	if kept(loud, "quiet") || !kept(loud, "waits") || !kept(loud, "3999") {
		t.Error("the oldest summary without a question must go first")
	}
	r.get("/sessions?since=1d&limit=1", `"incomplete":true`)
	for i := range 2000 {
		write(loud, fmt.Sprint("q", i), "attention.requested")
	}
	if kept(loud, "3999") || kept(loud, "waits") || !kept(loud, "q1999") || !kept(calm, "quiet") || s.SummaryBytes() > minSummaryBytes {
		t.Errorf("the wrong summaries are kept, in %d bytes", s.SummaryBytes())
	}
	if s.dropSessions(); s.SummaryBytes() != 0 {
		t.Errorf("%d bytes are left", s.SummaryBytes())
	}
}

// Covers R844, R846.
func TestOpenQuestionsOutliveTheirBuffers(t *testing.T) {
	r := newQueryRig(t)
	question := typed(0, "attention.requested", `,"team":"x","run":"r"`)
	r.post(question, typed(1, "progress.status", `,"team":"x"`))
	evict := func(prefix string) {
		for i := range 20 {
			r.post(startOf("b", fmt.Sprint(prefix, i)))
		}
	}
	evict("a")
	want := `"state":"waiting","events":0,"position":{"session":"s","epoch":0,"seq":1},"last_event":` + question + `,"open_questions":1`
	for _, filter := range []string{`{}`, `{"team":"x"}`, `{"agent":"a","severity":"info","epoch":0,"session":"s"}`} {
		r.get("/sessions?filter="+filter, want)
	}
	for _, filter := range []string{`{"team":"y"}`, `{"run":"r"}`, `{"type":"attention.*"}`, `{"session":"t"}`, `{"severity":"warning"}`} {
		r.get("/sessions?filter="+filter, `"sessions":[]`)
		r.get("/sessions?since=1d&filter="+filter, `"sessions":[]`)
	}
	r.post(typed(2, "progress.status", ""))
	r.get("/sessions", `"state":"waiting","events":1`, question)
	r.get(`/sessions?since=1d&filter={"type":"progress.status"}`, `"state":"active","events":1`)
	r.post(typed(3, "attention.answered", `,"subject":"e0"`))
	evict("b")
	r.post(question)
	r.get("/sessions?limit=1", `"session":"s","agent":"a","state":"active"`)
}

func BenchmarkSummarize(b *testing.B) {
	s := newRig(b, 1<<20).surface
	f := s.storedFleet(auth.DefaultFleet)
	ev := parsed(b, typed(0, "progress.status", ""))
	e := f.storedEntry(ev, history.Cursor{})
	b.ReportAllocs()
	for b.Loop() {
		s.summarize(f, e, ev)
	}
}
