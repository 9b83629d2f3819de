package fleetload

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/auth"
)

// Form is how a server is set up, and under which load.
type Form string

// The forms.
const (
	// Deployed has TLS, a fleet and a token for each team, a synced history, a delay
	// and the default number of loops. Bun has only TLS and the delay, and NATS and
	// Centrifugo have TLS and their own histories.
	Deployed Form = "deployed"
	// Plain and TLS keep events in memory, and have one fleet without tokens.
	Plain Form = "plain"
	TLS   Form = "tls"
	// Streams is deployed too, with another load: the agents of one fleet send text as
	// they produce it, each to a few viewers. The forms above have the teams' load.
	Streams Form = "streams"
	// Distant is Streams on a relay with a slow disk, where a quiet second fleet asks questions.
	Distant Form = "distant"
)

// deployedHistoryBytes is the size that "sluice init" sets.
const deployedHistoryBytes = 1 << 30

// forms is in the order of the report.
var forms = []Form{Deployed, Streams, Distant, Plain, TLS}

func (f Form) title() string {
	return map[Form]string{
		Deployed: "Teams", Plain: "Teams in memory, plain", TLS: "Teams in memory, TLS",
		Streams: "Streams", Distant: "Streams with a second fleet and a sync of " + results.Nanos.Text(float64(distantSync)),
	}[f]
}

// isDeployed reports whether the relay has tokens and a synced history.
func (f Form) isDeployed() bool { return f == Deployed || f.hasStreams() }

func (f Form) hasStreams() bool { return f == Streams || f == Distant }

// shape returns the agents and consumers, for a fleet of that many consumers.
func (f Form) shape(consumers int) Shape {
	if f.hasStreams() {
		return streamsOf(consumers)
	}
	return shapeOf(consumers)
}

// delay returns how long routine events may wait, where they do.
func (f Form) delay() time.Duration {
	if f.hasStreams() {
		return streamDelay
	}
	return delay
}

// routineLimit returns the bound on the p99 of routine events at a sustained rate.
func (f Form) routineLimit() time.Duration {
	if f.hasStreams() {
		return streamLimit
	}
	return routineLimit
}

// fixedRates returns the rates at which CPU is compared.
func (f Form) fixedRates() []float64 {
	switch f {
	case Deployed:
		return []float64{quietRate, commonRate}
	case Streams:
		return []float64{lowStreamRate, highStreamRate}
	case Distant:
		return []float64{highStreamRate}
	}
	return []float64{commonRate}
}

// servers returns the contestants, in the order of the report.
func (f Form) servers() []contestant {
	switch f {
	case Deployed:
		return deployedServers
	case Streams:
		return streamServers
	case Distant:
		return distantServers
	case TLS:
		return tlsServers
	}
	return plainServers
}

// contestant returns one of the contestants.
func (f Form) contestant(name string) *contestant {
	all := f.servers()
	return &all[slices.IndexFunc(all, func(s contestant) bool { return s.name == name })]
}

// signingKeyFile, in a relay's directory, has the key that signs its consumers' tokens.
const signingKeyFile = "issuer.key"

// spec describes the server.
func (s setup) spec() server.Spec {
	c := s.contestant
	spec := server.Spec{Name: c.name, Program: c.program, TLS: s.form != Plain, Env: slices.Clone(c.env)}
	switch {
	case !c.isRelay() && s.form == Deployed:
		spec.Env = append(spec.Env, "BENCH_FLEETS=1") // for Bun's script
	case !c.isRelay():
	case !s.form.isDeployed():
		// A loop on a client's core would starve the client, whose lag counts as the relay's.
		loops := max(runtime.NumCPU()-s.options.Clients, 1)
		spec.Env = []string{fmt.Sprint("SLUICE_LOOPS=", loops), fmt.Sprint("AEP_MAX_SESSIONS=", 2*s.shape.Agents)}
	default:
		spec.Prepare = s.writeAccess
		spec.Env = []string{fmt.Sprintf("SLUICE_HISTORY=%dMiB", historyBytes(s.shape)>>20)}
		if c.delayed {
			spec.Env = append(spec.Env, fmt.Sprint("SLUICE_DELAY=", s.form.delay()))
		}
	}
	if s.form == Distant {
		spec.Distance.Sync = distantSync
	}
	return spec
}

// writeAccess is the server.Spec.Prepare of a relay with tokens.
func (s setup) writeAccess(_ context.Context, at *server.Server) (env []string, err error) {
	shape, access := s.shape, filepath.Join(at.Dir, "access.toml")
	if s.form == Distant {
		shape.Teams++
	}
	text := appendGrants(nil, shape)
	if s.contestant.signsTokens {
		key, table, err := newIssuerKey(access)
		if err != nil {
			return nil, err
		}
		if err := os.WriteFile(filepath.Join(at.Dir, signingKeyFile), key, 0o600); err != nil {
			return nil, err
		}
		text = append(text, table...)
	}
	return []string{"SLUICE_ACCESS=" + access}, os.WriteFile(access, text, 0o600)
}

// historyBytes lets each fleet's share hold several times what it publishes in a step.
func historyBytes(s Shape) int { return max(deployedHistoryBytes, s.Teams*6<<20) }

// tokenOf returns the token of a grant. The relay listens only on loopback.
func tokenOf(grant string) string { return "fleet-benchmark-" + grant }

const grantFormat = "[[grant]]\nname = %q\nfleet = %q\ntoken = %q\nmay = [\"publish\", \"observe\"]\n"

// appendGrants gives each team a fleet and a grant, without limits.
func appendGrants(text []byte, s Shape) []byte {
	if s.Teams >= auth.DefaultMaxFleets {
		text = fmt.Appendf(text, "max_fleets = %d\n", s.Teams+1)
	}
	for i := range s.Teams {
		team := name('t', i)
		text = fmt.Appendf(text, grantFormat, team, team, tokenOf(team))
	}
	return text
}

// initRelay has the files of "sluice init", and the teams' grants. Its name is that of the
// contestant whose consumers ask for no delay.
func initRelay(shape Shape) server.Spec {
	return server.AfterInit("", func(_ *server.Server, access string) error {
		text, err := os.ReadFile(access)
		if err != nil {
			return err
		}
		return os.WriteFile(access, appendGrants(text, shape), 0o600)
	})
}
