package keptfaults

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// stepTime is the longest pause between the steps of a handover's party.
const stepTime = 80 * time.Millisecond

// leaver is an approver whose token a fault revokes.
type leaver struct {
	name   string
	isGone atomic.Bool // no node knows her any more
}

// handover is one key whose workers disagree on who may answer, while those people answer.
type handover struct {
	// Immutable after construction.
	*journal
	first   call
	leaver  *leaver
	begin   time.Duration
	workers []rival
	votes   []*vote

	// Guarded by mu.
	mu      sync.Mutex
	holders map[string]string // the approver, by the taker that has her Allow
	ends    []string          // the final states that calls were told
}

// rival is a worker that asks again after each pause.
type rival struct {
	call
	pauses [3]time.Duration
}

// vote is an answer to whichever round its sender then sees.
type vote struct {
	grant, choice string
	delay         time.Duration

	// Owned by its goroutine until the round ends.
	question event
	order    order
	verdict  string
}

func newHandover(j *journal, key string, l *leaver, random *rand.Rand) *handover {
	h := &handover{journal: j, first: newCall(key).naming(l.name, "ada"), leaver: l, begin: within(random, roundTime), holders: map[string]string{}}
	vote := func(grant, choice string, steps time.Duration) {
		h.votes = append(h.votes, &vote{grant: grant, choice: choice, delay: within(random, steps*stepTime)})
	}
	vote(l.name, "allow", 1)
	if random.IntN(3) == 0 { // her Allow waits for the end of the race
		return h
	}
	for _, from := range [][]string{h.first.from, {"ada"}, {"bob"}, {"bob", l.name}} {
		if random.IntN(3) > 0 {
			w := rival{call: h.first.naming(from...)}
			for i := range w.pauses {
				w.pauses[i] = within(random, stepTime)
			}
			h.workers = append(h.workers, w)
		}
	}
	for _, grant := range []string{"ada", "ada", "bob", "bob", l.name} {
		vote(grant, "allow", 3)
	}
	if random.IntN(5) == 0 {
		vote("bob", "deny", 3)
	}
	return h
}

func (h *handover) run(context.Context, *sync.WaitGroup) {
	time.Sleep(h.begin)
	h.ask(h.first.again())
	if _, ok := h.await(h.first.key, "attention.requested"); !ok {
		return
	}
	var parties sync.WaitGroup
	for _, w := range h.workers {
		parties.Go(func() {
			for _, pause := range w.pauses {
				time.Sleep(pause)
				h.ask(w.call)
			}
		})
	}
	for _, v := range h.votes {
		parties.Go(func() {
			time.Sleep(v.delay)
			h.cast(v)
		})
	}
	parties.Wait()
}

// ask returns the reply's state. It retries until it has one, so every take is noted.
func (h *handover) ask(c call) string {
	wasGone := h.leaver.isGone.Load()
	r, err := c.ask(h.tb.Context(), h.anyNode)
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case err != nil:
		h.fail("%v", err)
	case r.Answer.Option == "allow":
		_, isRepeat := h.holders[c.taker]
		if !slices.Contains(c.from, r.By) || wasGone && !isRepeat && r.By == h.leaver.name {
			h.fail("KEPTFAULTS-5: a call for %v gets %q", c.from, r)
		}
		h.holders[c.taker] = r.By
		h.ends = append(h.ends, "taken")
	case r.Answer.Option == "deny":
		h.ends = append(h.ends, "denied")
	case r.State == "differs": // somebody else's Allow is taken
		h.ends = append(h.ends, "taken")
	case r.State != "open" && r.State != "held":
		h.ends = append(h.ends, r.State)
	}
	return r.State
}

func (h *handover) cast(v *vote) {
	requests := h.requests(h.first.key)
	v.question = requests[len(requests)-1]
	v.order = newOrder(v.question, v.choice)
	v.verdict = h.anyNode().sendOnce(v.grant, v.order)
}

// settle tries for an Allow that still waits. If the question is live after that, it goes to ada.
func (h *handover) settle() {
	h.ask(h.first.again())
	last := h.first.naming("ada", "operator") // a list that is not held off
	poll.Check(h.tb, "the end of "+h.first.key, func() bool {
		if state := h.ask(last); state != "open" {
			return state != "held"
		}
		v := &vote{grant: "ada", choice: "allow"}
		h.votes = append(h.votes, v)
		h.cast(v)
		return false
	})
	for _, w := range h.workers {
		h.ask(w.again())
	}
	h.await(h.first.key, "session.ended")
}

// check tests the package's invariants on a settled handover, and returns its outcome.
func (h *handover) check() string {
	h.checkRounds()
	requests := h.requests(h.first.key)
	var final *vote // the accepted answer to the last round, or a Deny
	for _, v := range h.votes {
		isInEvents := h.hasAccepted(h.first.key, v.order)
		switch {
		case v.verdict == accepted && !isInEvents:
			h.fail("KEPTFAULTS-2: the accepted %s of %s is lost", v.choice, v.grant)
		case !isInEvents:
		case v.verdict != accepted && v.verdict != unconfirmed:
			h.fail("KEPTFAULTS-2: the %s of %s counts after %q", v.choice, v.grant, v.verdict)
		case v.choice == "allow" && v.question.ID != requests[len(requests)-1].ID: // it was set aside
		case final != nil:
			h.fail("KEPTFAULTS-1: two answers are final")
		default:
			final = v
		}
	}
	if final == nil {
		h.fail("KEPTFAULTS-5: no answer to the last round explains the end")
		return ""
	}
	outcome, takes := "taken", 1
	if final.choice == "deny" {
		outcome, takes = "denied", 0
	}
	if !slices.Equal(slices.Compact(h.ends), []string{outcome}) {
		h.fail("KEPTFAULTS-1: calls get %v, but the outcome is %s", h.ends, outcome)
	}
	if len(h.holders) != takes {
		h.fail("KEPTFAULTS-3: %d calls have an Allow", len(h.holders))
	}
	for _, by := range h.holders {
		if by != final.grant {
			h.fail("KEPTFAULTS-5: a call has the Allow of %s, but %s has answered the last round", by, final.grant)
		}
	}
	if len(requests) > 1 {
		outcome += " after a handover"
	}
	return outcome
}

// checkRounds tests that each request is resolved once before the next, that only its people
// have answered it, and that the session ends once.
func (h *handover) checkRounds() {
	var open string // the request's ID
	var data struct{ For []string }
	events := h.events(h.first.key)
	for i, e := range events {
		isInOrder := true
		switch e.Type {
		case "attention.requested":
			isInOrder = open == "" && json.Unmarshal(e.Data, &data) == nil
			open = e.ID
		case "attention.answered":
			isInOrder = e.Subject == open && slices.Contains(data.For, e.By)
		case "attention.resolved":
			isInOrder = e.Subject == open
			open = ""
		case "session.ended":
			isInOrder = open == "" && i == len(events)-1
		}
		if !isInOrder {
			h.fail("KEPTFAULTS-4: event %d, a %s, does not fit its round", i, e.Type)
		}
	}
}

func (h *handover) fail(format string, args ...any) {
	h.tb.Helper()
	h.tb.Errorf("%s: %s\nevents: %s", h.first.key, fmt.Sprintf(format, args...), h.story(h.first.key))
}
