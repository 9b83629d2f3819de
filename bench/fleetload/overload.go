package fleetload

import (
	"math"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
)

const (
	// overloadFactor is how many times its highest rate a server is offered.
	overloadFactor = 1.5

	// In an overload, one agent in quietEvery sends nothing but questions. Together
	// they ask quietQuestions times a second, in turn, so that each stays far below
	// the other agents' rate.
	quietEvery, quietQuestions = 20, 40

	// The goals: the least share of the highest deliveries a second, and the most
	// for the p99 of the quiet agents' questions.
	shareGoal = 0.9
	quietGoal = 250 * time.Millisecond
)

// Overload is a step at overloadFactor times a server's highest rate. All its
// questions are those of quiet agents.
type Overload struct {
	Step Point `json:"step"`

	// Highest is the deliveries a second at the highest rate.
	Highest float64 `json:"highest_deliveries_per_second"`
}

// overloadOf returns the step that overloads a server with that highest rate.
func overloadOf(highest float64, length time.Duration) offer {
	rate := math.Ceil(overloadFactor * highest)
	return offer{rate: rate, length: length, askEvery: max(2, int(rate/quietQuestions))}
}

// quietCue returns an event's agent and kind in an overload, given its usual kind.
// The quiet agents ask all questions, one in askEvery events, and send nothing else.
func (s Shape) quietCue(number, askEvery int, category uint8, random uint64) load.Cue {
	quiet := (s.Agents + quietEvery - 1) / quietEvery
	if number%askEvery == askEvery/2 {
		return load.Cue{Source: int32(number / askEvery % quiet * quietEvery), Category: categoryQuestion}
	}
	if category == categoryQuestion {
		category = categoryRoutine
	}
	busy := int(random % uint64(s.Agents-quiet))
	agent := busy + busy/(quietEvery-1) + 1 // skips each multiple of quietEvery
	return load.Cue{Source: int32(agent), Category: category}
}
