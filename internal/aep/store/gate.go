package store

import (
	"sync"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
)

// The units of a gate are events of the usual size. A large one counts as several, so that a
// fleet gains nothing by sending fewer and larger ones (R1801).
const (
	// gateEvents is how many may be admitted and unmatched. With twice as many, the
	// other fleets' questions took more than twice as long.
	gateEvents = 64
	// eventBytes is the text that counts as one more event.
	eventBytes = 4 << 10
	// A sender is quiet while it has sent fewer than quietEvents in this second. It may
	// use spareEvents beyond gateEvents, so that a Stop passes its fleet's flood.
	quietEvents = 4
	spareEvents = 16
	// busyEvents is the load from which a gate looks at the loops and counts senders.
	busyEvents = gateEvents / 2
)

// gate holds a fleet's submissions while too much of it is admitted and not yet matched
// by the loops. Everything that it admits is ahead of the other fleets' next events, in
// the journal and in the log. Any goroutine.
type gate struct {
	key entry.FleetKey // immutable

	mu sync.Mutex // only floodDetector.mu is locked under it
	// Guarded by mu.
	load      int            // admitted, and not known to be matched
	unmatched []storedEvents // the part of load that is in the log, oldest first
	waiting   share.Queue[*heldSubmission]
	recent    int64           // its events, halved each second
	floods    bool            // see floodDetector
	senders   map[any]*sender // of this second, while the gate was busy
}

// storedEvents are matched once every loop has reached a position.
type storedEvents struct {
	before stream.Pos
	count  int
}

type sender struct {
	share.Flow
	events int
}

// heldSubmission waits at a gate.
type heldSubmission struct {
	Submission
	opened []string // see hub.Fleet.BeginSessions
}

// costOf returns the load of a submission's events.
func costOf(events []*aep.Event) int {
	var bytes int
	for _, ev := range events {
		bytes += ev.SizeBytes()
	}
	return len(events) + bytes/eventBytes
}

// admitLocked adds a submission to the load if it need not wait.
func (g *gate) admitLocked(sub *Submission) bool {
	if g.load < busyEvents && g.waiting.Len() == 0 {
		g.load += sub.cost
		return true
	}
	from := g.senderLocked(sub.Sender)
	from.events += sub.cost
	hasRoom := g.load < gateEvents && g.waiting.Len() == 0
	isQuiet := from.events <= quietEvents && g.load < gateEvents+spareEvents
	if !hasRoom && !isQuiet {
		return false
	}
	g.waiting.Charge(&from.Flow, int64(sub.cost))
	g.load += sub.cost
	return true
}

func (g *gate) senderLocked(key any) *sender {
	if g.senders == nil {
		g.senders = map[any]*sender{}
	}
	if g.senders[key] == nil {
		g.senders[key] = new(sender)
	}
	return g.senders[key]
}

// holdLocked queues a submission that admitLocked has not taken. The sender that has sent
// most goes last.
func (g *gate) holdLocked(h *heldSubmission) {
	g.waiting.Push(&g.senderLocked(h.Sender).Flow, int64(h.cost), h)
}

// storedLocked notes that admitted events are before a position of the log, or have failed.
func (g *gate) storedLocked(cost int, before stream.Pos) {
	g.unmatched = append(g.unmatched, storedEvents{before, cost})
}

// matchedLocked takes off the load what is before a position.
func (g *gate) matchedLocked(reached stream.Pos) {
	done := 0
	for done < len(g.unmatched) && g.unmatched[done].before <= reached {
		g.load -= g.unmatched[done].count
		done++
	}
	g.unmatched = g.unmatched[:copy(g.unmatched, g.unmatched[done:])]
}

// releaseLocked admits the submissions that now have room, or all of them.
func (g *gate) releaseLocked(all bool) (released []*heldSubmission) {
	for g.waiting.Len() > 0 && (all || g.load < gateEvents) {
		h := g.waiting.Pop()
		g.load += h.cost
		released = append(released, h)
	}
	return released
}
