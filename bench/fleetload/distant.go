package fleetload

import (
	"context"
	"sync"
	"time"
)

// distantSync is what the form Distant adds to each sync, as a cloud's disk does.
const distantSync = 2 * time.Millisecond

// distantServers are the contestants in the form Distant.
var distantServers = []contestant{delayedRelay(streamDelay, firstStreamRate)}

// quietFleet is the second fleet of the form Distant, for one step. In other forms it is nil.
type quietFleet struct {
	*probe
	seq int // of its questions: each step asks in the same sessions
}

// secondFleet connects an agent and a consumer of its questions.
func (s *stage) secondFleet(length time.Duration) (q *quietFleet, err error) {
	if s.form != Distant {
		return q, nil
	}
	q = &quietFleet{&probe{caller: newCaller(s.trial.Server), length: length, questions: newSeries(quietQuestions, length)}, s.asked}
	s.asked++
	if err := q.addAsker(name('t', s.shape.Teams)); err != nil {
		q.close()
		return nil, err
	}
	return q, nil
}

// start asks questions from a time on. wait returns how long they took, and disconnects.
func (q *quietFleet) start(ctx context.Context, at time.Time, drain time.Duration) (wait func() Sample) {
	if q == nil {
		return func() Sample { return Sample{} }
	}
	ctx, cancel := context.WithDeadline(ctx, at.Add(q.length+drain))
	context.AfterFunc(ctx, q.close) // also ends a write that the relay never takes
	var asking sync.WaitGroup
	asking.Go(func() { q.ask(ctx, at, q.seq) })
	return func() Sample {
		defer cancel()
		asking.Wait()
		return q.questions.sample(ctx, at)
	}
}
