package store_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// checkedReader is a CursorClient that holds what it gets against a ledger.
type checkedReader struct {
	*aeptest.CursorClient
	now, atCursor historytest.Checker
}

func (c *checkedReader) check(t *testing.T) {
	t.Helper()
	for _, it := range c.Items() {
		var err error
		if it.IsEvent() {
			err = c.now.Event(it.Text)
		} else if it.Type == "gap" {
			err = c.now.Gap()
		}
		if err != nil {
			t.Fatalf("socket %t, session %q: %v", c.IsSocket, c.now.Session, err)
		}
		if it.Cursor != "" {
			c.atCursor = c.now
		}
	}
}

func (c *checkedReader) resume(r *aeptest.Rig) {
	filter, cursor := "{}", c.Cursor
	if c.now.Session != "" {
		filter = `{"session":"` + c.now.Session + `"}`
	}
	c.now = c.atCursor
	if c.Wire != nil {
		c.Reset()
	}
	if c.IsSocket {
		c.CursorClient = r.CursorSocket("blue", `"cursor":"`+cursor+`","filter":`+filter)
	} else {
		c.CursorClient = r.CursorStream("blue", "cursor="+cursor+"&filter="+filter)
	}
	c.Cursor = cursor
}

// Covers R830, R833 and R835: readers stall, drop and move between nodes, while
// the log is trimmed, sessions are deleted and the live window turns over.
func TestCursorReadersMatchTheLedger(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("moves many megabytes")
	}
	for range slow.Size(3, 100) {
		seed := rand.Uint64()
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
				checkLedger(t, r, log, rand.New(rand.NewPCG(seed, 0)))
			})
		})
	}
}

func checkLedger(t *testing.T, r *aeptest.Rig, log *historytest.Memory, rnd *rand.Rand) {
	var ledger historytest.Ledger
	var readers []*checkedReader
	for i := range 8 {
		c := &checkedReader{CursorClient: &aeptest.CursorClient{IsSocket: i%2 == 0, Cursor: "now"}}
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
		r.StartPost("blue", events...).WantSoon(" 202 ")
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
			r.TurnWindow()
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
			r.Ask("DELETE /sessions?fleet=blue&session="+session, "Authorization: Bearer t-plain").WantSoon(" 200 ")
			ledger.Delete("", session)
		default:
			r = r.Restart(t, log)
			for _, c := range readers {
				c.resume(r)
			}
		}
		if state, _ := log.State(t.Context()); len(ledger) == ends[state.Last-1] && ends[state.Last] == 0 {
			ledger = append(ledger, historytest.Ack{Deleted: true}) // a batch that no reader selects
		}
		r.Settle()
		for _, c := range readers {
			c.check(t)
		}
	}
	for _, c := range readers {
		c.Room(simloop.Unlimited)
		for size := -1; size < len(c.Received()); r.Settle() {
			size = len(c.Received())
		}
		if c.check(t); c.Gone() { // it has not answered pings
			c.resume(r)
			for size := -1; size < len(c.Received()); r.Settle() {
				size = len(c.Received())
			}
			c.check(t)
		}
		if err := c.now.End(); err != nil {
			t.Errorf("socket %t, session %q: %v", c.IsSocket, c.now.Session, err)
		}
	}
}
