package aepwsload

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsstore"
)

// Flood sets the number of publishers and of unacknowledged events for each.
type Flood struct {
	Publishers, Window int
	Length             time.Duration
}

// publisher publishes events and checks the acknowledgements. It has its own
// source, so its IDs cannot collide with another publisher's (B56).
type publisher struct {
	*conn
	event       template
	sent, acked int
	numbers     []int64 // in the log, of the acknowledged events
	id, out     []byte
}

// newPublisher opens the aepws session of publisher n. kind is its event type.
func newPublisher(addr, kind string, n int) (*publisher, error) {
	k, err := dial(addr)
	if err != nil {
		return nil, err
	}
	return &publisher{conn: k, event: storedEvent(kind, n)}, nil
}

func storedEvent(kind string, source int) template {
	return newTemplate(fmt.Sprintf(`{"aep_version":"0.1","id":"bench-0000000000","type":%q,"source":"bench.%d",`+
		`"target":"s00000","created_at":"2026-01-01T00:00:00Z","payload":{"text":"%%s"}}`, kind, source), eventBytes)
}

// send publishes n events in one write.
func (p *publisher) send(n int) error {
	p.out = p.out[:0]
	for range n {
		p.out = p.event.append(p.out, p.sent, 0)
		p.sent++
	}
	_, err := p.Write(p.out)
	return err
}

// receive reads one acknowledgement and any others already buffered. They must
// arrive in event order with rising numbers (AEPWSLOAD-2).
func (p *publisher) receive() (n int, err error) {
	for n == 0 || (p.acked < p.sent && p.in.Buffered() > 0) {
		p.id = append(p.id[:0], "bench-0000000000"...)
		digits(p.id[len("bench-"):], p.acked)
		seq, err := p.acknowledged(p.id)
		if err != nil {
			return n, err
		}
		if p.acked > 0 && seq <= p.numbers[p.acked-1] {
			return n, fmt.Errorf("%w: number %d after %d", errWrong, seq, p.numbers[p.acked-1])
		}
		p.numbers = append(p.numbers, seq)
		p.acked++
		n++
	}
	return n, nil
}

// publish keeps up to window events in flight until more returns false, then
// waits for the remaining acknowledgements.
func (p *publisher) publish(window int, more func() bool) error {
	for due := window; ; {
		if more() {
			if err := p.send(due); err != nil {
				return err
			}
		} else if p.acked == p.sent {
			return nil
		}
		n, err := p.receive()
		if err != nil {
			return err
		}
		due = n
	}
}

// relayLoad measures acknowledged events per second.
func (f Flood) relayLoad() runner.Load {
	name := fmt.Sprintf("%d publishers, %d events in flight each", f.Publishers, f.Window)
	play := func(ctx context.Context, t *runner.Trial) error { return f.flood(ctx, t, name) }
	return runner.Load{Name: name, Servers: []server.Spec{sluice()}, Open: runner.EachRound(play)}
}

// flood needs an empty log, so it cannot be repeated.
func (f Flood) flood(ctx context.Context, t *runner.Trial, name string) error {
	r := relayOf(t)
	var all []*publisher
	for i := range f.Publishers {
		p, err := newPublisher(r.Addr, "bench.flood", i)
		if err != nil {
			return err
		}
		t.Defer(p.Close)
		all = append(all, p)
	}
	if err := r.awaitIdle(ctx); err != nil {
		return err
	}
	defer t.Profile(name)()
	began := time.Now()
	cpu, err := r.CPUDuring(func() error {
		errs := make([]error, len(all))
		var running sync.WaitGroup
		for i, p := range all {
			running.Go(func() {
				errs[i] = p.publish(f.Window, func() bool { return time.Since(began) < f.Length && ctx.Err() == nil })
			})
		}
		running.Wait()
		return errors.Join(errors.Join(errs...), ctx.Err())
	})
	took := time.Since(began)
	if err != nil {
		return err
	}
	n, err := dense(all)
	if err == nil {
		t.Record(name, throughput(n, took, cpu)...)
	}
	return err
}

// throughput returns the rate of some events, and the relay's CPU time for each.
func throughput(events int, took, cpu time.Duration) []results.Value {
	n := float64(events)
	return []results.Value{results.EventsPerSecond.Of(n / took.Seconds()), results.CPUPerEvent.Of(float64(cpu) / n)}
}

// dense counts the acknowledged events and checks that they are numbered 1 to n
// (AEPWSLOAD-2). This holds because there are no other publishers.
func dense(all []*publisher) (int, error) {
	total := 0
	for _, p := range all {
		total += p.acked
	}
	seen := make([]bool, total)
	for _, p := range all {
		for _, seq := range p.numbers {
			if seq < 1 || seq > int64(total) || seen[seq-1] {
				return 0, fmt.Errorf("%w: number %d of %d events, or twice", errWrong, seq, total)
			}
			seen[seq-1] = true
		}
	}
	return total, nil
}

// ownCommits names the log without group commit.
const ownCommits = "a commit each"

var eventsPerCommit = results.Measure{Name: "events per commit", Unit: results.Count}

// logLoad compares two sizes of commits, on a store in this process.
func (f Flood) logLoad() runner.Load {
	open := f.Publishers * f.Window
	name := fmt.Sprint(open, " appends in flight")
	play := func(ctx context.Context, t *runner.Trial) error {
		config := aepwsstore.Config{Path: filepath.Join(t.Server.Dir, "log.db"), QueueCount: 2 * open, MaxEvents: 1 << 40, MaxBytes: 1 << 40}
		if t.Spec.Name == ownCommits {
			config.GroupCount = 1
		}
		values, err := appends(ctx, config, open, f.Length)
		if err == nil {
			t.Record(name, values...)
		}
		return err
	}
	return runner.Load{Name: name, Servers: []server.Spec{{Name: "group commit"}, {Name: ownCommits}}, Open: runner.EachRound(play)}
}

// appends writes to a new store for d, with open events in flight. The numbers
// must be consecutive (AEPWSLOAD-2).
func appends(ctx context.Context, config aepwsstore.Config, open int, d time.Duration) (_ []results.Value, err error) {
	l, err := aepwsstore.Open(config)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	event := storedEvent("bench.flood", 0)
	free := make(chan struct{}, open)
	// The writer's goroutine owns these until the last append has ended.
	var last int64
	var failed error
	n, began := 0, time.Now()
	for ; time.Since(began) < d && ctx.Err() == nil; n++ {
		free <- struct{}{}
		text := append([]byte(nil), event.text...)
		digits(text[event.id:event.id+idDigits], n)
		id := string(text[event.id-len("bench-") : event.id+idDigits])
		l.Append(aepwsstore.Event{Source: "bench", ID: id, Type: "bench.flood", Text: text}, func(got aepwsstore.Result, err error) {
			if err == nil && got.Seq != last+1 {
				err = fmt.Errorf("%w: number %d after %d", errWrong, got.Seq, last)
			}
			last = got.Seq
			if failed == nil {
				failed = err
			}
			<-free
		})
	}
	for range open { // wait for the appends in flight
		free <- struct{}{}
	}
	took := time.Since(began).Seconds()
	st := l.Stats()
	values := []results.Value{results.EventsPerSecond.Of(float64(n) / took), eventsPerCommit.Of(float64(st.Requests) / float64(st.Groups))}
	return values, errors.Join(failed, ctx.Err())
}
