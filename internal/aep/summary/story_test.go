package summary

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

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
			events = append(events, scanned(t, eventText(seq, types[random.IntN(len(types))], members)))
		}
		arrivals := slices.Concat(events, events[random.IntN(len(events)):])
		random.Shuffle(len(arrivals), func(i, j int) { arrivals[i], arrivals[j] = arrivals[j], arrivals[i] })
		m := newSummary("s")
		for _, ev := range arrivals {
			m.add(ev, Place{}, false)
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
	m := newSummary("s")
	add := func(seq int, typ, members string) {
		m.add(scanned(t, eventText(seq, typ, members)), Place{Batch: uint64(seq)}, false)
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
