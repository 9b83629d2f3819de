package fleetload

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
)

const (
	checkEvery    = 100 * time.Millisecond
	newProbeEvery = time.Second
)

// returnTrial is one server in one round of a Return. It belongs to one goroutine.
type returnTrial struct {
	*runner.Trial
	title      string // of the runner's load
	options    *Return
	contestant resumer

	at      deployment
	load    *returnLoad
	reset   context.CancelFunc // ends the readers' connections
	probes  int                // made so far
	stayed  *reader            // the probe that never leaves
	counted faults             // in the cases so far

	connecting time.Duration // CPU time
	staying    float64       // cores
}

func (t *returnTrial) run(ctx context.Context, trial *runner.Trial) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t.Trial = trial
	t.at.nodes = append(t.at.nodes, t.Server)
	t.at.used = map[int]time.Duration{}
	t.Close(func() { t.at.shutdown(t.at.nodes, 0) }) // the data is deleted, so there is no drain to wait for
	if err := t.contestant.open(ctx, t.options, t.Server); err != nil {
		return err
	}
	t.load, err = newReturnLoad(t.options, t.contestant, &t.at)
	if err != nil {
		return err
	}
	t.Close(t.load.running.Wait)
	if t.options.backlog != nil {
		return t.catchUp(ctx, t.title)
	}
	if err := t.connect(ctx); err != nil {
		return fmt.Errorf("connecting: %w", err)
	}
	if err := t.stay(ctx); err != nil {
		return fmt.Errorf("before any reader left: %w", err)
	}
	for _, c := range returnCases {
		if !slices.Contains(t.options.Cases, c) || (c == caseMove && t.Spec.Name != clusterName) {
			continue
		}
		if c == caseRestart && t.Spec.Name == volatileName {
			if t.Round == 1 {
				t.Note(c, "left out, because a restart loses its history")
			}
			continue
		}
		if err := t.measure(ctx, c); err != nil {
			return fmt.Errorf("%s: %w", c, err)
		}
	}
	return nil
}

// connect measures the readers' first connections, without events.
func (t *returnTrial) connect(ctx context.Context) error {
	l := t.load
	defer t.startProfile("connect")()
	began := time.Now()
	cpu, own := t.at.cpu(), ownCPU()
	t.startReaders(ctx)
	if err := t.await(ctx, t.options.Spread, t.notCurrent); err != nil {
		return err
	}
	t.connecting = t.at.cpu() - cpu
	t.Record("connect", currentAfter.Time(time.Since(began)), returnCPU.Time(t.connecting),
		readersCPU.Time(ownCPU()-own), failedAttempts.Of(float64(l.retries.Swap(0))))
	return nil
}

// startReaders keeps the readers connected until ctx ends.
func (t *returnTrial) startReaders(ctx context.Context) {
	l := t.load
	t.sendAway(ctx, absence{spread: t.options.Spread})
	for i := range l.readers {
		l.running.Go(func() { l.read(ctx, i) })
	}
}

// stay starts publishing, and measures what connected readers cost.
func (t *returnTrial) stay(ctx context.Context) error {
	l := t.load
	source, err := newEvents(l.shape)
	if err != nil {
		return err
	}
	t.stayed, err = t.startProbe(ctx)
	if err != nil {
		return err
	}
	l.began = time.Now()
	l.running.Go(func() { l.publish(ctx, source) })
	pause(ctx, t.options.Steady/3) // a warm-up
	began, cpu := time.Now(), t.at.cpu()
	pause(ctx, t.options.Steady)
	t.staying = (t.at.cpu() - cpu).Seconds() / time.Since(began).Seconds()
	return t.await(ctx, 0, t.notCurrent)
}

// measure plays one case, and records its figures.
func (t *returnTrial) measure(ctx context.Context, c string) error {
	l := t.load
	left := time.Now()
	cpu, own := t.at.cpu(), ownCPU()
	if err := t.interrupt(ctx, c); err != nil {
		return err
	}
	a := l.absence.Load()
	asked := left
	if c == caseRestart {
		asked = time.Now() // no question can arrive while the server is down
	}
	defer t.startProfile(c)()
	probing, stopProbes := context.WithCancel(ctx)
	defer stopProbes()
	probes, err := t.awaitReturn(probing, a.spread)
	ended, used := time.Now(), t.at.cpu()-cpu
	if err != nil {
		return fmt.Errorf("with %.1f s of CPU used, %w", used.Seconds(), err)
	}
	away := timesAway(l.readers, left)
	connecting := t.connecting.Seconds() * float64(len(away)) / float64(len(l.readers))
	values := []results.Value{
		currentAfter.Time(ended.Sub(a.until)), medianAway.Of(results.Median(away)),
		returnCPU.Time(used), returnCPURatio.Of(used.Seconds() / (connecting + t.staying*ended.Sub(left).Seconds())),
		readersCPU.Time(ownCPU() - own), failedAttempts.Of(float64(l.retries.Swap(0))),
	}

	// What is still on its way must arrive too, or a lost event or a slow question
	// at the end would go unnoticed.
	all := append(slices.Clone(l.readers), t.stayed)
	for r := range probes {
		all = append(all, r)
	}
	if err := t.await(ctx, 0, func() int { return l.behind(all, ended) }); err != nil {
		return err
	}
	question := t.slowestQuestion(t.stayed, asked)
	var newcomer time.Duration
	for r, began := range probes {
		question = max(question, t.slowestQuestion(r, asked))
		newcomer = max(newcomer, r.snapshot().opened.Sub(began))
	}
	counts, err := t.countFaults()
	values = append(values, slowestQuestion.Time(question), slowestNewcomer.Time(newcomer))
	t.Record(c, append(values, counts...)...)
	return err
}

// interrupt ends the readers' connections, and returns when they can come back.
func (t *returnTrial) interrupt(ctx context.Context, c string) error {
	o := t.options
	a := absence{until: time.Now(), spread: o.Spread, moved: c == caseMove, connections: t.load.absence.Load().connections}
	switch c {
	case caseRestart:
		t.load.absence.Store(&a)
		return t.at.restart(ctx, o.Limit)
	case caseMove:
		t.load.absence.Store(&a)
		t.at.shutdown(t.at.nodes[:1], o.Limit)
		return nil
	case caseStragglers:
		a.spread = o.Straggle
	}
	a.until = a.until.Add(o.Away)
	t.sendAway(ctx, a)
	pause(ctx, time.Until(a.until))
	return nil
}

// sendAway resets the readers' connections.
func (t *returnTrial) sendAway(ctx context.Context, a absence) {
	reset := t.reset
	a.connections, t.reset = context.WithCancel(withHandshakeLimit(ctx))
	t.load.absence.Store(&a)
	if reset != nil {
		reset()
	}
}

// awaitReturn waits until all readers are current. It starts new probes meanwhile,
// and returns when each began.
func (t *returnTrial) awaitReturn(ctx context.Context, spread time.Duration) (map[*reader]time.Time, error) {
	probes := map[*reader]time.Time{}
	var latest time.Time
	var failed error
	err := t.await(ctx, spread, func() int {
		if time.Since(latest) >= newProbeEvery {
			latest = time.Now()
			r, err := t.startProbe(ctx)
			if err != nil {
				failed = err
				return 0
			}
			probes[r] = latest
		}
		return t.notCurrent()
	})
	if failed != nil {
		return nil, failed
	}
	return probes, err
}

func (t *returnTrial) notCurrent() int {
	return t.load.behind(t.load.readers, time.Now().Add(-t.options.Lag))
}

// await polls until no reader is behind, for at most spread and the limit.
func (t *returnTrial) await(ctx context.Context, spread time.Duration, behind func() int) error {
	began, limit := time.Now(), spread+t.options.Limit
	for pause(ctx, checkEvery); ctx.Err() == nil; pause(ctx, checkEvery) {
		count := behind()
		if count == 0 {
			return nil
		}
		if time.Since(began) < limit {
			continue
		}
		err := fmt.Errorf("%d readers are not current after %v", count, limit)
		if unsent := t.load.dueBy(time.Now().Add(-t.options.Lag)) - int(t.load.published.Load()); unsent > 0 {
			err = fmt.Errorf("%w, and the server has yet to take %d events", err, unsent)
		}
		if last := t.load.lastError.Load(); last != nil {
			err = fmt.Errorf("%w (last error: %w)", err, *last)
		}
		return err
	}
	return ctx.Err()
}

func (t *returnTrial) startProbe(ctx context.Context) (*reader, error) {
	t.probes++
	r, err := t.load.newReader(name('p', t.probes), role{part: followsQuestions}, t.load.questions)
	if err == nil {
		t.load.running.Go(func() { t.load.probe(ctx, r) })
	}
	return r, err
}

func (t *returnTrial) startProfile(c string) (wait func()) {
	return t.Profile("return-" + t.Spec.Name + "-" + c)
}

// slowestQuestion returns the longest that a probe waited for a question after since.
func (t *returnTrial) slowestQuestion(r *reader, since time.Time) (slowest time.Duration) {
	for _, q := range r.snapshot().questions {
		waited := min(q.at.Sub(t.load.dueAt(q.number)), q.at.Sub(since))
		slowest = max(slowest, waited)
	}
	return slowest
}

// countFaults returns those of the latest case. A repeated event is no error: the
// publisher sends a batch again if a restart took its acknowledgement.
func (t *returnTrial) countFaults() ([]results.Value, error) {
	var sum faults
	for _, r := range t.load.readers {
		s := r.snapshot()
		sum.missing += s.missing
		sum.repeated += s.repeated
		sum.foreign += s.foreign
	}
	counts := []results.Value{
		missingEvents.Of(float64(sum.missing - t.counted.missing)), repeatedEvents.Of(float64(sum.repeated - t.counted.repeated)),
	}
	t.counted = sum
	if sum.missing+sum.foreign > 0 {
		return counts, fmt.Errorf("%d deliveries are missing or out of order, and %d went to a wrong reader", sum.missing, sum.foreign)
	}
	return counts, nil
}

// timesAway returns, for each reader that has left since a time, the nanoseconds until it
// had subscribed again.
func timesAway(readers []*reader, since time.Time) (times []float64) {
	for _, r := range readers {
		if s := r.snapshot(); s.closed.After(since) {
			times = append(times, float64(s.opened.Sub(s.closed)))
		}
	}
	return times
}

func ownCPU() time.Duration {
	used, _ := load.CPUTime(os.Getpid())
	return used
}
