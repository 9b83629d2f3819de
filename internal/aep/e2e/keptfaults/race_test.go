package keptfaults

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

const (
	// logBytes is far more than the events of one round, so the journal misses none.
	logBytes   = 2 << 20
	roundKeys  = 24
	roundTime  = 400 * time.Millisecond // within which a round's keys and its fault begin
	tightLimit = "SLUICE_MEMORY_LIMIT=128MiB"
)

var smallHistory = fmt.Sprint("SLUICE_HISTORY=", logBytes>>20, "MiB")

func TestRaceOnAFile(t *testing.T) {
	t.Parallel()
	r := newRace(t, newFileWorld(t, smallHistory))
	r.run(r.killRelay, r.killRelay, r.killAllRelays, r.trim, r.addNode, r.revoke)
}

func TestRaceInACluster(t *testing.T) {
	t.Parallel()
	r := newRace(t, newClusterWorld(t, 3, smallHistory))
	faults := []func(){r.killRelay, r.killAllRelays, r.trim, r.addNode, r.revoke, func() { r.killLeader(recordStream) }}
	if slow.On() { // each election takes seconds
		faults = append(faults, func() { r.killLeader(logStream) })
	}
	r.run(faults...)
}

// race runs rounds of contests, with one fault in each. Some questions outlive their
// round, and so meet all later faults.
type race struct {
	*journal
	t        *testing.T
	random   *rand.Rand // owned by the test's goroutine
	contests []story
	leaver   *leaver // whom the next revocation removes
}

// story is what happens to one key.
type story interface {
	run(life context.Context, workers *sync.WaitGroup)
	settle()
	check() (outcome string)
}

func newRace(t *testing.T, w *world) *race {
	first := &leaver{name: "leaver"}
	employ(t, w.access, first.name)
	w.join(current)
	w.join(current, tightLimit)
	return &race{journal: w.startJournal(), t: t, random: seeds.Rand(t), leaver: first}
}

func (r *race) run(faults ...func()) {
	r.round(func() {})
	for range slow.Size(1, 8) {
		for _, i := range r.random.Perm(len(faults)) {
			r.round(faults[i])
		}
	}
	outcomes := map[string]int{}
	for i := 0; i < len(r.contests) && !r.t.Failed(); i += roundKeys {
		batch := r.contests[i : i+roundKeys]
		var settling sync.WaitGroup
		for _, c := range batch {
			settling.Go(c.settle)
		}
		settling.Wait()
		for _, c := range batch {
			outcomes[c.check()]++
		}
	}
	r.t.Log("outcomes: ", outcomes)
}

func (r *race) round(fault func()) {
	var people, workers sync.WaitGroup
	life, killWorkers := context.WithCancel(r.t.Context())
	func() {
		defer workers.Wait()
		defer killWorkers()
		defer people.Wait()
		for i := range roundKeys {
			var c story
			if key := fmt.Sprint("key-", len(r.contests)); i%3 == 0 {
				c = newHandover(r.journal, key, r.leaver, r.random)
			} else {
				c = newContest(r.journal, key, r.random)
			}
			r.contests = append(r.contests, c)
			people.Go(func() { c.run(life, &workers) })
		}
		time.Sleep(within(r.random, roundTime))
		fault()
	}()
	if r.t.Failed() {
		r.t.FailNow()
	}
}

func within(random *rand.Rand, d time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(d)))
}

func (r *race) killRelay() {
	nodes := r.allNodes()
	nodes[r.random.IntN(len(nodes))].crash()
}

func (r *race) killAllRelays() {
	for _, n := range r.allNodes() {
		n.relay.Kill()
	}
	for _, n := range r.allNodes() {
		n.start(current)
	}
}

// addNode starts a third node. After that, the third one comes back with an empty memory.
func (r *race) addNode() {
	if nodes := r.allNodes(); len(nodes) > 2 {
		nodes[2].replace(current)
	} else {
		r.join(current, tightLimit)
	}
}

// revoke replaces the approver who is about to leave. Her Allows of all earlier rounds may still wait.
func (r *race) revoke() {
	next := &leaver{name: fmt.Sprint("leaver", len(r.contests))}
	employ(r.t, r.access, next.name, r.allNodes()...)
	r.leaver.isGone.Store(true)
	r.leaver = next
}

func (r *race) killLeader(stream string) {
	leader := r.nats.LeaderOf(stream)
	leader.Kill()
	r.nats.LeaderOf(stream)
	leader.Start()
	r.nats.WaitReady()
}

// trim pushes all earlier events out of the history.
func (r *race) trim() {
	first := r.publishFiller()
	target := "/stream?live=0&cursor=start&filter=" + url.QueryEscape(string(encode(object{"session": first})))
	poll.Until(r.t, "a trim", func() bool {
		for range 16 {
			r.publishFiller()
		}
		replay, err := retry(r.t.Context(), r.anyNode, tokenOf("ada"), "GET", target, nil)
		must(r.t, err)
		return !bytes.Contains(replay, []byte(`"attention.requested"`))
	})
}

// publishFiller publishes a large ordinary question, which competes for the memory of
// summaries. It returns the question's session.
func (r *race) publishFiller() string {
	var prompt strings.Builder
	for prompt.Len() < 14_000 {
		fmt.Fprintf(&prompt, "%x", rand.Uint64()) // so that the history cannot compress much of it
	}
	id := relaytest.NewID()
	filler := relaytest.Event{
		ID: id, Session: id, Type: "attention.requested", Time: time.Now().UTC().Format(time.RFC3339), Capture: "full",
		Data: string(encode(object{"kind": "input", "prompt": prompt.String()})),
	}
	_, err := retry(r.t.Context(), r.anyNode, tokenOf("worker"), "POST", "/events", []byte(filler.JSON()))
	must(r.t, err)
	poll.Until(r.t, "the journal keeps up", func() bool { return r.hasReached(id) })
	return id
}
