package fleetload

import (
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
)

// A rate is sustained while the p99 of each kind stays under its limit.
const (
	routineLimit  = time.Second
	questionLimit = 100 * time.Millisecond
)

// Latency is that of deliveries, from the event's intended time.
type Latency struct {
	P50  time.Duration `json:"p50_ns"`
	P99  time.Duration `json:"p99_ns"`
	P999 time.Duration `json:"p999_ns"`
	Max  time.Duration `json:"max_ns"`
}

// Point is the result of one step.
type Point struct {
	form   Form          // sets the limit of routine events
	bound  time.Duration // if set, the one limit of all events
	gaveUp time.Duration // as in load.Tally

	Rate float64 `json:"events_per_second"`

	All       Latency `json:"all"`
	Routine   Latency `json:"routine"`
	Questions Latency `json:"questions"`
	Errors    Latency `json:"errors"`
	Pongs     Latency `json:"pongs"`

	// SecondFleet has the questions of the quiet fleet, in the form Distant.
	SecondFleet Sample `json:"second_fleet,omitzero"`

	// Cores are CPU seconds per second of publishing.
	ServerCores    float64       `json:"server_cores"`
	ClientCores    float64       `json:"client_cores"`
	ClientLag      time.Duration `json:"client_lag_p99_ns"` // see load.Tally.Lag
	BytesPerSecond float64       `json:"bytes_per_second"`  // to consumers, without TLS's own
	MemoryBytes    int64         `json:"memory_bytes"`      // resident, after the step
	Stolen         float64       `json:"stolen"`            // the hypervisor's share of the time

	// All are per second. Writes are counted as load.Tally.Segments says, and the
	// others as load.Activity says.
	Writes     Writes  `json:"writes"`
	Needed     Writes  `json:"writes_needed"`
	WriteCalls float64 `json:"write_calls"` // only of the relay
	WakeUps    float64 `json:"wake_ups"`

	// SteadyDeliveries are those of a second, from a fifth of the step to its end.
	SteadyDeliveries float64 `json:"steady_deliveries_per_second"`

	Deliveries int64 `json:"deliveries"`
	Unread     int64 `json:"deliveries_only_counted"`
	Unanswered int64 `json:"pings_unanswered"`
	Reads      int64 `json:"reads"`
	Missing    int64 `json:"missing"` // lost, or later than maxDrain
	Repeated   int64 `json:"repeated"`
	Disordered int64 `json:"disordered"`
	Foreign    int64 `json:"foreign"`
	Corrupt    int64 `json:"corrupt"`
	ConnsLost  int64 `json:"connections_lost"`
}

func pointOf(rate float64, length time.Duration, t *load.Tally) Point {
	latency := func(h *load.Histogram) Latency {
		return Latency{h.Quantile(0.5), h.Quantile(0.99), h.Quantile(0.999), h.Max()}
	}
	var writes Writes
	for part, segments := range t.Segments {
		writes[part] = float64(segments) / length.Seconds()
	}
	var all load.Histogram
	for _, h := range t.Latency {
		all.Merge(h)
	}
	return Point{
		All: latency(&all), gaveUp: t.GaveUp,
		Rate: rate, Routine: latency(t.Latency[categoryRoutine]), Questions: latency(t.Latency[categoryQuestion]), Errors: latency(t.Latency[categoryError]),
		Pongs: latency(t.Pongs), Writes: writes, Unread: t.Unread, Unanswered: t.Unanswered,
		ClientLag: t.Lag.Quantile(0.99), BytesPerSecond: float64(t.Bytes) / length.Seconds(),
		Deliveries: t.Deliveries, Reads: t.Reads, Missing: t.Expected - t.Deliveries,
		Repeated: t.Repeated, Disordered: t.Disordered, Foreign: t.Foreign, Corrupt: t.Corrupt, ConnsLost: t.ConnsLost,
	}
}

// wrong counts the faults that no overload excuses.
func (p Point) wrong() int64 { return p.Repeated + p.Disordered + p.Foreign + p.Corrupt }

// check returns an error for a wrong delivery.
func (p Point) check() error {
	if p.wrong() > 0 {
		return fmt.Errorf("at %.0f events a second: %s", p.Rate, p.faults())
	}
	return nil
}

// complete reports whether every connection got what it was expected (FLEETLOAD-2).
func (p Point) complete() bool { return p.Missing+p.Unanswered+p.ConnsLost+p.wrong() == 0 }

func (p Point) sustained() bool {
	if p.bound > 0 {
		return p.complete() && p.gaveUp == 0 && p.All.P99 < p.bound
	}
	return p.complete() && p.Routine.P99 < p.form.routineLimit() && max(p.Questions.P99, p.SecondFleet.P99) < questionLimit
}

// disturbed reports whether the hypervisor took more than a few percent of the time.
func (p Point) disturbed() bool { return p.Stolen > results.MaxStolen }

// clientBound reports whether a step that failed spent half of a question's time
// in a client that was busy, and not only kept waiting by the server's threads.
func (p Point) clientBound() bool {
	return !p.sustained() && p.ClientLag >= questionLimit/2 && p.ClientCores >= p.ServerCores/3
}

// String returns a line of progress.
func (p Point) String() string {
	latencies := "routine " + millis(p.Routine.P99)
	if p.bound > 0 {
		latencies = "all " + millis(p.All.P99)
	}
	if p.Questions.P99 > 0 {
		latencies = "questions " + millis(p.Questions.P99) + ", " + latencies
	}
	if p.SecondFleet.Count > 0 {
		latencies += ", the second fleet " + millis(p.SecondFleet.P99)
	}
	text := fmt.Sprintf("%6.0f/s: p99 of %s; cores: server %.3f, client %.2f (lag %s); %.0f MB/s, %.0f writes/s for %.0f needed, %.0f wake-ups/s",
		p.Rate, latencies, p.ServerCores, p.ClientCores, millis(p.ClientLag),
		p.BytesPerSecond/1e6, p.Writes.toConsumers(), p.Needed.toConsumers(), p.WakeUps)
	if p.disturbed() {
		text += fmt.Sprintf("; %.0f%% stolen", 100*p.Stolen)
	}
	if !p.complete() {
		text += "; " + p.faults()
	}
	return text
}

func (p Point) faults() string {
	return fmt.Sprintf("%d deliveries missing, %d wrong, %d pings unanswered, %d connections lost", p.Missing, p.wrong(), p.Unanswered, p.ConnsLost)
}

func millis(d time.Duration) string {
	if d < 10*time.Millisecond {
		return fmt.Sprintf("%.1f ms", d.Seconds()*1e3)
	}
	return fmt.Sprintf("%.0f ms", d.Seconds()*1e3)
}
