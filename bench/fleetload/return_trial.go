package fleetload

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
)

const (
	checkEvery    = 100 * time.Millisecond
	newProbeEvery = time.Second
)

// trial is one server in one round of a Return. It belongs to one goroutine.
type trial struct {
	options    *Return
	name       string
	contestant resumer
	sheet      *returnSheet

	at      *deployment
	load    *returnLoad
	reset   context.CancelFunc // ends the readers' connections
	probes  int                // made so far
	stayed  *reader            // the probe that never leaves
	counted faults             // in the cases so far
	profile sync.WaitGroup

	connecting time.Duration // CPU time
	staying    float64       // cores
}

func (t *trial) isRelay() bool {
	_, ok := t.contestant.(*cursorRelay)
	return ok
}

func (t *trial) run(ctx context.Context) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if t.at, err = newDeployment(); err != nil {
		return err
	}
	defer t.at.close()
	if err := t.contestant.start(ctx, t.options, t.at); err != nil {
		return err
	}
	if t.load, err = newReturnLoad(t.options, t.contestant, t.at); err != nil {
		return err
	}
	defer func() {
		t.profile.Wait()
		cancel()
		t.load.running.Wait()
	}()
	if err := t.connect(ctx); err != nil {
		return fmt.Errorf("connecting: %w", err)
	}
	if err := t.stay(ctx); err != nil {
		return fmt.Errorf("before any reader left: %w", err)
	}
	for _, c := range returnCases {
		if !slices.Contains(t.options.Cases, c) || (c == caseMove && t.name != clusterName) {
			continue
		}
		if c == caseRestart && t.name == centrifugoName {
			t.sheet.note(t.name, "a restart loses its history, so that case is left out")
			continue
		}
		if err := t.measure(ctx, c); err != nil {
			return fmt.Errorf("%s: %w", c, err)
		}
	}
	return nil
}

// connect measures the readers' first connections, without events.
func (t *trial) connect(ctx context.Context) error {
	l := t.load
	t.sendAway(ctx, absence{spread: t.options.Spread})
	t.startProfile("connect")
	began := time.Now()
	cpu, own := t.at.cpu(), ownCPU()
	for i := range l.readers {
		l.running.Go(func() { l.read(ctx, i) })
	}
	if err := t.await(ctx, t.options.Spread, t.notCurrent); err != nil {
		return err
	}
	t.connecting = t.at.cpu() - cpu
	t.sheet.add(t.name, "connect", returnFigures{
		currentAfter: time.Since(began).Seconds(), serverCPU: t.connecting.Seconds(),
		clientCPU: (ownCPU() - own).Seconds(), failedAttempts: float64(l.retries.Swap(0)),
	})
	t.profile.Wait()
	return nil
}

// stay starts publishing, and measures what connected readers cost.
func (t *trial) stay(ctx context.Context) error {
	l := t.load
	source, err := newEvents(l.shape)
	if err != nil {
		return err
	}
	if t.stayed, err = t.startProbe(ctx); err != nil {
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

// measure plays one case, and adds its figures to the sheet.
func (t *trial) measure(ctx context.Context, c string) error {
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
	t.startProfile(c)
	probing, stopProbes := context.WithCancel(ctx)
	defer stopProbes()
	probes, err := t.awaitReturn(probing, a.spread)
	ended, used := time.Now(), (t.at.cpu() - cpu).Seconds()
	if err != nil {
		return fmt.Errorf("with %.1f s of CPU used, %w", used, err)
	}
	away := timesAway(l.readers, left)
	connecting := t.connecting.Seconds() * float64(len(away)) / float64(len(l.readers))
	f := returnFigures{
		currentAfter: ended.Sub(a.until).Seconds(), medianAway: harness.Median(away),
		serverCPU: used, cpuRatio: used / (connecting + t.staying*ended.Sub(left).Seconds()),
		clientCPU: (ownCPU() - own).Seconds(), failedAttempts: float64(l.retries.Swap(0)),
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
	f[slowestQuestion] = t.slowestQuestion(t.stayed, asked)
	for r, began := range probes {
		f[slowestQuestion] = max(f[slowestQuestion], t.slowestQuestion(r, asked))
		f[slowestNewcomer] = max(f[slowestNewcomer], r.snapshot().opened.Sub(began).Seconds())
	}
	err = t.countFaults(f)
	t.sheet.add(t.name, c, f)
	t.profile.Wait()
	return err
}

// interrupt ends the readers' connections, and returns when they can come back.
func (t *trial) interrupt(ctx context.Context, c string) error {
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
func (t *trial) sendAway(ctx context.Context, a absence) {
	reset := t.reset
	a.connections, t.reset = context.WithCancel(withHandshakeLimit(ctx))
	t.load.absence.Store(&a)
	if reset != nil {
		reset()
	}
}

// awaitReturn waits until all readers are current. It starts new probes meanwhile,
// and returns when each began.
func (t *trial) awaitReturn(ctx context.Context, spread time.Duration) (map[*reader]time.Time, error) {
	probes := map[*reader]time.Time{}
	var latest time.Time
	var failed error
	err := t.await(ctx, spread, func() int {
		if time.Since(latest) >= newProbeEvery {
			latest = time.Now()
			var r *reader
			if r, failed = t.startProbe(ctx); failed != nil {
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

func (t *trial) notCurrent() int {
	return t.load.behind(t.load.readers, time.Now().Add(-t.options.Lag))
}

// await polls until no reader is behind, for at most spread and the limit.
func (t *trial) await(ctx context.Context, spread time.Duration, behind func() int) error {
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

func (t *trial) startProbe(ctx context.Context) (*reader, error) {
	t.probes++
	r, err := t.load.newReader(name('p', t.probes), role{part: followsQuestions}, t.load.questions)
	if err == nil {
		t.load.running.Go(func() { t.load.probe(ctx, r) })
	}
	return r, err
}

func (t *trial) startProfile(c string) {
	if during := t.options.During; during != nil && t.isRelay() {
		t.profile.Go(func() { during("return-"+t.name+"-"+c, t.at.last().Admin) })
	}
}

// slowestQuestion returns the longest that a probe waited for a question after since,
// in seconds.
func (t *trial) slowestQuestion(r *reader, since time.Time) float64 {
	var slowest time.Duration
	for _, q := range r.snapshot().questions {
		waited := min(q.at.Sub(t.load.dueAt(q.number)), q.at.Sub(since))
		slowest = max(slowest, waited)
	}
	return slowest.Seconds()
}

// countFaults adds those of the latest case to f. A repeated event is no error: the
// publisher sends a batch again if a restart took its acknowledgement.
func (t *trial) countFaults(f returnFigures) error {
	var sum faults
	for _, r := range t.load.readers {
		s := r.snapshot()
		sum.missing += s.missing
		sum.repeated += s.repeated
		sum.foreign += s.foreign
	}
	f[missingEvents] = float64(sum.missing - t.counted.missing)
	f[repeatedEvents] = float64(sum.repeated - t.counted.repeated)
	t.counted = sum
	if sum.missing+sum.foreign > 0 {
		return fmt.Errorf("%d deliveries are missing or out of order, and %d went to a wrong reader", sum.missing, sum.foreign)
	}
	return nil
}

// timesAway returns, for each reader that has left since a time, the seconds until it
// had subscribed again.
func timesAway(readers []*reader, since time.Time) (seconds []float64) {
	for _, r := range readers {
		if s := r.snapshot(); s.closed.After(since) {
			seconds = append(seconds, s.opened.Sub(s.closed).Seconds())
		}
	}
	return seconds
}

func ownCPU() time.Duration {
	used, _ := load.CPUTime(os.Getpid())
	return used
}
