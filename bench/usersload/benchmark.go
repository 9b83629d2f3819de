package usersload

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// Users is the benchmark's options.
type Users struct {
	Relay, Base string   // the paths of the relay, and of a second build or ""
	Only        []string // names of rows or their group, and of servers; without any of a kind, all run
	BaseTree    string   // a checkout whose clients are measured beside the working directory's, or ""

	rounds       int
	step         time.Duration // of a row without large events
	audience     int           // subscribers of a large event
	large        int           // large events in a step
	clientRounds int
	maxBurst     int             // events
	built        map[string]bool // the paths of the Go programs that this run has compiled
}

// The usual sizes, and those of a smoke test.
var (
	Standard = Users{rounds: 2, step: 3 * time.Second, audience: 1000, large: 3, clientRounds: 3, maxBurst: 25_000}
	Quick    = Users{rounds: 1, step: 300 * time.Millisecond, audience: 20, large: 1, clientRounds: 1, maxBurst: 1200}
)

var (
	largeEnd   = results.Measure{Name: "large event's last delivery", Unit: results.Nanos}
	peakMemory = results.Measure{Name: "peak memory", Unit: results.Bytes}
)

const method = `In the first four rows, all servers have TLS, and only the relay keeps a history: NATS has no JetStream. Each session has its own publishing
socket. Latency counts from the scheduled send time.

- **quiet**, with the settings of init: 100 events a second of about 600 bytes go to 10 subscribers.
- **deltas**, with the settings of init: 100 sessions each send 100 small events a second to two subscribers.
- **large-50kb** and **large-1mb**, with the settings of up: ten sessions send such deltas. Another
  sends 50 KB each second, or 1 MB every 4 s, to %d other subscribers, so that they do not overlap. The percentiles are those
  of the deltas, and the last delivery is the median of the large events.`

// row is one line of the summary.
type row struct {
	runner.Load
	group string // selects it with others in Users.Only
	goals []results.Goal
}

func (r *row) key(server string) results.Key { return results.Key{Load: r.Name, Server: server} }

func (r *row) isCalled(name string) bool { return name == r.Name || name == r.group }

// Benchmark returns the rows and servers that u selects.
func (u Users) Benchmark() (runner.Benchmark, error) {
	b := runner.Benchmark{Rounds: u.rounds, Layout: results.Layout{
		Name: "users", Title: "With the settings that users get", Method: fmt.Sprintf(method, u.audience) + clientsMethod,
	}}
	u.built = map[string]bool{}
	rows := append(u.rows(), u.clientRows()...)
	var onlyRows, onlyServers []string
	for _, name := range u.Only {
		isServer := func(s server.Spec) bool { return s.Name == name }
		switch {
		case slices.ContainsFunc(rows, func(r row) bool { return r.isCalled(name) }):
			onlyRows = append(onlyRows, name)
		case slices.ContainsFunc(rows, func(r row) bool { return slices.ContainsFunc(r.Servers, isServer) }):
			onlyServers = append(onlyServers, name)
		default:
			return b, fmt.Errorf("%w: no row or server is called %q", runner.ErrOptions, name)
		}
	}
	isOmitted := func(s server.Spec) bool { return onlyServers != nil && !slices.Contains(onlyServers, s.Name) }
	for _, r := range rows {
		if onlyRows == nil || slices.ContainsFunc(onlyRows, r.isCalled) {
			r.Servers = slices.DeleteFunc(r.Servers, isOmitted)
			b.Loads = append(b.Loads, r.Load)
			b.Goals = append(b.Goals, r.goals...)
		}
	}
	return b, nil
}

func (u Users) rows() []row {
	undelayed := initRelay(u.Relay).Named(noDelayName)
	undelayed.Title, undelayed.Pinned = "Sluice, SLUICE_DELAY=0", []string{"SLUICE_DELAY=0"}
	quiet := u.steadyRow("quiet", lone, append(u.servers(initRelay), undelayed))
	quiet.aim("median against no delay", results.P50, 1.2, noDelayName)

	busy := u.steadyRow("deltas", deltas(100), u.servers(initRelay))
	busy.aim("median", results.P50, float64(50*time.Millisecond))

	// On two cores, a server takes 2 to 3 s to carry 1 MB to 1,000 subscribers.
	return []row{quiet, busy, u.largeRow("large-50kb", 50_000, time.Second), u.largeRow("large-1mb", 1_000_000, 4*time.Second)}
}

var lone = traffic{name: "quiet", sessions: 1, subscribers: 10, rate: 100, textBytes: 350}

func deltas(sessions int) traffic {
	return traffic{name: "delta", sessions: sessions, subscribers: 2, rate: 100 * float64(sessions), textBytes: 30}
}

func (u Users) steadyRow(name string, tr traffic, servers []server.Spec) row {
	play := func(ctx context.Context, t *runner.Trial) error { return measureSteady(ctx, t, name, tr, u.step) }
	return row{Load: runner.Load{Name: name, Servers: servers, Open: runner.EachRound(play)}}
}

func (u Users) largeRow(name string, textBytes int, every time.Duration) row {
	every = min(every, 2*u.step)
	large := traffic{name: "large", sessions: 1, subscribers: u.audience, rate: 1 / every.Seconds(), textBytes: textBytes}
	play := func(ctx context.Context, t *runner.Trial) error {
		return measureLarge(ctx, t, name, deltas(10), large, time.Duration(u.large)*every)
	}
	r := row{Load: runner.Load{Name: name, Servers: u.servers(upRelay), Open: runner.EachRound(play)}}
	r.aim("p99 of small events against the better peer", results.P99, 1.0/3, natsName, centrifugoName)
	r.aim("last delivery against the base", largeEnd, 1.5, baseName)
	return r
}

// aim adds an upper bound for the relay's figure, or for its ratio to the best of some servers.
func (r *row) aim(title string, m results.Measure, bound float64, against ...string) {
	g := results.Goal{Title: r.Name + ": " + title, Measure: m, Of: r.key(relayName), Limit: results.AtMost, Bound: bound}
	for _, name := range against {
		g.Against = append(g.Against, r.key(name))
	}
	r.goals = append(r.goals, g)
}
