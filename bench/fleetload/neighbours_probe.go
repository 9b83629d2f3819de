package fleetload

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
)

const (
	// The probe's rates a second, for all fleets together. The usual load has too few
	// questions for a p99.
	questionRate = 80
	callRate     = 15 // of each kind

	maxProbedFleets = 19

	// Before anything else, each probed fleet stores oldestEvents in oldestSession.
	oldestSession = "oldest"
	oldestEvents  = 50

	// askingSession, with a question's number, names the session that asks it.
	askingSession = "asking-"
)

// Sample describes the probe's operations of one kind. Times run from when an
// operation was due; one that never ends counts with the time that it was awaited.
type Sample struct {
	Count  int           `json:"count"`
	Failed int           `json:"failed"` // refused, or never ended
	P50    time.Duration `json:"p50_ns"`
	P99    time.Duration `json:"p99_ns"`
}

// series is a number of operations at an even rate. Any goroutine may use it.
type series struct {
	// Immutable after construction.
	interval time.Duration
	ended    chan struct{} // closed when all have ended

	// Guarded by mu.
	mu     sync.Mutex
	ends   []time.Time // zero until then
	open   int
	failed int
}

func newSeries(rate int, length time.Duration) *series {
	interval := time.Second / time.Duration(rate)
	count := int(length / interval)
	return &series{interval: interval, ended: make(chan struct{}), ends: make([]time.Time, count), open: count}
}

// play calls begin for each operation when it is due.
func (s *series) play(ctx context.Context, start time.Time, begin func(i int)) {
	for i := 0; i < len(s.ends) && ctx.Err() == nil; i++ {
		pause(ctx, time.Until(s.due(start, i)))
		begin(i)
	}
}

func (s *series) due(start time.Time, i int) time.Time {
	return start.Add(time.Duration(i) * s.interval)
}

// end records the first end of an operation.
func (s *series) end(i int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i < 0 || i >= len(s.ends) || !s.ends[i].IsZero() {
		return
	}
	s.ends[i] = time.Now()
	s.open--
	if err != nil {
		s.failed++
	}
	if s.open == 0 {
		close(s.ended)
	}
}

// sample waits until all operations have ended, or ctx has.
func (s *series) sample(ctx context.Context, start time.Time) Sample {
	select {
	case <-s.ended:
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	times := make([]time.Duration, len(s.ends))
	for i, end := range s.ends {
		if end.IsZero() {
			end = time.Now()
		}
		times[i] = end.Sub(s.due(start, i))
	}
	slices.Sort(times)
	n := len(times)
	return Sample{Count: n, Failed: s.failed + s.open, P50: times[n/2], P99: times[(n*99+99)/100-1]}
}

// probe acts for the fleets that are not noisy, in turn, and times what they get.
// It is immutable after construction.
type probe struct {
	*caller
	length          time.Duration
	grants          []string
	askers          []openSocket // by fleet, like grants
	questions, rows *series
}

// newProbe stores each fleet's oldest events, and connects its asker, its consumer
// of questions and its watcher of rows.
func newProbe(ctx context.Context, s *stage, length time.Duration) (*probe, error) {
	p := &probe{caller: newCaller(s.trial.Server), length: length, questions: newSeries(questionRate, length), rows: newSeries(questionRate, length)}
	for i := range min(s.shape.Teams-1, maxProbedFleets) {
		if err := p.join(ctx, name('t', noisyTeam+1+i)); err != nil {
			p.close()
			return nil, err
		}
	}
	return p, nil
}

func (p *probe) join(ctx context.Context, grant string) error {
	var oldest []byte
	for seq := range oldestEvents {
		oldest = appendEvent(oldest, oldestSession, seq, "progress.status", "{}")
	}
	if err := p.post(ctx, grant, "/events", asEvents, oldest); err != nil {
		return err
	}
	watcher, err := p.socket(grant, sessions.SnapshotEnd, consumerHello, watchAll)
	if err != nil {
		return err
	}
	go noteQuestions(watcher, p.rows)
	return p.addAsker(grant)
}

// addAsker connects a fleet's asker and its consumer of questions.
func (p *probe) addAsker(grant string) error {
	asker, err := p.socket(grant, "hello", emitterHello)
	if err != nil {
		return err
	}
	consumer, err := p.socket(grant, "subscribed", consumerHello, `{"type":"subscribe","id":"a","filter":{"type":"attention.requested"}}`)
	if err != nil {
		return err
	}
	go asker.discard()
	go noteQuestions(consumer, p.questions)
	p.grants = append(p.grants, grant)
	p.askers = append(p.askers, asker)
	return nil
}

// noteQuestions ends a question's operation when a frame names its session. It
// returns when the socket ends.
func noteQuestions(l openSocket, s *series) {
	for text, err := l.next(); err == nil; text, err = l.next() {
		_, rest, _ := bytes.Cut(text, []byte(`"session":"`+askingSession))
		digits, _, _ := bytes.Cut(rest, []byte(`"`))
		if number, err := strconv.Atoi(string(digits)); err == nil {
			s.end(number, nil)
		}
	}
}

// run plays one step and fills in the row's samples.
func (p *probe) run(ctx context.Context, row *Row) {
	start := time.Now().Add(leadTime)
	ctx, cancel := context.WithDeadline(ctx, start.Add(p.length+maxDrain))
	defer cancel()
	defer context.AfterFunc(ctx, p.close)() // ends a write that the relay never takes
	var all sync.WaitGroup
	defer all.Wait()
	calls := func(into *Sample, call func(grant string, i int) error) {
		s := newSeries(callRate, p.length)
		all.Go(func() {
			s.play(ctx, start, func(i int) {
				all.Go(func() { s.end(i, call(p.grants[i%len(p.grants)], i)) })
			})
			*into = s.sample(ctx, start)
		})
	}
	calls(&row.Requests, func(grant string, i int) error {
		return p.post(ctx, grant, "/events", asEvents, appendEvent(nil, fmt.Sprint("posting-", i), 0, "progress.status", "{}"))
	})
	calls(&row.Exports, func(grant string, i int) error {
		return p.post(ctx, grant, "/v1/traces", asExport, toolCalls(i, 1))
	})
	calls(&row.Pages, func(grant string, _ int) error {
		return p.get(ctx, grant, "/sessions/events?last=20&session="+oldestSession, io.Discard)
	})
	row.ProbeLag = p.ask(ctx, start, 0)
	row.Questions = p.questions.sample(ctx, start)
	row.Rows = p.rows.sample(ctx, start)
}

// ask sends each question when it is due, and returns the p99 of its own lag.
func (p *probe) ask(ctx context.Context, start time.Time, seq int) time.Duration {
	sent := newSeries(int(time.Second/p.questions.interval), p.length)
	sent.play(ctx, start, func(i int) {
		question := appendQuestion(nil, fmt.Sprint(askingSession, i), seq)
		_, err := p.askers[i%len(p.askers)].raw.Write(load.AppendMessage(nil, bytes.TrimSpace(question)))
		sent.end(i, err)
	})
	return sent.sample(ctx, start).P99
}

// lost returns how many of the fleets' oldest events a reader no longer gets. A
// fleet loses those before any other.
func (p *probe) lost(ctx context.Context) (count int, err error) {
	ctx, cancel := context.WithTimeout(ctx, finishTimeout)
	defer cancel()
	path := "/stream?cursor=start&live=0&filter=" + url.QueryEscape(`{"session":"`+oldestSession+`"}`)
	for _, grant := range p.grants {
		var stream bytes.Buffer
		if err := p.get(ctx, grant, path, &stream); err != nil {
			return count, fmt.Errorf("reading the history: %w", err)
		}
		count += oldestEvents - bytes.Count(stream.Bytes(), []byte(`"id":"`+oldestSession+"."))
	}
	return count, nil
}
