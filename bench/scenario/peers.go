package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/report"
)

// PeerComparison sends one stream to identical consumers of the relay, Bun,
// Centrifugo and NATS.
type PeerComparison struct {
	Rounds int
	// Shrink divides the numbers of consumers.
	Shrink int
	// Length is about how long each load takes.
	Length time.Duration
	// Base is the path of a second build of the relay, or "".
	Base string
}

// The sizes of a full comparison and of a smoke test.
var (
	StandardPeerComparison = PeerComparison{Rounds: 3, Shrink: 1, Length: 3 * time.Second}
	QuickPeerComparison    = PeerComparison{Rounds: 1, Shrink: 500, Length: 200 * time.Millisecond}
)

const (
	// peerReference is the target that ratios refer to.
	peerReference = "bun"
	// oneLoop ends the name of a relay with as many threads as Bun.
	oneLoop  = "-1"
	baseName = "base"

	// maxBehind is how long after its schedule a paced load may end. A server
	// that takes longer is overloaded.
	maxBehind = 2 * time.Second
)

var errOverloaded = errors.New("overloaded")

// WithRounds returns a copy that runs n rounds.
func (c PeerComparison) WithRounds(n int) PeerComparison {
	c.Rounds = n
	return c
}

// scenarios returns the loads. The last load of each scenario is reported, under
// the scenario's name.
func (c PeerComparison) scenarios() []Scenario {
	targets := []string{sluice, sluice + oneLoop}
	if c.Base != "" {
		targets = append(targets, baseName, baseName+oneLoop)
	}
	targets = append(targets, slices.Sorted(maps.Keys(peers))...)
	row := func(name string, consumers int, title string, loads ...Load) Scenario {
		consumers /= c.Shrink
		last := &loads[len(loads)-1]
		last.Name, last.Title = name, fmt.Sprintf("%d consumers, %s", consumers, title)
		return Scenario{Name: name, Consumers: consumers, Rounds: c.Rounds, Targets: targets, Loads: loads}
	}
	paced := func(consumers, rate int) Scenario {
		events := int(float64(rate) * c.Length.Seconds())
		return row(fmt.Sprintf("%dk-at-%d", consumers/1000, rate), consumers, fmt.Sprint(rate, " events a second"),
			Load{SizeBytes: usual, Events: events, Warmup: events / 10, Rate: float64(rate)})
	}
	idle := row("10k-idle", 10_000, "idle", Load{Kind: Idle})
	idle.Settle, idle.Once = c.Length, targets
	return []Scenario{
		row("10k-batches", 10_000, fmt.Sprint("saturating in batches of ", burst),
			Load{Name: "warm-up", SizeBytes: usual, Events: burst, Window: burst, Batch: burst},
			Load{SizeBytes: usual, Events: burst, Window: burst, Batch: burst, Lasts: c.Length}),
		paced(1000, 50), paced(1000, 1000), paced(10_000, 100), idle,
	}
}

// Run writes the comparison to out as Markdown. A server that is missing or
// overloaded, or a peer that fails, gets a note instead of figures. If the relay
// fails or delivers wrongly, Run returns ErrFailed.
func (c PeerComparison) Run(ctx context.Context, o Options, out io.Writer) error {
	suite := c.scenarios()
	for _, t := range o.Targets {
		if known := suite[0].Targets; !slices.Contains(known, t) {
			return fmt.Errorf("%w: %q is not one of %s", ErrNothing, t, strings.Join(known, ", "))
		}
	}
	if err := o.check(); err != nil {
		return err
	}
	steps, err := o.plan(suite)
	if err != nil {
		return err
	}
	var results []report.Result
	hopeless := map[report.Key]bool{} // missing or overloaded in the first round
	for i, s := range steps {
		key := report.Key{Scenario: s.s.Name, Target: s.target}
		if hopeless[key] {
			continue
		}
		at := Step{Number: i + 1, Of: len(steps), Scenario: s.s.Name, Target: s.target, Round: s.round, Rounds: s.s.Rounds}
		o.tell(at)
		began := time.Now()
		r := c.stepRunner(o, s)
		err := r.judge(r.run(ctx))
		at.Done = true
		at.Took = time.Since(began)
		at.Text = r.summary(err)
		o.tell(at)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		overloaded := errors.Is(err, errOverloaded)
		if err != nil && !overloaded && r.step.target == sluice {
			return fmt.Errorf("%w: %s: %w", ErrFailed, key, err)
		}
		hopeless[key] = s.round == 1 && (overloaded || errors.Is(err, ErrUnavailable))
		last := s.s.Loads[len(s.s.Loads)-1]
		res := report.Result{Scenario: last.Name, Title: last.Title, Round: s.round, Skipped: true}
		if err == nil {
			res = r.results[len(r.results)-1]
		} else {
			res.Note = err.Error()
		}
		res.Target = s.target
		results = append(results, res)
	}
	return c.write(out, suite, results)
}

// runner returns the runner of a step, with a variant of the relay turned into
// its path and settings.
func (c PeerComparison) stepRunner(o Options, s step) *stepRunner {
	if peers[s.target] == nil {
		build, single := strings.CutSuffix(s.target, oneLoop)
		if single {
			s.s.Env = []string{"SLUICE_LOOPS=1"}
		}
		if build == baseName {
			o.Relay = c.Base
		}
		s.target = sluice
	} else if l := s.s.Loads[0]; l.Rate > 0 {
		// The relay gets the usual time, so that a loss is not taken for overload.
		l.Timeout = c.Length + c.Length/10 + maxBehind
		s.s.Loads = []Load{l}
	}
	return &stepRunner{o: &o, step: s}
}

// judge returns why a finished run of the comparison yields no figures, or nil.
// err is the run's own error.
func (r *stepRunner) judge(err error) error {
	l := r.step.s.Loads[0]
	if errors.Is(err, load.ErrTimeout) && l.Timeout > 0 && r.events > 0 {
		return errOverloaded
	}
	if err != nil {
		return err
	}
	for i := range r.results {
		switch res := &r.results[i]; {
		case res.Wrong() > 0:
			return fmt.Errorf("%d wrong deliveries", res.Wrong())
		case l.Rate > 0 && (res.Wall-maxBehind).Seconds() > float64(l.Events)/l.Rate:
			return errOverloaded
		}
	}
	return nil
}

func (c PeerComparison) write(out io.Writer, suite []Scenario, results []report.Result) error {
	var b strings.Builder
	fmt.Fprintf(&b, "# Sluice and its peers\n\n%s. WebSocket consumers of one stream, uncompressed events of %d bytes, no delay. "+
		"A name that ends in `%s` has `SLUICE_LOOPS=1`. Values are the median and range of the rounds (%d); ratios are computed "+
		"within each round. An overloaded server ends a load of %v more than %v late.\n",
		report.Describe(), usual, oneLoop, c.Rounds, c.Length, maxBehind)
	for _, s := range suite {
		measures := []report.Measure{report.CPUPerDelivery, report.P99}
		switch l := s.Loads[0]; {
		case l.Kind == Idle:
			measures = []report.Measure{report.IdleBytesPerConn}
		case l.Rate == 0:
			measures = append([]report.Measure{report.DeliveriesPerSecond}, measures...)
		}
		b.WriteString(report.SideBySide(results, s.Name, peerReference, measures...))
	}
	_, err := io.WriteString(out, b.String())
	return err
}
