package scenario

import (
	"time"

	"github.com/sluice-relay/sluice/bench/load"
)

// Scenario is a set of consumers and the loads put on it. Immutable.
type Scenario struct {
	// Name names the scenario. Results are named after their loads.
	Name string
	// Kind and Consumers are the protocol of the consumers and how many there
	// are, without the stalled ones.
	Kind      load.Kind
	Consumers int
	// Split says who asks for what.
	Split Split
	// Filters is the number of different sessions that are asked for; 0 means
	// that everyone asks for everything.
	Filters int
	// Stalled is the number of additional consumers that subscribe and never read.
	Stalled int
	// RecvBytes is the receive buffer of each consumer, 0 for the kernel's.
	RecvBytes int

	Loads   []Load
	Targets []string
	// Rounds is how often the scenario is run against each target.
	Rounds int
	// Settle is how long connections idle before memory is read; 0 if not needed.
	Settle time.Duration
	// Heap also reads the relay's heap, before and after that. It forces
	// collections, which make resident memory incomparable with other scenarios'.
	Heap bool
	// Quick includes a smaller version in the smoke test.
	Quick bool
	// Env is set for the relay, besides what every scenario sets.
	Env []string
}

// Split says how consumers differ.
type Split int

const (
	// Alike: all ask for the same, or for their own session when there are
	// Filters.
	Alike Split = iota
	// ByCeiling: a quarter each asks for one of the four capture ceilings.
	ByCeiling
)

// Load is one measurement on the connections of a scenario. Immutable.
type Load struct {
	// Name is what the result is called; Title is for people. A load without
	// a name prepares the next one and is not reported.
	Name, Title string
	Kind        Kind
	// SizeBytes is the size of one event's text.
	SizeBytes int
	// Events are measured, after Warmup unmeasured ones.
	Events, Warmup int
	// Window is the number of events in flight, and Batch the number published at
	// once. Rate schedules events per second.
	Window, Batch int
	Rate          float64
	// Lines is how many events a request of an ingest load has, Conns the
	// number of its connections.
	Lines, Conns int
}

// longer returns the load with enough events to last for length, given how long it took.
func (l Load) longer(took, length time.Duration) Load {
	l.Events *= int(length/max(took, time.Millisecond)) + 1
	return l
}

// Kind is the type of a load.
type Kind int

const (
	// FanOut publishes events and waits for all deliveries.
	FanOut Kind = iota
	// Ingest posts events without subscribers.
	Ingest
	// Idle only looks at the memory of the connections.
	Idle
	// Herd connects all consumers at once, with resume positions, to a server that already holds
	// events. It is the only load of its scenario.
	Herd
)
