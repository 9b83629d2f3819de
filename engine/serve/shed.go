package serve

import (
	"cmp"
	"slices"
)

// ReasonMemory is why SurveyAndShed ends a connection.
const ReasonMemory = "memory"

// shedBytes is the smallest backlog for which a connection is reset to free memory.
// Resetting one with less would free little more than its reconnect costs.
const shedBytes = 16 << 10

type backlogged struct {
	conn  *Conn
	bytes int64
}

// SurveyAndShed frees memory. It finds the connections with a backlog of output, in the
// relay or in the kernel, and resets the half with the largest backlogs. Its result is
// how many it reset.
//
// Backlogs of the same events share their memory, so it is unknown how much a reset
// frees. The caller should measure, and repeat if need be. Loop only.
func (w *Worker) SurveyAndShed() Survey[int] {
	var list []backlogged
	visit := func(c *Conn) {
		if n := c.backlogBytes(); n >= shedBytes {
			list = append(list, backlogged{c, n})
		}
	}
	return Survey[int]{w, visit, func() (ended int) {
		slices.SortFunc(list, func(a, b backlogged) int { return cmp.Compare(b.bytes, a.bytes) })
		for _, b := range list[:(len(list)+1)/2] {
			if b.conn.phase != phaseGone {
				b.conn.shed()
				ended++
			}
		}
		return ended
	}}
}

// backlogBytes asks the kernel only if that can hold enough to matter.
func (c *Conn) backlogBytes() int64 {
	if c.phase == phaseGone {
		return 0
	}
	unsent := c.unsentBytes()
	if unsent+int64(c.out.UnconfirmedBytes()) < shedBytes {
		return unsent
	}
	unacked := int64(c.tr.UnackedBytes())
	c.out.Confirm(c.takenBytes() - unacked)
	return unsent + unacked
}

// shed resets the connection. After an orderly close, the kernel would keep its buffer.
func (c *Conn) shed() {
	defer c.contain()
	c.w.stats.Shed++
	if c.peer != nil {
		c.noteEnd(ReasonMemory)
	} else {
		c.w.disconnects.Add(ReasonMemory, c.example("the client has not read its output"))
	}
	c.abort()
}
