package historytest

import (
	"fmt"
	"slices"
)

// Outcome says whether the log has lost an acknowledged event.
type Outcome int

// The fates of an Ack.
const (
	Held    Outcome = iota
	Trimmed         // or damaged
	RestoredAway
)

// Ack is an event that the relay has acknowledged.
type Ack struct {
	Fleet, Session, Text string
	Outcome              Outcome
	Deleted              bool
}

// Ledger is all that a relay has acknowledged, in the log's order. It is the
// model of R830.
type Ledger []Ack

// Lose gives a fate to the events from one index to before another.
func (l Ledger) Lose(from, to int, fate Outcome) {
	for i := from; i < to; i++ {
		l[i].Outcome = max(l[i].Outcome, fate)
	}
}

// Delete marks the events of a session.
func (l Ledger) Delete(fleet, session string) {
	for i := range l {
		if l[i].Fleet == fleet && l[i].Session == session {
			l[i].Deleted = true
		}
	}
}

// Checker holds what one reader gets against a Ledger. Copy it at a cursor, and
// go back to the copy when the reader resumes from there.
type Checker struct {
	Ledger  *Ledger
	Session string // the only one selected, unless it is empty
	Fleet   string // likewise
	Next    int    // the index of the first event that it has not passed
	gapped  bool
}

// Event checks the next event.
func (c *Checker) Event(text string) error {
	rest := (*c.Ledger)[c.Next:]
	i := slices.IndexFunc(rest, func(a Ack) bool { return a.Text == text })
	if i < 0 || !c.selects(rest[i]) {
		return fmt.Errorf("at event %d: repeated, out of order or not selected: %.200s", c.Next, text)
	}
	err := c.pass(c.Next + i)
	c.Next++
	return err
}

// Gap checks a gap notice.
func (c *Checker) Gap() error {
	l := *c.Ledger
	c.gapped = true
	concerns := func(a Ack) bool { return a.Outcome == RestoredAway || (a.Outcome == Trimmed && c.reads(a)) }
	if (c.Next > 0 && l[c.Next-1].Outcome == RestoredAway) || slices.ContainsFunc(l[c.Next:], concerns) {
		return nil
	}
	return fmt.Errorf("at event %d: a gap, but its fleets have lost nothing after it", c.Next)
}

// End checks that the reader has had everything.
func (c *Checker) End() error { return c.pass(len(*c.Ledger)) }

func (c *Checker) reads(a Ack) bool { return c.Fleet == "" || c.Fleet == a.Fleet }

func (c *Checker) selects(a Ack) bool {
	return c.reads(a) && (c.Session == "" || c.Session == a.Session)
}

func (c *Checker) pass(to int) error {
	for ; c.Next < to; c.Next++ {
		a := (*c.Ledger)[c.Next]
		if c.selects(a) && !a.Deleted && (a.Outcome == Held || !c.gapped) {
			return fmt.Errorf("event %d (fate %d, after a gap: %t) is missing: %.200s", c.Next, a.Outcome, c.gapped, a.Text)
		}
	}
	c.gapped = false
	return nil
}
