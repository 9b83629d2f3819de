package fleetload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/report"
	"github.com/sluice-relay/sluice/bench/scenario"
)

// The cases of a Return.
const (
	caseAway       = "away"       // the readers' connections are reset, and they stay away
	caseStragglers = "stragglers" // the same, and they come back over a longer time
	caseRestart    = "restart"    // every node shuts down and starts again
	caseMove       = "move"       // one of two nodes shuts down, and its readers go to the other
)

// returnCases is in the order in which they run. A move leaves a node down.
var returnCases = []string{caseAway, caseStragglers, caseRestart, caseMove}

// The servers that only a Return has.
const (
	clusterName = "sluice-cluster"
	redisName   = "centrifugo-redis"
)

// Return measures readers that all come back at once, while events keep coming.
type Return struct {
	Relay, Peers string   // as in scenario.Options
	Env          []string // for the relay

	Servers, Cases []string
	Rounds         int
	Readers        int
	Teams          bool    // two readers in five follow a team instead of a session
	Rate           float64 // events a second

	Steady   time.Duration // for how long the cost of staying is measured
	Away     time.Duration
	Spread   time.Duration // a reader waits for a random part of it before it connects
	Straggle time.Duration // replaces Spread for stragglers
	Limit    time.Duration // how long after the spread all must be current
	Lag      time.Duration // how far behind a reader may be and still count as current

	// During, if not nil, runs on its own goroutine when a relay's readers begin to connect.
	During func(label, admin string)
}

// The sizes of a full run and of a smoke test.
var (
	StandardReturn = Return{
		Servers: []string{report.TargetSluice, natsName, centrifugoName, redisName}, Cases: []string{caseAway, caseRestart},
		Rounds: 3, Readers: StandardConsumers, Rate: 1000, Lag: routineLimit,
		Steady: 3 * time.Second, Away: 10 * time.Second, Spread: 4 * time.Second, Straggle: 30 * time.Second, Limit: 40 * time.Second,
	}
	QuickReturn = Return{
		Servers: StandardReturn.Servers, Cases: StandardReturn.Cases,
		Rounds: 1, Readers: MinConsumers, Rate: 400, Lag: time.Minute, // checks the events, however busy the machine
		Steady: 300 * time.Millisecond, Away: 1500 * time.Millisecond, Spread: 200 * time.Millisecond, Straggle: time.Second, Limit: 40 * time.Second,
	}
)

// WithRounds returns a copy that runs n rounds.
func (o Return) WithRounds(n int) Return {
	o.Rounds = n
	return o
}

// Validate returns an ErrOptions that names what is wrong, or nil.
func (o Return) Validate() error {
	for _, contestant := range o.Servers {
		if newResumer(contestant) == nil {
			return fmt.Errorf("%w: the server %q is not one of %s, %s", ErrOptions, contestant, clusterName, strings.Join(StandardReturn.Servers, ", "))
		}
	}
	for _, c := range o.Cases {
		if !slices.Contains(returnCases, c) {
			return fmt.Errorf("%w: the case %q is not one of %s", ErrOptions, c, strings.Join(returnCases, ", "))
		}
	}
	switch {
	case slices.Contains(o.Cases, caseMove) && !slices.Contains(o.Servers, clusterName):
		return fmt.Errorf("%w: the case %s needs the server %s", ErrOptions, caseMove, clusterName)
	case o.Readers < MinConsumers:
		return fmt.Errorf("%w: there must be at least %d readers", ErrOptions, MinConsumers)
	case !(o.Rate >= 100 && o.Rate <= 100_000):
		return fmt.Errorf("%w: the rate must be 100 to 100000", ErrOptions)
	case min(o.Away, o.Spread) < 0 || o.Limit <= 0:
		return fmt.Errorf("%w: no time may be negative, and the limit must be above 0", ErrOptions)
	}
	return nil
}

// Run writes a Markdown report to out, even if it fails. It fails if a relay's reader
// misses an event or does not become current. A peer gets a note instead.
func (o Return) Run(ctx context.Context, out, progress io.Writer) error {
	if err := o.Validate(); err != nil {
		return err
	}
	if _, err := readLimits().fit(o.Readers, 1); err != nil {
		return err
	}
	sheet := &returnSheet{log: harness.Sheet{Progress: progress}}
	var failed error
	for round := range o.Rounds {
		for i := 0; i < len(o.Servers) && ctx.Err() == nil; i++ {
			contestant := o.Servers[(round+i)%len(o.Servers)]
			trial := &trial{options: &o, name: contestant, contestant: newResumer(contestant), sheet: sheet}
			err := trial.run(ctx)
			if err == nil {
				continue
			}
			sheet.note(contestant, err.Error())
			if trial.isRelay() {
				failed = errors.Join(failed, fmt.Errorf("%s: %w", contestant, err))
			}
		}
	}
	return errors.Join(failed, ctx.Err(), sheet.write(out, &o))
}

// resumer is a server whose readers resume. After start, any goroutine may call
// token and follow, and one may call publish.
type resumer interface {
	// start launches the server's processes into d.
	start(ctx context.Context, o *Return, d *deployment) error
	// token signs the right to read what a role follows.
	token(user string, r role) (string, error)
	// follow reads on one connection until that fails or ctx ends. It resumes from
	// the reader's position, if there is one, and keeps that up to date.
	follow(ctx context.Context, at scenario.Server, r *reader) error
	// publish returns once the server has acknowledged all events.
	publish(ctx context.Context, at scenario.Server, batch []publication) error
}

// newResumer returns nil for an unknown name.
func newResumer(name string) resumer {
	switch name {
	case report.TargetSluice, clusterName:
		return &cursorRelay{cluster: name == clusterName}
	case natsName:
		return &jetStreamConsumers{}
	case centrifugoName, redisName:
		return &centrifugoRecovery{redis: name == redisName}
	}
	return nil
}
