package fleetload

import (
	"github.com/sluice-relay/sluice/bench/load"
)

// Writes are a server's writes in a second: to agents, and to the consumers of a
// session, a team, the questions and everything.
type Writes [load.Groups]float64

func (w Writes) toConsumers() float64 {
	return w[followsSession] + w[followsTeam] + w[followsQuestions] + w[followsEverything]
}

// group is the consumers that get the same events.
type group struct {
	part part
	key  int // the agent or the team; 0 for all
}

// groupOf returns who gets an agent's events in a part.
func (s Shape) groupOf(p part, agent int, fleets bool) group {
	switch {
	case p == followsSession:
		return group{p, agent}
	case p == followsTeam || fleets:
		return group{p, agent / s.teamSize()}
	}
	return group{part: p}
}

// neededWrites returns the writes of a server that holds each routine event for
// the whole delay, unless an urgent one takes it along. One that is late needs fewer.
func (s *stage) neededWrites(first int, of offer) (w Writes) {
	rate, length := of.rate, of.length
	shape, fleets := s.shape, s.form.isDeployed()
	sizes := map[group]float64{}
	for i := range shape.connections() {
		r := shape.role(i)
		if r.part > followsSession {
			r.agent = r.team * shape.teamSize()
		}
		sizes[shape.groupOf(r.part, r.agent, fleets)]++
	}
	held := int(rate * s.form.delay().Seconds()) // the delay, in events
	open := map[group]int{}                      // the first event that is too late for a batch
	for i := range eventsIn(length, rate) {
		cue, _, _ := shape.cue(first+i, of.askEvery)
		for p := followsSession; p <= followsEverything; p++ {
			if p == followsQuestions && cue.Category != categoryQuestion {
				continue
			}
			a := shape.groupOf(p, int(cue.Source), fleets)
			if i >= open[a] {
				w[p] += sizes[a] / length.Seconds()
				open[a] = i + held
			}
			if cue.Category != categoryRoutine || !s.contestant.delayed {
				open[a] = 0
			}
		}
	}
	if s.form == Deployed {
		w[publishes] = rate // pongs
	}
	return w
}
