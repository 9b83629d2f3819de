package fleetload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/bench/report"
	"github.com/sluice-relay/sluice/bench/scenario"
)

// floodLabel is the part that measures the first row of the Table.
const floodLabel = "flood"

// Options configures a run.
type Options struct {
	Relay  string   // the path of the program
	Env    []string // for the relay, as NAME=value
	Peers  string   // the directory that "make peers" fills
	Client []string // the command that runs Client

	Consumers int
	Clients   int // processes; 0 derives it from the cores and descriptors
	Rounds    int
	Step      time.Duration // how long each rate is published

	// Budget bounds the bisections of a round, which share it; 0 is no bound.
	Budget time.Duration

	// Rates, if any, replace the search.
	Rates []float64

	// Only selects parts: servers, "plain", "tls", "flood", or patterns (path.Match)
	// of SERVER-TRANSPORT. For Neighbours it names rows. None means all.
	Only []string

	Progress io.Writer

	// During, if set, runs in its own goroutine during each step of the relay. It
	// gets the part's name and the admin listener, and the step waits for it.
	During func(part, admin string)
	// ClientProfiles is a directory for the client's CPU profiles, "" for none.
	ClientProfiles string
}

// The full run, and a smoke test with meaningless figures.
var (
	Standard = Options{Consumers: StandardConsumers, Rounds: 1, Step: 2500 * time.Millisecond, Budget: 400 * time.Second}
	Quick    = Options{Consumers: MinConsumers, Clients: 2, Rounds: 1, Step: 300 * time.Millisecond, Rates: []float64{commonRate}}
)

// Errors that callers may branch on.
var (
	// ErrOptions means that the options ask for nothing, or for the impossible.
	ErrOptions = errors.New("bad options")
	// ErrRelay comes with results: the relay did not run, or delivered incorrectly.
	ErrRelay = errors.New("the relay failed")
)

// Results is all that a run measured.
type Results struct {
	Machine report.Machine `json:"machine"`
	Shape   Shape          `json:"fleet"`
	Clients int            `json:"client_processes"`
	Step    time.Duration  `json:"step_ns"`
	Took    time.Duration  `json:"took_ns"`
	Curves  []*Curve       `json:"curves"`
	Flood   Table          `json:"flood"`

	searched bool
}

// WithRounds returns a copy that runs n rounds.
func (o Options) WithRounds(n int) Options {
	o.Rounds = n
	return o
}

func (o *Options) logf(format string, args ...any) {
	_, _ = fmt.Fprintf(o.Progress, format+"\n", args...)
}

// Run measures each selected server. A peer that is missing or fails gets a note.
// Results are nil with any error but ErrRelay.
func Run(ctx context.Context, o Options) (*Results, error) {
	stages, flood, err := o.plan()
	if err != nil {
		return nil, err
	}
	shape, began := shapeOf(o.Consumers), time.Now()
	if o.Clients, err = readLimits().fit(shape.connections(), o.Clients); err != nil {
		return nil, err
	}
	if _, err := exec.LookPath(o.Relay); err != nil {
		return nil, err
	}
	r := &Results{Machine: report.Describe(), Shape: shape, Clients: o.Clients, Step: o.Step, searched: len(o.Rates) == 0}
	r.Flood = Table{Shape: shape, Step: 3 * o.Step} // for enough questions
	var failed error
	for round := 1; round <= o.Rounds; round++ {
		end := time.Now().Add(o.Budget)
		for i, s := range stages {
			c := &Curve{Server: s.server.name, TLS: s.secure, Round: round}
			err := r.measure(ctx, s, c, time.Now().Add(time.Until(end)/time.Duration(len(stages)-i)))
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			if err != nil {
				c.Note = err.Error()
				o.logf("%-18s %v", s.label(), err)
			}
			if err != nil && s.server.isRelay() {
				failed = cmp.Or(failed, fmt.Errorf("%w: %s: %w", ErrRelay, s.label(), err))
			}
			r.Curves = append(r.Curves, c)
		}
		if flood {
			selected, _ := actsNamed([]string{floodAct}) // it exists
			failed = cmp.Or(failed, r.Flood.addRound(ctx, &o, selected))
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
		}
	}
	r.Took = time.Since(began).Round(time.Second)
	return r, failed
}

// usualRate is what the fleets publish while one of them is noisy.
func (o *Options) usualRate() float64 {
	if len(o.Rates) > 0 {
		return o.Rates[0]
	}
	return commonRate
}

// check returns ErrOptions for a size, step or rate that cannot be measured.
func (o *Options) check() error {
	switch {
	case o.Consumers < MinConsumers:
		return fmt.Errorf("%w: a fleet needs at least %d consumers, not %d", ErrOptions, MinConsumers, o.Consumers)
	case o.Step < 100*time.Millisecond || o.Step > time.Hour:
		return fmt.Errorf("%w: a step must take 100ms to 1h, not %v", ErrOptions, o.Step)
	case slices.ContainsFunc(o.Rates, func(r float64) bool { return !(r >= 1 && r*o.Step.Seconds() <= maxEvents) }):
		return fmt.Errorf("%w: a rate must be at least 1 event a second, and at most %d a step", ErrOptions, maxEvents)
	}
	return nil
}

// plan checks the options and returns the parts that they select.
func (o *Options) plan() (stages []*stage, flood bool, err error) {
	if err := o.check(); err != nil {
		return nil, false, err
	}
	used := map[string]bool{}
	wants := func(names ...string) bool {
		wanted := len(o.Only) == 0
		for _, pattern := range o.Only {
			for _, name := range names {
				if ok, _ := path.Match(pattern, name); ok {
					wanted, used[pattern] = true, true
				}
			}
		}
		return wanted
	}
	var names []string
	for _, transport := range []string{"plain", "tls"} {
		for i := range servers {
			if s := (&stage{options: o, server: &servers[i], secure: transport == "tls"}); wants(s.label(), s.server.name, transport) {
				stages = append(stages, s)
			}
			names = append(names, servers[i].name)
		}
	}
	flood = wants(floodLabel)
	for _, pattern := range o.Only {
		if !used[pattern] {
			return nil, false, fmt.Errorf("%w: no part matches %q: name plain, tls, flood, or one of %s, alone or with -plain or -tls",
				ErrOptions, pattern, strings.Join(names[:len(servers)], ", "))
		}
	}
	return stages, flood, nil
}

// measure fills in a curve. Past the deadline, it only finds the limit roughly.
func (r *Results) measure(ctx context.Context, s *stage, c *Curve, deadline time.Time) error {
	defer s.close()
	o := s.options
	step := func(rate float64) error {
		p, err := s.step(ctx, rate)
		if errors.Is(err, scenario.ErrUnavailable) {
			return fmt.Errorf("%s is not installed", s.server.title)
		} else if err != nil {
			return err
		}
		if c.add(p); p.wrong() > 0 {
			return fmt.Errorf("at %.0f events a second: %s", rate, p.faults())
		}
		return nil
	}
	rates := o.Rates
	if len(rates) == 0 {
		for {
			rate := c.nextRate(s.server.firstRate, o.Budget > 0 && time.Now().After(deadline))
			if rate == 0 {
				break
			}
			if err := step(rate); err != nil {
				return err
			}
		}
		rates = r.comparedRates(s.server, c)
	}
	for _, rate := range rates {
		if err := step(rate); err != nil {
			return err
		}
	}
	return nil
}

// comparedRates returns the rates at which CPU is compared and that the search
// has not tried. No server is driven far beyond its limit.
func (r *Results) comparedRates(s *server, c *Curve) []float64 {
	rates := []float64{commonRate}
	if peer := r.bestPeer(c.TLS); peer != nil && s.isRelay() {
		rates = append(rates, peer.Highest)
	}
	if peer := r.curve("bun-delay", c.TLS); peer != nil && peer.Highest > 0 && s.isRelay() && s.delayed {
		rates = append(rates, peer.Highest)
	}
	slices.Sort(rates)
	return slices.DeleteFunc(slices.Compact(rates), func(rate float64) bool {
		_, tried := c.at(rate)
		return tried || rate > 4*c.Highest
	})
}

// curve returns a server's round with the median highest rate, nil if none ran.
func (r *Results) curve(server string, secure bool) *Curve {
	rounds := r.rounds(server, secure)
	if len(rounds) == 0 {
		return nil
	}
	return rounds[len(rounds)/2]
}

// rounds returns a server's curves by their highest rate.
func (r *Results) rounds(server string, secure bool) []*Curve {
	rounds := slices.DeleteFunc(slices.Clone(r.Curves), func(c *Curve) bool {
		return c.Server != server || c.TLS != secure || len(c.Points) == 0
	})
	slices.SortFunc(rounds, func(a, b *Curve) int { return int(a.Highest - b.Highest) })
	return rounds
}

// bestPeer returns the fastest peer as it comes, nil if none sustained a rate.
func (r *Results) bestPeer(secure bool) (best *Curve) {
	for _, s := range servers {
		if c := r.curve(s.name, secure); c != nil && !s.isRelay() && !s.delayed && c.Highest > 0 && (best == nil || c.Highest > best.Highest) {
			best = c
		}
	}
	return best
}
