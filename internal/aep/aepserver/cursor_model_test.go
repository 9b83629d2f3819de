package aepserver

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
	"github.com/sluice-relay/sluice/internal/test/slow"
)

// checkedReader is a cursorClient that holds what it gets against a ledger.
type checkedReader struct {
	*cursorClient
	now, atCursor historytest.Checker
}

func (c *checkedReader) check(t *testing.T) {
	t.Helper()
	for _, it := range c.items() {
		var err error
		if it.isEvent() {
			err = c.now.Event(it.text)
		} else if it.Type == "gap" {
			err = c.now.Gap()
		}
		if err != nil {
			t.Fatalf("socket %t, session %q: %v", c.isSocket, c.now.Session, err)
		}
		if it.Cursor != "" {
			c.atCursor = c.now
		}
	}
}

func (c *checkedReader) resume(r *rig) {
	filter, cursor := "{}", c.cursor
	if c.now.Session != "" {
		filter = `{"session":"` + c.now.Session + `"}`
	}
	if c.now = c.atCursor; c.wire != nil {
		c.Reset()
	}
	if c.isSocket {
		c.cursorClient = r.cursorSocket("blue", `"cursor":"`+cursor+`","filter":`+filter)
	} else {
		c.cursorClient = r.cursorStream("blue", "cursor="+cursor+"&filter="+filter)
	}
	c.cursor = cursor
}

// Covers R830, R833 and R835: readers stall, drop and move between nodes, while
// the log is trimmed, sessions are deleted and the live window turns over.
func TestCursorReadersMatchTheLedger(t *testing.T) {
	if testing.Short() {
		t.Skip("moves many megabytes")
	}
	for range slow.Size(3, 100) {
		seed := rand.Uint64()
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
				checkLedger(t, r, log, rand.New(rand.NewPCG(seed, 0)))
			})
		})
	}
}

func checkLedger(t *testing.T, r *rig, log *historytest.Memory, rnd *rand.Rand) {
	var ledger historytest.Ledger
	var readers []*checkedReader
	for i := range 8 {
		c := &checkedReader{cursorClient: &cursorClient{isSocket: i%2 == 0, cursor: "now"}}
		c.now = historytest.Checker{Ledger: &ledger, Session: []string{"", "", "a", "c"}[i/2]}
		c.atCursor = c.now
		c.resume(r)
		c.check(t)
		readers = append(readers, c)
	}
	ends := map[uint64]int{} // of each batch in the ledger
	publish := func(n, size int) {
		var events []string
		for range n {
			session := string("aabc"[rnd.IntN(4)])
			text := relaytest.Padded(session, uint64(len(ledger)), "debug", size).JSON()
			events, ledger = append(events, text), append(ledger, historytest.Ack{Session: session, Text: text})
		}
		r.startPost("blue", events...).wantSoon(" 202 ")
	}
	for range 60 {
		c := readers[rnd.IntN(len(readers))]
		state, _ := log.State(t.Context())
		ends[state.Last] = len(ledger)
		switch step := rnd.IntN(30); {
		case step < 8:
			publish(1+rnd.IntN(4), 0)
		case step < 10:
			publish(5, 900<<10)
		case step < 12:
			r.turnWindow()
		case step < 16:
			c.Stall()
		case step < 20:
			c.Room(1 << rnd.IntN(23))
		case step < 25:
			c.resume(r)
		case step < 27:
			number := state.Last - min(state.Last, rnd.Uint64N(6))
			log.TrimTo(number)
			ledger.Lose(0, ends[number], historytest.Trimmed)
		case step < 29:
			session := string("ab"[rnd.IntN(2)])
			r.ask("DELETE /sessions?fleet=blue&session="+session, "Authorization: Bearer t-plain").wantSoon(" 200 ")
			ledger.Delete("", session)
		default:
			r = r.restart(t, log)
			for _, c := range readers {
				c.resume(r)
			}
		}
		if state, _ := log.State(t.Context()); len(ledger) == ends[state.Last-1] && ends[state.Last] == 0 {
			ledger = append(ledger, historytest.Ack{Deleted: true}) // a batch that no reader selects
		}
		r.settle()
		for _, c := range readers {
			c.check(t)
		}
	}
	for _, c := range readers {
		c.Room(simloop.Unlimited)
		for size := -1; size < len(c.Received()); r.settle() {
			size = len(c.Received())
		}
		if c.check(t); c.Gone() { // it has not answered pings
			c.resume(r)
			for size := -1; size < len(c.Received()); r.settle() {
				size = len(c.Received())
			}
			c.check(t)
		}
		if err := c.now.End(); err != nil {
			t.Errorf("socket %t, session %q: %v", c.isSocket, c.now.Session, err)
		}
	}
}
