package fleetload

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
)

func TestEachStreamHasTwoViewersWithAShortDelay(t *testing.T) {
	for consumers, agents := range map[int]int{MinConsumers: 10, StandardConsumers: 500, 100_000: 500} {
		s := share{Server: sluiceDelay, Form: Streams, Shape: Streams.shape(consumers)}
		viewers := map[int32]int{}
		for i := range s.Shape.connections() {
			m := s.member(s.Shape.role(i))
			if !strings.Contains(string(m.Request), tokenOf(name('t', 0))) || m.Deflate != load.NoDeflate {
				t.Fatalf("%+v", m)
			}
			if m.Publishes {
				continue
			}
			if m.To != m.From+1 || !strings.Contains(string(m.After), `"delay":"50ms"`) {
				t.Fatalf("a viewer of %d to %d: %q", m.From, m.To, m.After)
			}
			viewers[m.From]++
		}
		for agent := range int32(agents) {
			if viewers[agent] != 2 || s.Shape.Agents != agents {
				t.Fatalf("%+v: agent %d has %d viewers", s.Shape, agent, viewers[agent])
			}
		}
	}
}

func TestStreamsAreRoutineEventsOf300Bytes(t *testing.T) {
	e, err := newEvents(streamsOf(StandardConsumers))
	if err != nil {
		t.Fatal(err)
	}
	texts := map[string]bool{}
	for n := range 1000 {
		cue, pattern, random := e.draw(n)
		e.seq[cue.Source] = 500
		text := e.appendText(nil, n, int(cue.Source), pattern, random)
		var got struct{ Data struct{ Text string } }
		err := json.Unmarshal(text, &got)
		if err != nil || len(text) != 300 || len(text) < int(cue.MinBytes) || cue.Category != categoryRoutine {
			t.Fatalf("%v, %+v, %d bytes: %s", err, cue, len(text), text)
		}
		texts[got.Data.Text] = true
	}
	if len(texts) < 500 {
		t.Errorf("%d different texts", len(texts))
	}
}

func TestStreamsHaveTheirOwnLimit(t *testing.T) {
	late := Latency{P50: streamLimit, P99: streamLimit}
	if p := (Point{form: Deployed, Routine: late}); !p.sustained() {
		t.Errorf("teams fail at %v", streamLimit)
	}
	var c Curve
	c.add(Point{form: Streams, Rate: firstStreamRate, Routine: late})
	if next := c.nextRate(origin{firstStreamRate, 2}, false); c.Highest != 0 || next != firstStreamRate/2 {
		t.Errorf("highest %v, next %v", c.Highest, next)
	}
}

func TestGoalsOfStreams(t *testing.T) {
	r := Results{Streams: streamsOf(StandardConsumers), Step: time.Second}
	add := func(contestant string, low, high, highest float64) {
		c := &Curve{Server: contestant, Form: Streams, Round: 1}
		c.Fixed = []Point{{Rate: 5000, ServerCores: low}, {Rate: 15_000, ServerCores: high}}
		c.add(Point{Rate: highest})
		r.Curves = append(r.Curves, c)
	}
	add(sluiceDelay, 0.22, 0.6, 45_000)
	add(bunDelay, 0.2, 0.5, 50_000)
	reportHas(t, finished(&r),
		"| Streams at 5000: cores against Bun | 0.22 | 0.20 | 1.10x | at most 1.15x | 1 of 1 rounds |",
		"| Streams at 15000: cores against Bun | 0.60 | 0.50 | 1.20x | at most 1.15x | 0 of 1 rounds |",
	)
}
