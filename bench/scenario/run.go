package scenario

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/report"
)

const (
	// loadTimeout bounds one load. A rival that exceeds it has lost events.
	loadTimeout    = 60 * time.Second
	connectTimeout = 60 * time.Second
)

// ErrFailed means that the relay failed under a load.
var ErrFailed = errors.New("scenario: failed")

// Run runs the selected scenarios and returns the results in measurement order.
// A failed load yields a result without numbers. If the relay failed, Run
// finishes the other loads and returns ErrFailed.
func Run(ctx context.Context, o Options) ([]report.Result, error) { return run(ctx, o, Suite()) }

func run(ctx context.Context, o Options, suite []Scenario) ([]report.Result, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	steps, err := o.plan(suite)
	if err != nil {
		return nil, err
	}
	var results []report.Result
	var failed error
	missing := map[string]bool{} // targets that cannot run here
	for i, s := range steps {
		if missing[s.target] {
			continue
		}
		at := Step{
			Number: i + 1, Of: len(steps), Scenario: s.s.Name, Target: s.target, Round: s.round, Rounds: s.s.Rounds,
		}
		o.tell(at)
		began := time.Now()
		r := &stepRunner{o: &o, step: s}
		err := r.run(ctx)
		if ctx.Err() != nil {
			return results, ctx.Err()
		}
		missing[s.target] = errors.Is(err, ErrUnavailable)
		results = append(results, r.finish(err)...)
		if err != nil && s.target == report.TargetSluice {
			failed = errors.Join(failed, fmt.Errorf("%w: %s: %w", ErrFailed, s.s.Name, err))
		}
		at.Done = true
		at.Took = time.Since(began)
		at.Text = r.summary(err)
		o.tell(at)
	}
	return results, failed
}

func (o *Options) tell(s Step) {
	if o.Progress != nil {
		o.Progress(s)
	}
}

// runner runs one step.
type stepRunner struct {
	o    *Options
	step step

	t        target
	launched *launched
	client   *load.Client
	baseRSS  int64   // of the server without connections
	idleRSS  int64   // with all connections idle
	idleHeap float64 // that the connections added, if Scenario.Heap
	events   int     // published so far
	ended    bool    // the server was gone before it was stopped
	results  []report.Result
}

// open starts the server and makes a client.
func (r *stepRunner) open(ctx context.Context) (err error) {
	s := &r.step.s
	r.t = targetOf(r.step.target)
	if r.launched, err = start(ctx, r.o, r.t, s.TLS, slices.Concat(r.o.Env, s.Env)); err != nil {
		return err
	}
	r.client, err = load.New(load.Options{Addr: r.launched.addr, TLS: r.launched.tls, Timeout: connectTimeout, AllAtOnce: s.Herd})
	if err != nil {
		r.launched.stop()
	}
	return err
}

// close undoes open.
func (r *stepRunner) close() {
	r.client.Close()
	r.ended = !r.launched.process.Alive()
	r.launched.stop()
}

// run runs all loads of the step.
func (r *stepRunner) run(ctx context.Context) error {
	s := &r.step.s
	if err := r.open(ctx); err != nil {
		return err
	}
	defer r.close()
	if s.Herd {
		return r.herd(ctx)
	}
	if err := r.connect(ctx); err != nil {
		return err
	}
	for _, l := range s.Loads {
		if l.Lasts > 0 {
			l.Events = l.longer(r.results[len(r.results)-1].Wall, l.Lasts).Events
		}
		if err := r.load(ctx, l); err != nil {
			return fmt.Errorf("%s: %w", l.Name, err)
		}
		if r.o.During == nil || r.step.target != report.TargetSluice || l.Name == "" || l.Kind == Idle {
			continue
		}
		if err := r.load(ctx, l.longer(r.results[len(r.results)-1].Wall, r.o.Length)); err != nil {
			return fmt.Errorf("%s, watched: %w", l.Name, err)
		}
	}
	return nil
}

// load puts one load on the connections.
func (r *stepRunner) load(ctx context.Context, l Load) error {
	switch l.Kind {
	case Ingest:
		return r.ingest(ctx, l)
	case Idle:
		r.idle(l)
		return nil
	default:
		return r.fanOut(ctx, l)
	}
}

// connect opens the consumers and waits until the server has settled.
func (r *stepRunner) connect(ctx context.Context) (err error) {
	s := &r.step.s
	if s.Consumers == 0 {
		return nil
	}
	baseHeap, err := r.liveHeap()
	if err != nil {
		return err
	}
	if r.baseRSS, err = sum(r.launched, load.RSSBytes); err != nil {
		return err
	}
	if _, err = r.client.Connect(ctx, r.classes()); err != nil {
		return err
	}
	select { // let the server become idle before measuring
	case <-time.After(s.Settle):
	case <-ctx.Done():
		return ctx.Err()
	}
	if r.idleRSS, err = sum(r.launched, load.RSSBytes); err != nil {
		return err
	}
	heap, err := r.liveHeap()
	r.idleHeap = heap - baseHeap
	return err
}

// liveHeap returns 0 unless the scenario asks for it and the target is the relay.
func (r *stepRunner) liveHeap() (float64, error) {
	if !r.step.s.Heap || r.step.target != report.TargetSluice {
		return 0, nil
	}
	return r.launched.liveHeap()
}

// result begins the result of one load.
func (r *stepRunner) result(l Load) report.Result {
	s := &r.step.s
	res := report.Result{
		Scenario: l.Name, Title: l.Title, Target: r.step.target, Round: r.step.round,
		Consumers: s.Consumers, SizeBytes: l.SizeBytes, Window: l.Window, Rate: l.Rate,
	}
	if s.Consumers > 0 {
		v := float64(r.idleRSS-r.baseRSS) / float64(s.Consumers+s.Stalled)
		res.IdleBytesPerConn = &v
	}
	return res
}

// heapPerConn is the key in Result.Extra for Scenario.Heap.
const heapPerConn = "heap_bytes_per_conn"

func (r *stepRunner) idle(l Load) {
	res := r.result(l)
	if r.idleHeap != 0 {
		res.Extra = map[string]float64{heapPerConn: r.idleHeap / float64(res.Consumers)}
	}
	r.results = append(r.results, res)
}

// finish returns the results, with a note for each load that produced none.
func (r *stepRunner) finish(err error) []report.Result {
	if err == nil {
		return r.results
	}
	note := err.Error()
	if r.ended {
		note += "; the server has ended: " + r.launched.process.Tail()
	}
	for _, l := range r.step.s.Loads {
		if l.Name == "" || r.has(l.Name) {
			continue
		}
		res := r.result(l)
		res.IdleBytesPerConn = nil
		res.Skipped = true
		res.Note = note
		r.results = append(r.results, res)
	}
	return r.results
}

func (r *stepRunner) has(name string) bool {
	for i := range r.results {
		if r.results[i].Scenario == name {
			return true
		}
	}
	return false
}
