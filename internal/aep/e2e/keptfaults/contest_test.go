package keptfaults

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

const (
	takerCount = 4
	// moveTime is the time within which all parties of a key act, once its question shows.
	moveTime = 30 * time.Millisecond
)

// contest is one key, what its parties plan to do, and what they were told.
type contest struct {
	// Immutable after construction.
	*journal
	first   call
	begin   time.Duration
	expires bool // during the race
	takers  []taker
	moves   []*move

	// Guarded by mu.
	mu      sync.Mutex
	replies []told
	calls   []call // all that may have taken the answer
}

// taker is a worker that waits for the answer.
type taker struct {
	delay     time.Duration
	life      time.Duration // until it is killed
	isProcess bool
}

// move is what a person or a withdrawing worker does.
type move struct {
	grant, choice string // "allow", "deny", "stop" or "withdraw"
	delay         time.Duration

	// Owned by its goroutine until the round ends.
	order      order
	isAccepted bool
	mayCount   bool // a copy may have been applied
}

// told is a reply to a taker, or with an empty taker to a withdrawal.
type told struct {
	taker string
	reply
}

func newContest(j *journal, key string, random *rand.Rand) *contest {
	c := &contest{journal: j, first: newCall(key), begin: within(random, roundTime), expires: random.IntN(4) == 0}
	if c.expires {
		c.first.timeout = time.Second
	}
	if random.IntN(3) > 0 { // otherwise an Allow waits for the end of the race
		areProcesses := random.IntN(12) == 0 // all of a key's, because goroutines would outrun them
		for range takerCount {
			t := taker{delay: within(random, moveTime), life: time.Hour, isProcess: areProcesses}
			if random.IntN(3) == 0 {
				t.life = within(random, moveTime)
			}
			c.takers = append(c.takers, t)
		}
	}
	for _, m := range []struct {
		grant, choice string
		percent       int
	}{{"ada", "allow", 75}, {"bob", "allow", 25}, {"bob", "deny", 30}, {"ada", "stop", 15}, {"worker", "withdraw", 20}} {
		if random.IntN(100) < m.percent {
			c.moves = append(c.moves, &move{grant: m.grant, choice: m.choice, delay: within(random, moveTime)})
		}
	}
	return c
}

// run asks the question, starts its workers, and returns when all moves are made.
func (c *contest) run(life context.Context, workers *sync.WaitGroup) {
	begin := time.After(c.begin)
	children := make([]*child, len(c.takers))
	for i, t := range c.takers {
		if t.isProcess {
			children[i] = startChild(c.tb)
		}
	}
	<-begin
	asked := c.askTogether(2)
	question, ok := c.await(c.first.key, "attention.requested")
	if !ok {
		return
	}
	if c.expires {
		time.Sleep(time.Until(asked.ExpiresAt) - moveTime/2)
	}
	for i, t := range c.takers {
		workers.Go(func() { c.work(life, t, children[i]) })
	}
	var moving sync.WaitGroup
	for _, m := range c.moves {
		moving.Go(func() { c.play(m, question) })
	}
	moving.Go(c.askForAnotherText)
	moving.Wait()
}

func (c *contest) newCall() call {
	call := c.first.again()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls = append(c.calls, call)
	return call
}

// note records a reply. An error counts unless the worker has been killed.
func (c *contest) note(ctx context.Context, taker string, r reply, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.replies = append(c.replies, told{taker, r})
	} else if ctx.Err() == nil {
		c.tb.Errorf("%s: %v", c.first.key, err)
	}
}

func (c *contest) ask(ctx context.Context, call call) reply {
	r, err := call.ask(ctx, c.anyNode)
	c.note(ctx, call.taker, r, err)
	return r
}

// askTogether makes new calls at once, and returns the reply to one of them.
func (c *contest) askTogether(count int) reply {
	var others sync.WaitGroup
	defer others.Wait()
	for range count - 1 {
		others.Go(func() { c.ask(c.tb.Context(), c.newCall()) })
	}
	return c.ask(c.tb.Context(), c.newCall())
}

// work makes one call until the taker is killed: in the child, or here if that is nil.
func (c *contest) work(ctx context.Context, t taker, in *child) {
	time.Sleep(t.delay)
	ctx, cancel := context.WithTimeout(ctx, t.life)
	defer cancel()
	call := c.newCall()
	call.wait = 25 * time.Second
	if in == nil {
		for c.ask(ctx, call).State == "open" {
		}
		return
	}
	r, err := in.askUntilKilled(ctx, call, c.allNodes())
	if !errors.Is(err, io.EOF) {
		c.note(c.tb.Context(), call.taker, r, err)
	}
}

func (c *contest) askForAnotherText() {
	time.Sleep(moveTime / 2)
	other := c.first.again()
	other.prompt = "Refund everything?"
	if r, err := other.ask(c.tb.Context(), c.anyNode); err != nil || r.State != "differs" {
		c.tb.Errorf("%s: another text gets %q, %v", c.first.key, r, err)
	}
}

func (c *contest) play(m *move, question event) {
	time.Sleep(m.delay)
	if m.choice == "withdraw" {
		r, err := c.first.withdraw(c.tb.Context(), c.anyNode)
		c.note(c.tb.Context(), "", r, err)
		m.mayCount = true
		return
	}
	m.order = newOrder(question, m.choice)
	poll.Check(c.tb, "a verdict on "+m.choice+" for "+c.first.key, func() bool {
		verdict := c.anyNode().sendOnce(m.grant, m.order)
		m.isAccepted = verdict == accepted || c.hasAccepted(c.first.key, m.order)
		m.mayCount = m.mayCount || verdict == accepted || verdict == unconfirmed
		return m.isAccepted || verdict == "rejected" || verdict == "no-route"
	})
}

// settle ends a question that is still live, and learns which calls have its answer.
func (c *contest) settle() {
	if c.expires { // nobody needs to ask for that
		c.await(c.first.key, "session.ended")
	}
	if c.askTogether(takerCount).State == "open" {
		question, _ := c.await(c.first.key, "attention.requested")
		last := &move{grant: "ada", choice: "allow"}
		c.moves = append(c.moves, last)
		c.play(last, question)
		c.askTogether(takerCount)
	}
	for _, call := range c.calls { // a killed worker may have taken it
		c.ask(c.tb.Context(), call)
	}
	for _, n := range c.allNodes() {
		r, err := c.first.withdraw(c.tb.Context(), n.itself)
		c.note(c.tb.Context(), "", r, err)
	}
	c.await(c.first.key, "session.ended")
}

// check tests the package's invariants on a settled contest, and returns its outcome.
func (c *contest) check() string {
	outcome := c.replies[len(c.replies)-1].State
	var answer, stop *move
	for _, m := range c.moves {
		isInEvents := m.choice != "withdraw" && c.hasAccepted(c.first.key, m.order)
		switch {
		case m.isAccepted && !isInEvents:
			c.fail("KEPTFAULTS-2: the accepted %s of %s is lost", m.choice, m.grant)
		case !isInEvents:
		case !m.mayCount:
			c.fail("KEPTFAULTS-2: the refused %s of %s counts", m.choice, m.grant)
		case m.choice == "stop":
			stop = m
		case answer != nil:
			c.fail("KEPTFAULTS-1: two answers are accepted")
		default:
			answer = m
		}
	}
	if !slices.Contains(c.possibleOutcomes(answer, stop), outcome) {
		c.fail("KEPTFAULTS-2: nothing explains the outcome %q", outcome)
		return outcome
	}
	c.checkReplies(outcome, answer)
	c.wantStory(c.first.key, storyOf(outcome, answer, stop))
	return outcome
}

// possibleOutcomes takes the accepted commands, which may be nil.
func (c *contest) possibleOutcomes(answer, stop *move) (outcomes []string) {
	isDenied := answer != nil && answer.choice == "deny"
	switch {
	case isDenied && stop != nil:
		return nil
	case isDenied:
		return []string{"denied"}
	case stop != nil:
		return []string{"withdrawn"}
	case answer != nil:
		outcomes = append(outcomes, "taken")
	}
	if c.expires {
		outcomes = append(outcomes, "expired")
	}
	if slices.ContainsFunc(c.moves, func(m *move) bool { return m.choice == "withdraw" }) {
		outcomes = append(outcomes, "withdrawn")
	}
	return outcomes
}

func (c *contest) checkReplies(outcome string, answer *move) {
	holders := map[string]bool{}
	for _, r := range c.replies {
		state := r.State
		switch {
		case state == "open" && r.taker != "":
			continue
		case state != "answered":
		case answer == nil || r.String() != answer.String():
			c.fail("KEPTFAULTS-2: a call gets %q, which was not accepted", r.reply)
		case answer.choice == "deny":
			state = "denied"
		default:
			state = "taken"
			holders[r.taker] = true
		}
		if state != outcome {
			c.fail("KEPTFAULTS-1: a call gets %q, but the outcome is %s", r.reply, outcome)
		}
	}
	if outcome == "taken" && len(holders) != 1 {
		c.fail("KEPTFAULTS-3: %d calls have the Allow", len(holders))
	}
}

func storyOf(outcome string, answer, stop *move) string {
	var words []string
	if answer != nil {
		words = append(words, "accepted", answer.String())
	}
	if stop != nil {
		words = append(words, "accepted")
	}
	end := "dismissed " + outcome
	switch {
	case outcome == "taken", outcome == "denied":
		end = "answered"
	case outcome == "expired" && answer == nil:
		end = "timeout"
	}
	return strings.Join(append(words, end), ", ")
}

func (m *move) String() string { return m.choice + " by " + m.grant }

func (c *contest) fail(format string, args ...any) {
	c.tb.Helper()
	c.tb.Errorf("%s: %s\nmoves: %v\nreplies: %v\nevents: %s",
		c.first.key, fmt.Sprintf(format, args...), c.moves, c.replies, c.story(c.first.key))
}
