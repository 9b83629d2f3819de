package crowd

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// patience bounds each wait. Only a test that fails uses it up.
var patience = slow.Size(time.Minute, 5*time.Minute)

// sizes is what a node keeps in memory.
type sizes struct {
	windowEvents int
	cacheBytes   int64
}

// node is one run of a relay.
type node struct {
	*aeptest.Rig
	log    history.Log
	ticked time.Time
}

func startNode(t testing.TB, log history.Log, s sizes) *node {
	n := &node{Rig: aeptest.NewRigOn(t, 1<<30, stream.NewLog(s.windowEvents, 1<<30)), log: log}
	aeptest.LoadObservers(t, n.Config.Auth, new(auth.Access), grantSpecs()...)
	n.Journal = history.New(history.Config{Log: log, Readers: 2, CacheBytes: s.cacheBytes})
	must(t, n.Journal.Start(t.Context(), n.Surface.UseJournal(n.Journal)))
	t.Cleanup(n.stop)
	return n
}

// stop ends the node's connections, and checks that it has given back what they held.
func (n *node) stop() {
	if n.log == nil {
		return
	}
	n.Finish()
	must(n.T, errors.Join(n.Journal.Close(context.Background()), n.log.Close()))
	n.log = nil
}

// turn runs a turn of the loop, which ends after so many readings of the clock, unless
// that is 0.
func (n *node) turn(budget int) {
	if now := n.Clock.Now(); now.Sub(n.ticked) >= time.Second {
		n.ticked = now
		n.Surface.Tick()
	}
	n.Loop.Poll()
	n.Loop.Turn(budget)
}

// allLive reports whether no reader is behind.
func (n *node) allLive() bool { return !n.Loop.Busy() && n.Worker.Set().Backlog().Members == 0 }

// nodes are relays on one log. Their loops run only while the test waits for something.
type nodes []*node

// turn gives each loop a turn. If none has more to do, a millisecond passes.
func (all nodes) turn(budget int) {
	busy := false
	for _, n := range all {
		n.turn(budget)
		busy = busy || n.Loop.Busy()
	}
	if busy {
		return
	}
	time.Sleep(time.Millisecond)
	for _, n := range all {
		n.Clock.Advance(time.Millisecond)
	}
}

func (all nodes) await(what string, done func() bool) {
	all[0].T.Helper()
	for began := time.Now(); !done(); all.turn(0) {
		if time.Since(began) > patience {
			all[0].T.Fatalf("still waiting for %s", what)
		}
	}
}

// sync waits until each node has all that any has acknowledged.
func (all nodes) sync() {
	for _, n := range all {
		var asked, done atomic.Bool
		all.await("a node to follow the log", func() bool {
			if !done.Load() && !asked.Swap(true) {
				n.Store.CatchUp(func(err error) {
					done.Store(err == nil)
					asked.Store(false)
				})
			}
			return done.Load() && !n.Store.Restoring()
		})
	}
}

// request returns a node's response, which must be a success.
func (all nodes) request(n *node, text string) string {
	w := n.Dial()
	defer w.Reset()
	w.Send(text)
	all.await("a response", func() bool { return len(w.Received()) > 0 })
	response := w.Text()
	if strings.Contains(response, store.RestoringReason) { // nothing is stored, and a client would retry
		all.sync()
		return all.request(n, text)
	}
	if !strings.HasPrefix(response, "HTTP/1.1 20") {
		_, reason, _ := strings.Cut(response, "\r\n\r\n")
		n.T.Fatalf("%.30q answered %.12s: %s", text, response, reason)
	}
	return response
}

var cursorHeader = regexp.MustCompile(`\r\nSluice-Cursor: (\S+)\r\n`)

// post stores events as one batch, and returns the cursor after it.
func (all nodes) post(n *node, fleet string, texts []string) string {
	body := relaytest.NDJSON(texts...)
	head := aeptest.PostHead(fmt.Sprintf("Authorization: Bearer %s\r\nContent-Length: %d", fleet, len(body)))
	return cursorHeader.FindStringSubmatch(all.request(n, head+body))[1]
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
