package fleetload

import "github.com/sluice-relay/sluice/bench/load"

// StandardConsumers is the size of the fleet that the published figures are for.
const StandardConsumers = 10_000

// MinConsumers is the smallest fleet: it has one consumer of everything.
const MinConsumers = 200

// Shape is how many agents and consumers a fleet has. Each agent has one session.
type Shape struct {
	Agents int `json:"agents"`
	Teams  int `json:"teams"`

	// Consumers, by what they follow.
	OfSession    int `json:"of_session"`
	OfTeam       int `json:"of_team"`
	OfQuestions  int `json:"of_questions"`
	OfEverything int `json:"of_everything"`

	// Streams means that the agents send text instead of the demo's events.
	Streams bool `json:"streams,omitempty"`
}

// shapeOf scales the standard fleet. A larger one has more teams of the same size,
// and no more consumers of the whole fleet, so an event costs the same deliveries.
func shapeOf(consumers int) Shape {
	s := Shape{Teams: max(2, consumers/500), OfQuestions: min(150, consumers*3/200), OfEverything: min(50, consumers/200)}
	s.Agents = consumers / 5 / s.Teams * s.Teams
	rest := consumers - s.OfQuestions - s.OfEverything
	s.OfTeam = rest * 38 / 98
	s.OfSession = rest - s.OfTeam
	return s
}

func (s Shape) consumers() int { return s.OfSession + s.OfTeam + s.OfQuestions + s.OfEverything }

func (s Shape) connections() int { return s.Agents + s.consumers() }

func (s Shape) teamSize() int { return s.Agents / s.Teams }

// part is what a connection does.
type part int

const (
	publishes part = iota
	followsSession
	followsTeam
	followsQuestions
	followsEverything
)

// role is one connection. Each has a team, which is its fleet if teams are fleets.
type role struct {
	part        part
	agent, team int
	deflate     load.Deflate // if the fleet's consumers offer compression
}

// role returns the i-th connection. The parts are interleaved, as clients that
// connect over time would be, and not next to each other in a server's memory.
func (s Shape) role(i int) role {
	const prime = 2_147_483_647 // above any count, so this is a permutation
	i = i * prime % s.connections()
	for p, count := range []int{s.Agents, s.OfSession, s.OfTeam, s.OfQuestions} {
		if i < count && part(p) <= followsSession {
			return role{part(p), i % s.Agents, i % s.Agents / s.teamSize(), deflateOf(part(p), i, s.Agents)}
		} else if i < count {
			return role{part: part(p), team: i % s.Teams, deflate: deflateOf(part(p), i, s.Teams)}
		}
		i -= count
	}
	return role{part: followsEverything, team: i % s.Teams, deflate: deflateOf(followsEverything, i, s.Teams)}
}

// deflateOf decides for the i-th connection of a part, which takes turns among
// that many sessions or teams. Three of four consumers of each offer compression,
// and a sample of those inflates, beginning with the part's first.
func deflateOf(p part, i, turns int) load.Deflate {
	const sampleEvery = 199 // a prime, so that the sample is spread over the teams
	switch {
	case p == publishes || (i/turns+i%turns)%4 == 3:
		return load.NoDeflate
	case i%sampleEvery == 0:
		return load.CheckDeflated
	}
	return load.CountDeflated
}

// member returns what a connection publishes or must get. If teams are fleets,
// nobody sees beyond their team.
func (s Shape) member(r role, fleets bool) load.Member {
	m := load.Member{To: int32(s.Agents), Categories: 1<<load.Categories - 1, Group: uint8(r.part)}
	switch {
	case r.part == publishes:
		return load.Member{From: int32(r.agent), Publishes: true}
	case r.part == followsSession:
		m.From, m.To = int32(r.agent), int32(r.agent+1)
	case r.part == followsTeam || fleets:
		m.From, m.To = int32(r.team*s.teamSize()), int32((r.team+1)*s.teamSize())
	}
	if r.part == followsQuestions {
		m.Categories = 1 << categoryQuestion
	}
	return m
}
