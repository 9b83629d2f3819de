package fleetload

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// The cases of a Return.
const (
	caseAway       = "away"       // the readers' connections are reset, and they stay away
	caseStragglers = "stragglers" // the same, and they come back over a longer time
	caseRestart    = "restart"    // every node shuts down and starts again
	caseMove       = "move"       // one of two nodes shuts down, and its readers go to the other
	caseFlood      = "flood"      // the readers of a flood stop reading for a while
	caseSteady     = "steady"     // the same, with small events, a longer pause and a longer load
	caseLarge      = "large"      // the readers come back, and have missed large events
	caseCrowd      = "crowd"      // the readers come back over slow links, and have missed many events
)

var (
	// returnCases share a server, and run in this order. A move leaves a node down.
	returnCases = []string{caseAway, caseStragglers, caseRestart, caseMove}
	// backlogCases each get a new server, so that its peak of memory is their own.
	backlogCases = []string{caseFlood, caseSteady, caseLarge, caseCrowd}
)

// The servers that a Return treats differently from the others.
const (
	baseName     = "base"
	clusterName  = "sluice-cluster"
	volatileName = "centrifugo" // a restart loses its history
)

// returnProfileLength is about how long the standard readers take to come back.
const returnProfileLength = 8 * time.Second

// The measures of a Return.
var (
	currentAfter    = results.Measure{Name: "all current after", Unit: results.Nanos}
	slowestQuestion = results.Measure{Name: "slowest question", Unit: results.Nanos}
	slowestNewcomer = results.Measure{Name: "slowest new connection", Unit: results.Nanos}
	medianAway      = results.Measure{Name: "median time away", Unit: results.Nanos}
	failedAttempts  = results.Measure{Name: "failed attempts", Unit: results.Count}
	returnCPU       = results.Measure{Name: "CPU time", Unit: results.Nanos}
	returnCPURatio  = results.Measure{Name: "against connecting and staying", Unit: results.Factor}
	readersCPU      = results.Measure{Name: "client's CPU time", Unit: results.Nanos}
	missingEvents   = results.Measure{Name: "missing", Unit: results.Count}
	repeatedEvents  = results.Measure{Name: "repeated", Unit: results.Count}
)

// Return measures readers that all come back at once, while events keep coming.
type Return struct {
	Servers, Cases []string
	Base           string // the path of a second build, which is measured too, or ""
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

	Flood, Large, Crowd Backlog
	SteadyFlood         SteadyFlood

	backlog *Backlog // of the case that is played, or nil
}

// The sizes of a full run and of a smoke test.
var (
	StandardReturn = Return{
		Servers: []string{"sluice", "nats", "centrifugo", "centrifugo-redis"}, Cases: []string{caseAway, caseRestart, caseFlood, caseLarge, caseCrowd},
		Rounds: 3, Readers: StandardConsumers, Rate: 1000, Lag: time.Second,
		Steady: 3 * time.Second, Away: 10 * time.Second, Spread: 4 * time.Second, Straggle: 30 * time.Second, Limit: 40 * time.Second,
		Flood: Backlog{Readers: 200, DataBytes: 2000, Rate: 1500, Length: 15 * time.Second, Pause: 2 * time.Second, Lag: 500 * time.Millisecond, Limit: 30 * time.Second},
		Large: Backlog{Readers: 500, DataBytes: 900_000, Rate: 3, Length: time.Second, Limit: 30 * time.Second},
		Crowd: Backlog{Readers: 1000, DataBytes: 2000, Rate: 500, Length: time.Second, LinkBytes: 125_000, Limit: time.Minute},

		SteadyFlood: SteadyFlood{Readers: 200, Rate: 8000, PauseEvents: 35_000, Lag: 500 * time.Millisecond, Limit: 30 * time.Second},
	}
	QuickReturn = Return{
		Servers: StandardReturn.Servers, Cases: StandardReturn.Cases,
		Rounds: 1, Readers: MinConsumers, Rate: 400, Lag: time.Minute, // checks the events, however busy the machine
		Steady: 300 * time.Millisecond, Away: 1500 * time.Millisecond, Spread: 200 * time.Millisecond, Straggle: time.Second, Limit: 40 * time.Second,
		Flood: Backlog{Readers: 20, DataBytes: 2000, Rate: 400, Length: time.Second, Pause: 300 * time.Millisecond, Lag: time.Minute, Limit: 40 * time.Second},
		Large: Backlog{Readers: 20, DataBytes: 900_000, Rate: 3, Length: time.Second, Limit: 40 * time.Second},
		Crowd: Backlog{Readers: 20, DataBytes: 2000, Rate: 500, Length: time.Second, LinkBytes: 1_250_000, Limit: 40 * time.Second},

		SteadyFlood: SteadyFlood{Readers: 20, Rate: 400, PauseEvents: 120, Lag: time.Minute, Limit: 40 * time.Second},
	}
)

// Benchmark returns the benchmark, and adapts the runner's options to it. It fails if a relay's
// reader misses an event or does not become current. A peer gets a note instead.
func (o Return) Benchmark(common *runner.Options) (runner.Benchmark, error) {
	if o.Base != "" && !slices.Contains(o.Servers, baseName) {
		o.Servers = slices.Insert(slices.Clone(o.Servers), slices.Index(o.Servers, "sluice")+1, baseName)
	}
	if err := o.validate(); err != nil {
		return runner.Benchmark{}, err
	}
	var loads []runner.Load
	readers := 0 // of the cases that may exceed the system's limits
	if o.hasReturnCase() {
		loads = append(loads, o.load("return"))
		readers = o.Readers
	}
	if slices.Contains(o.Cases, caseFlood) {
		loads = append(loads, o.withBacklog(o.Flood).load(caseFlood))
	}
	if slices.Contains(o.Cases, caseSteady) {
		loads = append(loads, o.withBacklog(o.steadyBacklog()).load(caseSteady))
	}
	if slices.Contains(o.Cases, caseLarge) {
		loads = append(loads, o.withBacklog(o.Large).load(caseLarge))
	}
	if slices.Contains(o.Cases, caseCrowd) {
		loads = append(loads, o.withBacklog(o.Crowd).load(caseCrowd))
		readers = max(readers, o.Crowd.Readers)
	}
	var err error
	if readers > 0 {
		_, err = readLimits().fit(readers, 1)
	}
	common.ProfileLength = returnProfileLength
	if !slices.Contains(o.Servers, "sluice") && !slices.Contains(o.Servers, clusterName) {
		common.Relay = ""
	}
	return runner.Benchmark{Layout: o.layout(common.Env), Rounds: o.Rounds, Loads: loads}, err
}

func (o Return) hasReturnCase() bool {
	return slices.ContainsFunc(o.Cases, func(c string) bool { return slices.Contains(returnCases, c) })
}

// load returns the load of all returnCases, or of the one of backlogCases that it is named after.
func (o *Return) load(title string) runner.Load {
	var current *returnTrial // only one server runs at a time
	l := runner.Load{Name: title, Open: runner.EachRound(func(ctx context.Context, t *runner.Trial) error {
		return current.run(ctx, t)
	})}
	for _, name := range o.Servers {
		spec, _ := o.newResumer(name)
		spec.Name = name
		spec.TLS = true
		adaptToCase(&spec, title)
		spec.Prepare = func(ctx context.Context, s *server.Server) ([]string, error) {
			_, contestant := o.newResumer(name)
			current = &returnTrial{title: title, options: o, contestant: contestant}
			return contestant.prepare(ctx, s, &current.at)
		}
		l.Servers = append(l.Servers, spec)
	}
	return l
}

func (o Return) layout(env []string) results.Layout {
	follow := "Each follows a session"
	if o.Teams {
		follow = "Three in five follow a session, and the others a team"
	}
	method := fmt.Sprintf("%d readers with TLS and signed tokens, %.0f events a second. %s.\n"+
		"They stay away for %v unless a node stops, and come back within %v, or %v as stragglers.",
		o.Readers, o.Rate, follow, o.Away, o.Spread, o.Straggle)
	if !o.hasReturnCase() {
		method = "Each reader has a signed token."
	}
	if len(env) > 0 {
		method += "\nThe relay has `" + strings.Join(env, " ") + "`."
	}
	loads := append([]string{"connect"}, returnCases...)
	return results.Layout{Name: "return", Title: "Readers that come back at once", Method: method, Tables: []results.Table{
		{Title: "Time", Loads: loads, Measures: []results.Measure{currentAfter, slowestQuestion, slowestNewcomer, medianAway, failedAttempts}},
		{Title: "Cost and faults", Loads: loads, Measures: []results.Measure{returnCPU, returnCPURatio, readersCPU, missingEvents, repeatedEvents}},
		o.floodTable(), o.steadyTable(), o.largeTable(), o.crowdTable(),
	}}
}

func (o Return) validate() error {
	if o.Base == "" && slices.Contains(o.Servers, baseName) {
		return fmt.Errorf("%w: the server %s needs the path of a second build", runner.ErrOptions, baseName)
	}
	for _, name := range o.Servers {
		if _, contestant := o.newResumer(name); contestant == nil {
			return fmt.Errorf("%w: the server %q is not one of %s, %s", runner.ErrOptions, name, clusterName, strings.Join(StandardReturn.Servers, ", "))
		}
	}
	cases := slices.Concat(returnCases, backlogCases)
	for _, c := range o.Cases {
		if !slices.Contains(cases, c) {
			return fmt.Errorf("%w: the case %q is not one of %s", runner.ErrOptions, c, strings.Join(cases, ", "))
		}
	}
	switch {
	case slices.Contains(o.Cases, caseMove) && !slices.Contains(o.Servers, clusterName):
		return fmt.Errorf("%w: the case %s needs the server %s", runner.ErrOptions, caseMove, clusterName)
	case o.Readers < MinConsumers:
		return fmt.Errorf("%w: there must be at least %d readers", runner.ErrOptions, MinConsumers)
	case o.Crowd.Readers < 1:
		return fmt.Errorf("%w: the crowd must have at least one reader", runner.ErrOptions)
	case !(o.Rate >= 100 && o.Rate <= 100_000):
		return fmt.Errorf("%w: the rate must be 100 to 100000", runner.ErrOptions)
	case !(o.Flood.Rate >= 100 && o.Flood.Rate <= 100_000):
		return fmt.Errorf("%w: the flood's rate must be 100 to 100000", runner.ErrOptions)
	case !(o.SteadyFlood.Rate >= 100 && o.SteadyFlood.Rate <= 100_000):
		return fmt.Errorf("%w: the steady rate must be 100 to 100000", runner.ErrOptions)
	case min(o.Away, o.Spread) < 0 || o.Limit <= 0:
		return fmt.Errorf("%w: no time may be negative, and the limit must be above 0", runner.ErrOptions)
	}
	return nil
}

// resumer is a server whose readers resume. After open, any goroutine may call
// token and follow, and one may call publish.
type resumer interface {
	// prepare is the server's Spec.Prepare. It adds what it starts beside s to d.
	prepare(ctx context.Context, s *server.Server, d *deployment) (env []string, err error)
	// open sets up the running server, and the publisher's connections, which end with ctx.
	open(ctx context.Context, o *Return, at *server.Server) error
	// token signs the right to read what a role follows.
	token(user string, r role) (string, error)
	// follow reads on one connection until that fails or ctx ends. It resumes from
	// the reader's position, if there is one, and keeps that up to date.
	follow(ctx context.Context, at *server.Server, r *reader) error
	// publish returns once the server has acknowledged all events.
	publish(ctx context.Context, at *server.Server, batch []publication) error
}

// newResumer returns a server's program and its protocol, which is nil for an unknown name.
func (o Return) newResumer(name string) (server.Spec, resumer) {
	centrifugo := server.Centrifugo("centrifugo-return.json")
	switch name {
	case "sluice":
		return server.Sluice(), &cursorRelay{}
	case baseName:
		return server.Spec{Program: server.Relay(o.Base)}, &cursorRelay{}
	case clusterName:
		return server.Spec{Title: "Sluice, two nodes", Program: server.Relay("")}, &cursorRelay{cluster: true}
	case "nats":
		return server.Spec{Title: "NATS JetStream", Program: server.NATS("nats-return.conf")}, &jetStreamConsumers{}
	case volatileName:
		return server.Spec{Title: "Centrifugo", Program: centrifugo}, &centrifugoRecovery{}
	case "centrifugo-redis":
		return server.Spec{Title: "Centrifugo with Redis", Program: centrifugo}, &centrifugoRecovery{redis: true}
	}
	return server.Spec{}, nil
}
