package fleetload

import (
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
)

// steadyDataBytes makes an event of about 600 bytes.
const steadyDataBytes = 384

var publisherLate = results.Measure{Name: "publisher late by", Unit: results.Nanos}

// SteadyFlood sizes a flood of small events that does not end, so its readers
// must catch up under load.
type SteadyFlood struct {
	Readers     int
	Rate        float64       // events a second
	PauseEvents int           // how many fall due while the readers do not read
	Lag         time.Duration // as in Return
	Limit       time.Duration // as in Return
}

func (o Return) steadyBacklog() Backlog {
	s := o.SteadyFlood
	paused := time.Duration(float64(s.PauseEvents) / s.Rate * float64(time.Second))
	return Backlog{
		Readers: s.Readers, DataBytes: steadyDataBytes, Rate: s.Rate, Pause: paused, Lag: s.Lag, Limit: s.Limit, Hurries: true,
		Length: o.Steady + paused + 2*s.Limit, // catchUp waits twice
	}
}

func (o Return) steadyTable() results.Table {
	s := o.SteadyFlood
	table := backlogTable(caseSteady, "Readers that pause under a steady load", fmt.Sprintf(
		"%d readers without TLS follow one session, which sends %.0f events a second, each with %d bytes of data. After %v, all stop reading for %d events.\n"+
			"The time runs from the end of that pause until neither a reader nor the publisher is more than %v behind the schedule.\n"+
			"The load goes on throughout, and they have %v.",
		s.Readers, s.Rate, steadyDataBytes, o.Steady, s.PauseEvents, s.Lag, s.Limit))
	table.Measures = append(table.Measures, publisherLate)
	return table
}
