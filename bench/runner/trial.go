package runner

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/server"
)

// Trial is one server under one load.
type Trial struct {
	Spec    server.Spec
	Server  *server.Server
	Round   int // from 1
	Options *Options

	run      *run
	load     *Load
	play     Play // nil once the trial has ended
	cleanUps []func() error

	ticks  load.Ticks // when the next sample began
	stolen float64    // in the step that Step last chose, or negative
}

func (t *Trial) key() results.Key { return results.Key{Load: t.load.Name, Server: t.Spec.Name} }

func (t *Trial) skips(round int) bool { return t.load.Skip != nil && t.load.Skip(t.Spec.Name, round) }

func (t *Trial) open(ctx context.Context) (err error) {
	t.Server, err = server.Start(ctx, &t.Options.Options, t.Spec)
	if err != nil {
		return err
	}
	t.beginSample()
	t.play, err = t.load.Open(ctx, t)
	return err
}

// Defer adds a step to the end of the trial, before its server stops. The last one runs first.
func (t *Trial) Defer(cleanUp func() error) { t.cleanUps = append(t.cleanUps, cleanUp) }

// Close is Defer for a step that cannot fail.
func (t *Trial) Close(cleanUp func()) {
	t.Defer(func() error {
		cleanUp()
		return nil
	})
}

// Replace runs the deferred steps, and starts the server anew with empty data. The caller must
// connect again.
func (t *Trial) Replace(ctx context.Context) (err error) {
	if err := t.close(); err != nil {
		return err
	}
	t.Server, err = server.Start(ctx, &t.Options.Options, t.Spec)
	return err
}

func (t *Trial) close() (err error) {
	for _, cleanUp := range slices.Backward(t.cleanUps) {
		err = errors.Join(err, cleanUp())
	}
	if t.Server != nil {
		err = errors.Join(err, t.Server.Close())
	}
	t.cleanUps, t.Server = nil, nil
	return err
}

// settle ends the trial if err is not nil, and notes why (RUNNER-1).
func (t *Trial) settle(ctx context.Context, err error) {
	if err == nil || ctx.Err() != nil {
		return
	}
	if s := t.Server; s != nil && s.Process != nil && !s.Alive() {
		err = fmt.Errorf("%w; the server has ended: %s", err, s.Tail())
	}
	t.play = nil
	t.Logf("%s: %v", t.load.Name, err)
	t.add(t.load.Name, results.Sample{Note: err.Error(), Overloaded: errors.Is(err, ErrOverloaded)})
	switch {
	case errors.Is(err, server.ErrUnavailable):
		t.run.givenUp[t.key()] = true
	case errors.Is(err, ErrOverloaded):
		t.run.givenUp[t.key()] = t.Round == 1
	case t.Spec.Program.IsOurs():
		t.run.failed = errors.Join(t.run.failed, fmt.Errorf("%w: %s, %s: %w", ErrFailed, t.load.Name, t.Spec.Name, err))
	}
}

// Record adds a sample under the name of a load, which need not be the trial's own. A value that
// is not finite, as after a division by zero, is left out.
func (t *Trial) Record(load string, values ...results.Value) {
	values = slices.DeleteFunc(slices.Clone(values), func(v results.Value) bool { return math.IsNaN(v.Value) || math.IsInf(v.Value, 0) })
	var texts []string
	for _, v := range values {
		texts = append(texts, v.Name+" "+v.Unit.Text(v.Value))
	}
	t.Logf("%s: %s", load, strings.Join(texts, ", "))
	t.RecordQuietly(load, values...)
}

// RecordQuietly is Record for finite values, without a line of progress.
func (t *Trial) RecordQuietly(load string, values ...results.Value) {
	stolen := t.stolen
	if stolen < 0 {
		stolen = stolenSince(t.ticks)
	}
	t.add(load, results.Sample{Values: values, Stolen: stolen})
	t.beginSample()
}

// Note adds a remark to the report, such as why a figure is missing.
func (t *Trial) Note(load, text string) {
	t.Logf("%s: %s", load, text)
	t.add(load, results.Sample{Note: text})
}

func (t *Trial) add(load string, s results.Sample) {
	s.Key, s.Round = results.Key{Load: load, Server: t.Spec.Name}, t.Round
	t.run.results.Samples = append(t.run.results.Samples, s)
}

func (t *Trial) beginSample() { t.ticks, t.stolen = readTicks(), -1 }

// Results returns what the benchmark has recorded so far. It must not be changed.
func (t *Trial) Results() *results.Benchmark { return t.run.results }

// Logf writes a line of progress.
func (t *Trial) Logf(format string, args ...any) {
	if t.Options.Progress == nil {
		return
	}
	_, _ = fmt.Fprintf(t.Options.Progress, "[%v, round %d of %d] %s, %s\n", time.Since(t.run.began).Round(time.Second),
		t.Round, t.run.rounds(t.load), t.Spec.Name, fmt.Sprintf(format, args...))
}
