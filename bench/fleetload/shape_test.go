package fleetload

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/bench/load"
)

func TestTheStandardFleet(t *testing.T) {
	s := shapeOf(StandardConsumers)
	if want := (Shape{Agents: 2000, Teams: 20, OfSession: 6000, OfTeam: 3800, OfQuestions: 150, OfEverything: 50}); s != want {
		t.Fatalf("%+v, want %+v", s, want)
	}
	for _, consumers := range []int{StandardConsumers, 100_000} {
		s := shapeOf(consumers)
		publishers, deliveries := map[int32]bool{}, 0
		for i := range s.connections() {
			if m := s.member(s.role(i), false); m.Publishes {
				publishers[m.From] = true
			} else if m.Lanes&(1<<laneRoutine) != 0 {
				deliveries += int(m.To - m.From)
			}
		}
		if each := deliveries / s.Agents; len(publishers) != s.Agents || each < 243 || each > 247 || s.consumers() != consumers {
			t.Errorf("%+v: %d publishers, %d deliveries a routine event", s, len(publishers), each)
		}
	}
}

func TestTheMixOfEvents(t *testing.T) {
	e, err := newEvents(shapeOf(StandardConsumers))
	if err != nil {
		t.Fatal(err)
	}
	var lanes [load.Lanes]int
	types, sessions := map[string]bool{}, map[string]bool{}
	for n := range 4000 {
		cue, pattern, random := e.draw(n)
		text := e.appendText(nil, n, int(cue.Source), pattern, random)
		var got struct{ Type, Severity, Session string }
		if err := json.Unmarshal(text, &got); err != nil || len(text) < int(cue.MinBytes) {
			t.Fatalf("%v: %s", err, text)
		}
		severe := got.Severity == "error" || got.Severity == "critical"
		if (got.Type == "attention.requested") != (cue.Lane == laneQuestion) || severe != (cue.Lane == laneError) {
			t.Fatalf("lane %d: %s", cue.Lane, text)
		}
		lanes[cue.Lane]++
		types[got.Type], sessions[got.Session] = true, true
	}
	if lanes[laneQuestion] != 20 || lanes[laneError] != 80 || len(types) < 20 || len(sessions) < 1600 {
		t.Errorf("lanes %v, %d types, %d sessions", lanes, len(types), len(sessions))
	}
}

func TestEachLimitToRaiseIsNamed(t *testing.T) {
	small := limits{cores: 2, descriptors: 20_000, nrOpen: 1 << 20, files: 1 << 20, ports: 1000, memoryBytes: 1 << 30}
	if clients, err := small.fit(6000, 0); clients != 1 || err != nil {
		t.Errorf("%d clients, %v", clients, err)
	}
	_, err := small.fit(1_200_000, 0)
	for _, want := range []string{"ulimit -n 1200500", "fs.nr_open=1200500", "fs.file-max=2401000", "to 6251 ports", "37500 MiB"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q in: %v", want, err)
		}
	}
	if clients, err := (limits{cores: 8}).fit(1_200_000, 0); clients != 24 || err != nil {
		t.Errorf("unknown limits: %d clients, %v", clients, err)
	}
}
