package fleetload

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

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
			} else if m.Categories&(1<<categoryRoutine) != 0 {
				deliveries += int(m.To - m.From)
			}
		}
		if each := deliveries / s.Agents; len(publishers) != s.Agents || each < 243 || each > 247 || s.consumers() != consumers {
			t.Errorf("%+v: %d publishers, %d deliveries a routine event", s, len(publishers), each)
		}
	}
}

func TestThreeOfFourConsumersOfferCompression(t *testing.T) {
	s := shapeOf(StandardConsumers)
	var kinds [load.Groups][3]int
	offersOfTeam := make([]int, s.Teams)
	for i := range s.connections() {
		r := s.role(i)
		m := share{Server: sluiceDelay, Form: Deployed, Shape: s}.member(r)
		if offers := strings.HasSuffix(string(m.Request), "\r\n"+deflateOffer+"\r\n"); offers != (m.Deflate != load.NoDeflate) {
			t.Fatalf("%v: %q", m.Deflate, m.Request)
		}
		kinds[r.part][m.Deflate]++
		if r.part == followsTeam && m.Deflate != load.NoDeflate {
			offersOfTeam[r.team]++
		}
	}
	if kinds[publishes][load.NoDeflate] != s.Agents || slices.Min(offersOfTeam) != 142 || slices.Max(offersOfTeam) != 143 {
		t.Errorf("agents %v, offers in each team %v", kinds[publishes], offersOfTeam)
	}
	for _, kind := range kinds[followsSession:] {
		offers := kind[load.CountDeflated] + kind[load.CheckDeflated]
		if excess := offers - 3*kind[load.NoDeflate]; excess < -3 || excess > 3 || kind[load.CheckDeflated] == 0 {
			t.Errorf("consumers that do not offer, count and check: %v", kind)
		}
	}
}

func TestNeededWrites(t *testing.T) {
	// A team has 50 events a second. One of 40 is urgent, so a batch lasts about 220 ms.
	for contestant, want := range map[string]float64{sluiceDelay: 4.5, "sluice": 50} {
		s := &stage{setup: setup{shape: shapeOf(StandardConsumers), contestant: Plain.contestant(contestant), form: Deployed}}
		w := s.neededWrites(0, offer{rate: commonRate, length: 20 * time.Second})
		if got := w[followsTeam] / 3800; math.Abs(got-want) > 0.2 || w[publishes] != commonRate {
			t.Errorf("%s: %.2f writes to a consumer of a team, want %v: %v", contestant, got, want, w)
		}
	}
}

func TestTheMixOfEvents(t *testing.T) {
	e, err := newEvents(shapeOf(StandardConsumers))
	if err != nil {
		t.Fatal(err)
	}
	var categories [load.Categories]int
	types, sessions := map[string]bool{}, map[string]bool{}
	for n := range 4000 {
		cue, pattern, random := e.draw(n)
		text := e.appendText(nil, n, int(cue.Source), pattern, random)
		var got struct{ Type, Severity, Session string }
		if err := json.Unmarshal(text, &got); err != nil || len(text) < int(cue.MinBytes) {
			t.Fatalf("%v: %s", err, text)
		}
		severe := got.Severity == "error" || got.Severity == "critical"
		if (got.Type == "attention.requested") != (cue.Category == categoryQuestion) || severe != (cue.Category == categoryError) {
			t.Fatalf("category %d: %s", cue.Category, text)
		}
		categories[cue.Category]++
		types[got.Type], sessions[got.Session] = true, true
	}
	if categories[categoryQuestion] != 20 || categories[categoryError] != 80 || len(types) < 20 || len(sessions) < 1600 {
		t.Errorf("categories %v, %d types, %d sessions", categories, len(types), len(sessions))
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
