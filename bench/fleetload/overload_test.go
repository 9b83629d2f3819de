package fleetload

import (
	"testing"
	"time"
)

func TestQuietAgentsAskAllQuestionsAndSendNothingElse(t *testing.T) {
	for _, s := range []Shape{shapeOf(StandardConsumers), shapeOf(MinConsumers), streamsOf(StandardConsumers), streamsOf(MinConsumers)} {
		of := overloadOf(8000, 5*time.Second)
		questions := 0
		asked, others := map[int32]int{}, map[int32]int{}
		for n := range eventsIn(of.length, of.rate) {
			cue, _, _ := s.cue(n, of.askEvery)
			if cue.Source < 0 || int(cue.Source) >= s.Agents {
				t.Fatalf("%+v: agent %d", s, cue.Source)
			}
			if cue.Category == categoryQuestion {
				asked[cue.Source]++
				questions++
			} else {
				others[cue.Source]++
			}
		}
		if of.rate != 12_000 || questions != 200 || len(asked)+len(others) != s.Agents || len(asked) != max(1, s.Agents/20) {
			t.Errorf("%+v at %v: %d questions, %d quiet agents, %d others", s, of.rate, questions, len(asked), len(others))
		}
		for agent, n := range asked {
			if others[agent] > 0 || n != questions/len(asked) {
				t.Errorf("%+v: agent %d has %d questions and %d other events", s, agent, n, others[agent])
			}
		}
	}
}

func TestOverloadCountsTheRoundsThatMetEachGoal(t *testing.T) {
	r := Results{Streams: streamsOf(StandardConsumers)}
	add := func(delivered float64, questions time.Duration, missing int64) {
		c := &Curve{Server: sluiceDelay, Form: Streams, Round: len(r.Curves) + 1}
		c.add(Point{Rate: 1000})
		step := Point{Rate: 1500, SteadyDeliveries: delivered, Questions: Latency{P99: questions}, Missing: missing}
		c.Overload = &Overload{Step: step, Highest: 2000}
		r.Curves = append(r.Curves, c)
	}
	add(1800, 250*time.Millisecond, 0)
	add(2200, 251*time.Millisecond, 0)
	add(1000, 10*time.Millisecond, 7) // the missing ones may be questions
	reportHas(t, finished(&r),
		"| 0.90x (0.50x to 1.10x) | at least 0.90x | 2 of 3 rounds |",
		"| 250 ms (10 ms to 251 ms) | at most 250 ms | 2 of 3 rounds |",
		"missing or lost | 0 (0 to 7) | at most 0 | 2 of 3 rounds |",
		"round 3: 7 deliveries missing",
	)
}

func TestNoOverloadWithoutASustainedRate(t *testing.T) {
	s := &stage{setup: setup{options: &Standard, contestant: Streams.contestant(sluiceDelay), form: Streams}}
	var c Curve
	err := s.overload(t.Context(), &c, Point{})
	if err != nil || c.Overload != nil {
		t.Errorf("%+v, %v", c.Overload, err)
	}
}
