package fleetload

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// publishEvery is the time between batches, and maxBatch bounds one that catches up.
	publishEvery = 20 * time.Millisecond
	maxBatch     = 500

	// A reader tries again after a random time around readerRetry. The publisher and
	// the probes wait for quickRetry.
	readerRetry = time.Second
	quickRetry  = 100 * time.Millisecond
)

// publication is an event and its sender.
type publication struct {
	text     []byte
	agent    role
	question bool
}

// absence says how readers come back once their connections have ended. Immutable.
type absence struct {
	until  time.Time
	spread time.Duration
	moved  bool // only the last node is left

	connections context.Context // of the connections that are made from now on
}

// returnLoad is the publisher and the readers of a Return.
type returnLoad struct {
	// Immutable after construction.
	contestant      resumer
	at              *deployment
	shape           Shape
	rate            float64
	total           int    // events to publish
	hurries         bool   // as in Backlog
	pattern         []byte // of all events, or nil for the demo's
	sessions, teams []topicLog
	questions       *topicLog
	readers         []*reader

	began time.Time // when event 0 is due; set before publishing starts

	// Atomic.
	absence     atomic.Pointer[absence]
	published   atomic.Int64          // events that the server has acknowledged
	lateNanos   atomic.Int64          // the longest from when an event was due until its acknowledgement
	disconnects atomic.Int64          // readers' subscriptions that the server has ended
	retries     atomic.Int64          // readers' attempts that ended without a subscription
	lastError   atomic.Pointer[error] // of such an attempt, or of the publisher
	running     sync.WaitGroup
}

// shape returns the agents and teams that publish.
func (o *Return) shape() Shape {
	if o.backlog != nil {
		return Shape{Agents: 1, Teams: 1}
	}
	return shapeOf(o.Readers)
}

func newReturnLoad(o *Return, contestant resumer, at *deployment) (*returnLoad, error) {
	shape := o.shape()
	l := &returnLoad{
		contestant: contestant, at: at, shape: shape, rate: o.Rate, total: math.MaxInt,
		sessions: make([]topicLog, shape.Agents), teams: make([]topicLog, shape.Teams), questions: new(topicLog),
	}
	if b := o.backlog; b != nil {
		l.total = b.events()
		l.hurries = b.Hurries
		l.pattern = b.pattern()
	}
	for i := range o.Readers {
		follows := l.sessionOf(i % shape.Agents)
		expected := &l.sessions[follows.agent]
		if o.Teams && i >= o.Readers*3/5 {
			follows.part = followsTeam
			expected = &l.teams[follows.team]
		}
		r, err := l.newReader(name('u', i), follows, expected)
		if err != nil {
			return nil, err
		}
		l.readers = append(l.readers, r)
	}
	return l, nil
}

func (l *returnLoad) sessionOf(agent int) role {
	return role{part: followsSession, agent: agent, team: agent / l.shape.teamSize()}
}

func (l *returnLoad) newReader(user string, follows role, expected *topicLog) (*reader, error) {
	token, err := l.contestant.token(user, follows)
	return &reader{user: user, token: token, role: follows, expected: expected}, err
}

// dueBy returns how many events are due by a time.
func (l *returnLoad) dueBy(t time.Time) int {
	if l.began.IsZero() {
		return 0
	}
	return min(int(math.Ceil(t.Sub(l.began).Seconds()*l.rate)), l.total)
}

func (l *returnLoad) dueAt(number int) time.Time {
	return l.began.Add(time.Duration(float64(number) / l.rate * float64(time.Second)))
}

// publish sends what is due until ctx ends. It repeats a batch until the server takes it.
func (l *returnLoad) publish(ctx context.Context, source *events) {
	for next := 0; ctx.Err() == nil; {
		var batch []publication
		for end := min(l.dueBy(time.Now()), next+maxBatch); next < end; next++ {
			batch = append(batch, l.draw(source, next))
		}
		for len(batch) > 0 && ctx.Err() == nil {
			err := l.contestant.publish(ctx, l.at.last(), batch)
			if err == nil {
				l.lateNanos.Store(int64(l.worstLateness(time.Now())))
				l.published.Store(int64(next))
				break
			}
			l.lastError.Store(new(fmt.Errorf("publishing: %w", err)))
			pause(ctx, quickRetry)
		}
		if !l.hurries || len(batch) < maxBatch {
			pause(ctx, publishEvery)
		}
	}
}

// worstLateness returns how far the publisher has been behind its schedule at most.
// It includes the events that the server has yet to acknowledge.
func (l *returnLoad) worstLateness(now time.Time) time.Duration {
	next := int(l.published.Load())
	worst := time.Duration(l.lateNanos.Load())
	if next == l.total {
		return worst
	}
	return max(worst, now.Sub(l.dueAt(next)))
}

// draw makes an event, and lists it for its topics.
func (l *returnLoad) draw(source *events, number int) publication {
	cue, pattern, random := source.draw(number)
	if l.pattern != nil {
		cue.Category = categoryRoutine
		pattern = l.pattern
	}
	p := publication{agent: l.sessionOf(int(cue.Source)), question: cue.Category == categoryQuestion}
	p.text = source.appendText(nil, number, p.agent.agent, pattern, random)
	l.sessions[p.agent.agent].add(number)
	l.teams[p.agent.team].add(number)
	if p.question {
		l.questions.add(number)
	}
	return p
}

// read keeps the i-th reader connected until ctx ends, as far as the absence allows.
func (l *returnLoad) read(ctx context.Context, i int) {
	for ctx.Err() == nil {
		a := l.absence.Load()
		pause(ctx, max(time.Until(a.until), 0)+rand.N(a.spread+1))
		node := i % len(l.at.nodes)
		if a.moved {
			node = len(l.at.nodes) - 1
		}
		for a.connections.Err() == nil && !l.attempt(a.connections, node, l.readers[i]) {
			l.retries.Add(1)
			pause(ctx, readerRetry/2+rand.N(readerRetry))
		}
		if a.connections.Err() == nil {
			l.disconnects.Add(1)
		}
	}
}

// probe keeps a reader of questions connected until ctx ends. It never resumes.
func (l *returnLoad) probe(ctx context.Context, r *reader) {
	for ; ctx.Err() == nil; pause(ctx, quickRetry) {
		r.position = position{}
		l.attempt(ctx, len(l.at.nodes)-1, r)
	}
}

// attempt follows on one connection, and reports whether the reader got to subscribe.
func (l *returnLoad) attempt(ctx context.Context, node int, r *reader) bool {
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	err := l.contestant.follow(ctx, l.at.nodes[node], r)
	subscribed := r.setOpen(false)
	if !subscribed && ctx.Err() == nil {
		l.lastError.Store(&err)
	}
	return subscribed
}

// behind returns how many of the readers lack an event that was due by a time.
func (l *returnLoad) behind(readers []*reader, t time.Time) (count int) {
	due := l.dueBy(t)
	if int(l.published.Load()) < due {
		return len(readers) // the topics' logs are behind too
	}
	for _, r := range readers {
		if !r.reached(due) {
			count++
		}
	}
	return count
}
