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
)

const (
	// floodLabel is the part that measures the first row of the Table.
	floodLabel = "flood"
	// usualLabel stands for the parts that run if none is selected.
	usualLabel = "usual"
)

// Options configures a run.
type Options struct {
	Relay  string   // the path of the program
	Env    []string // for the relay, as NAME=value
	Peers  string   // the directory that "make peers" fills
	Client []string // the command that runs Client

	Consumers int
	Large     int // the most consumers of the part "large"
	Clients   int // processes; 0 derives it from the cores and descriptors
	Rounds    int
	Step      time.Duration // how long each rate is published

	// Budget is how long the first round's search may take before it settles for a
	// rough result; 0 is no bound.
	Budget time.Duration

	// Rates, if any, replace the search.
	Rates []float64
	// Overload takes the last of Rates for the highest rate, and adds the overload
	// that follows every search in a deployed form.
	Overload bool

	// Only selects parts: servers, forms, "usual", "variants", "large", "flood", or patterns
	// (path.Match) of SERVER-FORM. None means "usual": both deployed forms without bun-deflate
	// and the variants, and "large". For Neighbours it names rows, and none means all.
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
	Standard = Options{Consumers: StandardConsumers, Large: maxLarge, Rounds: 3, Step: 2500 * time.Millisecond, Budget: 20 * time.Second}
	Quick    = Options{Consumers: MinConsumers, Large: 2 * MinConsumers, Clients: 2, Rounds: 1, Step: 300 * time.Millisecond, Rates: []float64{commonRate}, Overload: true}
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
	Comparison []Standing `json:"comparison"` // follows from Curves

	Machine report.Machine `json:"machine"`
	Shape   Shape          `json:"fleet"`
	Streams Shape          `json:"streams"`
	Clients int            `json:"client_processes"`
	Step    time.Duration  `json:"step_ns"`
	Took    time.Duration  `json:"took_ns"`
	Curves  []*Curve       `json:"curves"`
	Large   Large          `json:"large"`
	Flood   Table          `json:"flood"`
}

// WithRounds returns a copy that runs n rounds.
func (o Options) WithRounds(n int) Options {
	o.Rounds = n
	return o
}

func (o *Options) warmUpLength() time.Duration { return min(o.Step, time.Second) }

// fixedStep is the length of a step at one of a form's fixed rates.
func (o *Options) fixedStep() time.Duration { return o.Step * 3 / 2 }

// budget is less after the first round, since later searches begin near their result.
func (o *Options) budget(round int) time.Duration {
	if round > 1 {
		return o.Budget * 3 / 4
	}
	return o.Budget
}

// longStep is the length of an overload, and of the step of Large.
func (o *Options) longStep() time.Duration { return 2 * o.Step }

// floodStep is long enough for its questions.
func (o *Options) floodStep() time.Duration { return 3 * o.Step }

// parts is what a run measures.
type parts struct {
	stages []*stage      // in each round
	large  []*contestant // once
	flood  bool
}

// planned returns the planned duration of a run whose searches have a budget.
func (o *Options) planned(of parts) (sum time.Duration) {
	for _, s := range of.stages {
		for round := 1; round <= o.Rounds; round++ {
			sum += s.planned(round)
		}
	}
	sum += time.Duration(len(of.large)) * (o.warmUpLength() + o.longStep())
	if of.flood { // two rows, and half a step alone
		sum += 2*(o.warmUpLength()+o.floodStep()) + o.floodStep()/2
	}
	return sum.Round(time.Second)
}

func (o *Options) logf(format string, args ...any) {
	_, _ = fmt.Fprintf(o.Progress, format+"\n", args...)
}

// Run measures each selected server in each round, in alternating order. A part
// that is missing or fails gets a note, and the others go on. Results come with
// ErrRelay, and with the context's error as far as the run got. They are nil with
// any other error.
func Run(ctx context.Context, o Options) (*Results, error) {
	selected, err := o.plan()
	if err != nil {
		return nil, err
	}
	shape, began := shapeOf(o.Consumers), time.Now()
	connections := 0
	if selected.flood {
		connections = shape.connections()
	}
	for _, s := range selected.stages {
		connections = max(connections, s.form.shape(o.Consumers).connections())
	}
	if o.Clients, err = readLimits().fit(connections, o.Clients); err != nil {
		return nil, err
	}
	if _, err := exec.LookPath(o.Relay); err != nil {
		return nil, err
	}
	r := &Results{Machine: report.Describe(), Shape: shape, Streams: streamsOf(o.Consumers), Clients: o.Clients, Step: o.Step}
	r.Flood = Table{Shape: shape, Step: o.floodStep()}
	if len(o.Rates) == 0 && o.Budget > 0 {
		o.logf("the steps are planned to take %v; connecting adds to that", o.planned(selected))
	}
	failed := r.addRounds(ctx, selected.stages, o.Rounds)
	if len(selected.large) > 0 && ctx.Err() == nil {
		failed = cmp.Or(failed, r.Large.measure(ctx, o, selected.large))
	}
	if selected.flood && ctx.Err() == nil {
		acts, _ := actsNamed([]string{floodAct}) // it exists
		failed = cmp.Or(failed, r.Flood.addRound(ctx, &o, acts))
	}
	r.Took = time.Since(began).Round(time.Second)
	r.Comparison = r.standings()
	return r, cmp.Or(ctx.Err(), failed)
}

// addRounds measures the stages until the context ends. It returns the relay's first failure.
func (r *Results) addRounds(ctx context.Context, stages []*stage, rounds int) (failed error) {
	for round := 1; round <= rounds; round++ {
		for _, s := range stages {
			c := &Curve{Server: s.contestant.name, Form: s.form, Round: round}
			err := s.measure(ctx, c, r.curve(c.Server, c.Form))
			if ctx.Err() != nil {
				return failed
			}
			failed = cmp.Or(failed, s.note(c, err))
			r.Curves = append(r.Curves, c)
		}
		slices.Reverse(stages)
	}
	return failed
}

// note records in c why it ended early, if it did. It returns ErrRelay if the server is the relay.
func (s *stage) note(c *Curve, err error) error {
	if err == nil {
		return nil
	}
	c.Note = err.Error()
	s.options.logf("%-21s %v", s.label(), err)
	if !s.contestant.isRelay() {
		return nil
	}
	return fmt.Errorf("%w: %s: %w", ErrRelay, s.label(), err)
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
		return fmt.Errorf("%w: there must be at least %d consumers, not %d", ErrOptions, MinConsumers, o.Consumers)
	case o.Step < 100*time.Millisecond || o.Step > time.Hour:
		return fmt.Errorf("%w: a step must take 100ms to 1h, not %v", ErrOptions, o.Step)
	case slices.ContainsFunc(o.Rates, func(r float64) bool { return !(r >= 1 && r*o.Step.Seconds() <= maxEvents) }):
		return fmt.Errorf("%w: a rate must be at least 1 event a second, and at most %d a step", ErrOptions, maxEvents)
	}
	return nil
}

// plan checks the options and returns the parts that they select.
func (o *Options) plan() (selected parts, err error) {
	if err := o.check(); err != nil {
		return parts{}, err
	}
	used := map[string]bool{}
	wants := func(usual bool, names ...string) bool {
		wanted := usual && len(o.Only) == 0
		if usual {
			names = append(names, usualLabel)
		}
		for _, pattern := range o.Only {
			for _, name := range names {
				if ok, _ := path.Match(pattern, name); ok {
					wanted, used[pattern] = true, true
				}
			}
		}
		return wanted
	}
	for _, form := range forms {
		for _, each := range form.servers() {
			s := &stage{options: o, contestant: &each, form: form}
			names := []string{s.label(), s.contestant.name, string(form)}
			if s.contestant.isVariant {
				names = append(names, variantsLabel)
			}
			if wants(form.isDeployed() && !s.contestant.onRequest, names...) {
				selected.stages = append(selected.stages, s)
			}
		}
	}
	for _, name := range largeServers {
		if wants(true, name+"-"+largeLabel, largeLabel) {
			selected.large = append(selected.large, Deployed.contestant(name))
		}
	}
	selected.flood = wants(false, floodLabel)
	var names []string
	for _, s := range slices.Concat(deployedServers, memoryServers) {
		if !slices.Contains(names, s.name) {
			names = append(names, s.name)
		}
	}
	for _, pattern := range o.Only {
		if !used[pattern] {
			return parts{}, fmt.Errorf("%w: no part matches %q: name usual, variants, deployed, streams, large, plain, tls, flood, or one of %s, alone or as SERVER-FORM",
				ErrOptions, pattern, strings.Join(names, ", "))
		}
	}
	return selected, nil
}

// curve returns a server's round with the median highest rate, nil if none ran.
func (r *Results) curve(contestant string, f Form) *Curve {
	rounds := r.rounds(contestant, f)
	if len(rounds) == 0 {
		return nil
	}
	slices.SortStableFunc(rounds, func(a, b *Curve) int { return cmp.Compare(a.Highest, b.Highest) })
	return rounds[len(rounds)/2]
}

// rounds returns a server's curves that have a step.
func (r *Results) rounds(contestant string, f Form) []*Curve {
	return slices.DeleteFunc(slices.Clone(r.Curves), func(c *Curve) bool {
		return c.Server != contestant || c.Form != f || len(c.Fixed)+len(c.Points) == 0
	})
}
