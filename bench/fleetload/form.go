package fleetload

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"time"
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
	// they produce it, each to a few viewers. The other forms have the teams' load.
	Streams Form = "streams"
)

// deployedHistoryBytes is the size that "sluice init" sets.
const deployedHistoryBytes = 1 << 30

// forms is in the order of the report.
var forms = []Form{Deployed, Streams, Plain, TLS}

func (f Form) title() string {
	return map[Form]string{Deployed: "Teams", Plain: "Teams in memory, plain", TLS: "Teams in memory, TLS", Streams: "Streams"}[f]
}

// isDeployed reports whether the relay has tokens and a synced history.
func (f Form) isDeployed() bool { return f == Deployed || f == Streams }

// shape returns the agents and consumers, for a fleet of that many consumers.
func (f Form) shape(consumers int) Shape {
	if f == Streams {
		return streamsOf(consumers)
	}
	return shapeOf(consumers)
}

// delay returns how long routine events may wait, where they do.
func (f Form) delay() time.Duration {
	if f == Streams {
		return streamDelay
	}
	return delay
}

// routineLimit returns the bound on the p99 of routine events at a sustained rate.
func (f Form) routineLimit() time.Duration {
	if f == Streams {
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
	}
	return memoryServers
}

// server returns one of the contestants.
func (f Form) contestant(name string) *contestant {
	all := f.servers()
	return &all[slices.IndexFunc(all, func(s contestant) bool { return s.name == name })]
}

// environment returns a server's variables. For one with a history, it makes s.dir,
// and for one with signed tokens s.signingKey.
func (s *stage) environment(shape Shape) (env []string, err error) {
	o := s.options
	_, keeps := s.contestant.dialect.(keeper)
	switch {
	case keeps:
		s.dir, err = os.MkdirTemp("", "sluicebench")
		return append([]string{"BENCH_DATA=" + strconv.Quote(s.dir)}, s.contestant.env...), err // NATS parses the value
	case !s.contestant.isRelay() && s.form == Deployed:
		return slices.Concat(s.contestant.env, []string{"BENCH_FLEETS=1"}), nil
	case !s.contestant.isRelay():
		return s.contestant.env, nil
	case !s.form.isDeployed():
		// A loop on a client's core would starve the client, whose lag counts as the relay's.
		loops := fmt.Sprint("SLUICE_LOOPS=", max(runtime.NumCPU()-o.Clients, 1))
		return append([]string{loops, fmt.Sprint("AEP_MAX_SESSIONS=", 2*shape.Agents)}, o.Env...), nil
	}
	s.dir, err = os.MkdirTemp("", "sluicebench")
	if err != nil {
		return nil, err
	}
	history := max(deployedHistoryBytes, historyBytes(shape))
	if s.act != "" {
		history = historyBytes(shape)
	}
	access := filepath.Join(s.dir, "access.toml")
	env = []string{
		"SLUICE_ACCESS=" + access,
		"SLUICE_DATA=" + filepath.Join(s.dir, "data"),
		fmt.Sprintf("SLUICE_HISTORY=%dMiB", history>>20),
		"AEP_MAX_SESSIONS=500", // the default, which scenario.Launch overrides
	}
	if s.contestant.delayed {
		env = append(env, fmt.Sprint("SLUICE_DELAY=", s.form.delay()))
	}
	var issuerTable []byte
	if s.contestant.signsTokens {
		s.signingKey, issuerTable, err = newIssuerKey(access)
		if err != nil {
			return nil, err
		}
	}
	return append(env, o.Env...), os.WriteFile(access, append(accessFile(shape), issuerTable...), 0o600)
}

// historyBytes is small enough for a noisy fleet to fill in seconds. A fleet's
// share still holds several times what it publishes in a step.
func historyBytes(s Shape) int { return max(32<<20, s.Teams*6<<20) }

// tokenOf returns the token of a grant. The relay listens only on loopback.
func tokenOf(grant string) string { return "fleet-benchmark-" + grant }

// accessFile gives each team a fleet and a grant, without limits.
func accessFile(s Shape) []byte {
	const grant = "[[grant]]\nname = %q\nfleet = %q\ntoken = %q\nmay = [\"publish\", \"observe\"]\n"
	text := fmt.Appendf(nil, "max_fleets = %d\n", max(256, s.Teams+1))
	for i := range s.Teams {
		team := name('t', i)
		text = fmt.Appendf(text, grant, team, team, tokenOf(team))
	}
	return fmt.Appendf(text, grant, noisyGrant, name('t', noisyTeam), tokenOf(noisyGrant))
}
