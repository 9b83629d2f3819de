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

func (o *Overload) share() float64 { return o.Step.SteadyDeliveries / o.Highest }

// keepsRate reports whether the step met shareGoal.
func (o *Overload) keepsRate() bool { return o.share() >= shareGoal }

// keepsQuestions reports whether the step met quietGoal. A delivery that never
// arrived has no latency and may have been a question, so it misses the goal.
func (o *Overload) keepsQuestions() bool {
	return o.Step.complete() && o.Step.Questions.P99 <= quietGoal
}

// writeOverloads writes each server's overload, if the run has any.
func (r *Results) writeOverloads(p *page) {
	var rows page
	for _, f := range forms {
		for _, s := range f.servers() {
			writeOverload(&rows, s.title, r.rounds(s.name, f))
		}
	}
	if rows.Len() == 0 {
		return
	}
	p.linef("\n## Overload\n")
	p.linef("Each server is offered %v times its own highest rate of the round. One agent in %d sends nothing but questions, %d a second in all.",
		overloadFactor, quietEvery, quietQuestions)
	p.linef("The relay's goals are at least %v of its highest deliveries a second, and a p99 of at most %v for those questions.", shareGoal, quietGoal)
	p.linef("An incomplete step misses the second goal. The client's lag is part of each latency.\n")
	p.linef("| Load | Server | Offered events/s | Deliveries/s | Share of the highest | Met in | Questions, p99 in ms | Met in | Client lag, p99 | Incomplete |")
	p.linef("|---|---|--:|--:|--:|---|--:|---|--:|---|")
	_, _ = rows.WriteTo(p)
}

// writeOverload writes the row of one server's rounds, if any has an overload.
func writeOverload(p *page, title string, rounds []*Curve) {
	var at steps
	var shares spread
	var keptRate, keptQuestions int
	faults := ""
	for _, c := range rounds {
		o := c.Overload
		if o == nil {
			continue
		}
		at = append(at, o.Step)
		shares = append(shares, o.share())
		if o.keepsRate() {
			keptRate++
		}
		if o.keepsQuestions() {
			keptQuestions++
		}
		if !o.Step.complete() {
			faults = o.Step.faults()
		}
	}
	if len(at) == 0 {
		return
	}
	offered := at.median(func(p Point) float64 { return p.Rate })
	delivered := at.median(func(p Point) float64 { return p.SteadyDeliveries })
	questions := at.spread(func(p Point) float64 { return p.Questions.P99.Seconds() * 1e3 })
	lag := time.Duration(at.median(func(p Point) float64 { return float64(p.ClientLag) }))
	p.linef("| %s | %s | %.0f | %.0f | %s | %d of %d rounds | %s | %d of %d rounds | %s | %s |", rounds[0].Form.title(), title, offered, delivered,
		shares.text("%.2f"), keptRate, len(rounds), questions.text("%.0f"), keptQuestions, len(rounds), millis(lag), faults)
}
