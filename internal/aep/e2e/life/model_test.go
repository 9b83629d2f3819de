package life

import (
	cryptorand "crypto/rand"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// A life holds a place in livesAtOnce, which bounds the memory. Except in a long wait, it also
// holds one in workers. That keeps the cores busy, but leaves each relay enough of them to be punctual.
var (
	livesAtOnce = make(chan struct{}, 64)
	workers     = make(chan struct{}, 3*runtime.NumCPU())
	// newcomer lets one new life at a time queue for workers, so that no running relay waits behind many.
	newcomer sync.Mutex
)

// life is a running plan. One goroutine uses it.
type life struct {
	plan
	deployment
	access
	model

	t          *testing.T
	random     *rand.Rand // for the choices of the current step
	routing    *rand.Rand // for those of nodes, whose number depends on retries
	stepsBegun int
	broken     string // the promise that has ended the life

	count   int               // for names and positions that never repeat
	readers map[string]reader // by fleet
	backups []*backup
}

// model is what the history should hold. A restore brings an earlier one back.
type model struct {
	questions []*question
	hasAsked  bool
	usage     map[string]int // input tokens by fleet
	reports   []report
	removed   []string // texts that were deleted or erased
	scrubbed  int      // how many of those have been seen to leave the file
}

// report is an event with usage. Its ID is in no other.
type report struct{ fleet, session, id string }

func (m model) clone() model {
	m.questions = slices.Clone(m.questions)
	for i, q := range m.questions {
		m.questions[i] = new(*q)
	}
	m.usage = maps.Clone(m.usage)
	m.reports = slices.Clone(m.reports)
	m.removed = slices.Clone(m.removed)
	return m
}

func (m *model) remove(text string) {
	if !slices.Contains(m.removed, text) {
		m.removed = append(m.removed, text)
	}
}

func newLife(t *testing.T, p plan) *life {
	l := &life{plan: p, t: t, readers: map[string]reader{}}
	l.usage = map[string]int{}
	l.reseed(uint64(p.seed))
	return l
}

func (l *life) reseed(seed uint64) {
	l.random = rand.New(rand.NewPCG(seed, 2))
	l.routing = rand.New(rand.NewPCG(seed, 3))
}

func (l *life) live() {
	l.historyMiB = 1
	l.historyAge = time.Hour
	isOldAtFirst := false
	if l.seed != 0 {
		l.historyMiB = oneOf(l.random, 1, 1, 2)
		l.historyAge = oneOf(l.random, shortAge, shortAge, time.Hour)
		l.hasOwners = oneOf(l.random, false, true)
		isOldAtFirst = l.random.IntN(4) == 0 && l.previous != ""
	}
	l.deploy(isOldAtFirst)

	for _, s := range l.steps {
		l.stepsBegun++
		l.reseed(s.salt)
		operations[s.operation].do(l, s.fleet)
		l.checkPromises(l.anyNode())
		l.probeQuestions(oneOf(l.random, fleets...))
		l.countVisit()
	}

	// Whatever has happened, each question can still be answered and taken, and each fleet can ask.
	l.endVisit()
	for _, n := range l.nodes {
		l.checkPromises(n)
	}
	l.hasAsked = true
	for _, fleet := range fleets {
		l.finishQuestions(fleet)
		l.probeQuestions(fleet)
	}
	l.scrubbed = 0
	l.checkPromises(l.anyNode())
	l.stopAll(gracefully)
	l.mustLogNothingUnexpected()
}

// must ends the life if a promise is broken.
func (l *life) must(promise string, err error) {
	l.t.Helper()
	if err == nil {
		return
	}
	l.broken = promise
	l.t.Fatalf("broken in or after step %d of %d: %s: %.2000v", l.stepsBegun, len(l.steps), promise, err)
}

// soon repeats a check until it passes. Its pauses grow longer than those of package poll,
// because a check can cost the relay milliseconds.
func (l *life) soon(promise string, check func() error) {
	l.t.Helper()
	end := time.Now().Add(poll.Patience)
	for pause := 5 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		began := time.Now()
		err := check()
		if err != nil || time.Since(began) > time.Second { // a warning may tell why, and save the wait
			l.mustLogNothingUnexpected()
		}
		if err == nil || began.After(end) {
			l.must(promise, err)
			return
		}
		time.Sleep(pause)
	}
}

// idle lets another life work during a long wait.
func idle(wait func()) {
	<-workers
	defer func() { workers <- struct{}{} }()
	wait()
}

func sleep(d time.Duration) { idle(func() { time.Sleep(d) }) }

func (l *life) next() int {
	l.count++
	return l.count
}

// unique returns a text that is nowhere else, and that compression leaves as it is.
func unique() string { return cryptorand.Text() }

// unless returns an error if a condition is false.
func unless(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}
