package store

import (
	"sync"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
)

// The units of a valve are events of the usual size. A large one counts as several, so that a
// fleet gains nothing by sending fewer and larger ones (R1801).
const (
	// valveEvents is how many may be admitted and unmatched. Twenty busy fleets have
	// twenty times as many ahead of a question.
	valveEvents = 64
	// floodValveEvents replaces it for a flood, whose events count for longer and whose
	// batches give way (R1804). With valveEvents, it got a quarter of its rate alone.
	floodValveEvents = 2 * valveEvents
	// eventBytes is the text that counts as one more event.
	eventBytes = 4 << 10
	// A sender is quiet while it has sent fewer than quietEvents in this second. It may
	// use spareEvents beyond valveEvents, so that a Stop passes its fleet's flood. Its questions
	// and commands may use as many again, because in an overload many senders are quiet.
	quietEvents = 4
	spareEvents = 16

	// aloneEvents replaces valveEvents for a fleet that publishes alone (R2710). It fills
	// several commits, so that the journal never waits for events.
	aloneEvents = 2048
	// aloneRequest is the most that one submission of such a fleet counts, so that a large
	// request is stored while the one before it is delivered.
	aloneRequest = aloneEvents / 4
	// A released sender gets one part in valveTurns of the limit. If it had to queue again
	// for each event, a busy relay would get slower just when it is behind.
	valveTurns = 64
)

// valve holds a fleet's submissions while too much of it is admitted and not yet matched
// by the loops. Everything that it admits is ahead of the next question, in
// the journal and in the log. Any goroutine.
type valve struct {
	key entry.FleetKey // immutable

	mu sync.Mutex // only floodDetector.mu is locked under it
	// Guarded by mu.
	limit     int            // of load, as of the latest submission
	load      int            // admitted, and not known to be matched
	unmatched []storedEvents // the part of load that is in the log, oldest first
	waiting   share.Queue[*heldSubmission]
	recent    int64           // its events, halved each second
	floods    bool            // see floodDetector
	senders   map[any]*sender // of this second, while the valve was busy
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

// heldSubmission waits at a valve.
type heldSubmission struct {
	Submission
	opened []string // see hub.Fleet.BeginSessions
	extra  int      // the room that its release has set aside for the sender's next events
}

// senderTurn is the room that a sender has left while its held input is handled. Owned by its loop.
type senderTurn struct {
	valve  *valve
	sender any
	left   int
}

// take uses the turn's room for a submission, and reports whether it could.
func (t *senderTurn) take(sub *Submission) bool {
	if t.left < sub.cost || t.sender != sub.Sender || t.valve != sub.valve {
		return false
	}
	t.left -= sub.cost
	return true
}

// costOf returns the load of a submission's events.
func costOf(events []*aep.Event) int {
	var bytes int
	for _, ev := range events {
		bytes += ev.SizeBytes()
	}
	return len(events) + bytes/eventBytes
}

// busyLocked reports whether the load is high enough to look at the loops and count senders.
func (g *valve) busyLocked() bool { return g.load >= g.limit/2 }

// admitLocked adds a submission to the load if it need not wait.
func (g *valve) admitLocked(sub *Submission) bool {
	if !g.busyLocked() && g.waiting.Len() == 0 {
		g.load += sub.cost
		return true
	}
	from := g.senderLocked(sub.Sender)
	from.events += sub.cost
	hasRoom := g.load < g.limit && g.waiting.Len() == 0
	spare := spareEvents
	if sub.Events[0].Awaited() {
		spare *= 2
	}
	isQuiet := from.events <= quietEvents && g.load < g.limit+spare
	if !hasRoom && !isQuiet {
		return false
	}
	g.waiting.Charge(&from.Flow, int64(sub.cost))
	g.load += sub.cost
	return true
}

func (g *valve) senderLocked(key any) *sender {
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
func (g *valve) holdLocked(h *heldSubmission) {
	g.waiting.Push(&g.senderLocked(h.Sender).Flow, int64(h.cost), h)
}

// storedLocked notes that admitted events are before a position of the log, or have failed.
func (g *valve) storedLocked(cost int, before stream.Pos) {
	if last := len(g.unmatched) - 1; last >= 0 && g.unmatched[last].before == before { // the same commit
		g.unmatched[last].count += cost
		return
	}
	g.unmatched = append(g.unmatched, storedEvents{before, cost})
}

// matchedLocked takes off the load what is before a position.
func (g *valve) matchedLocked(reached stream.Pos) {
	done := 0
	for done < len(g.unmatched) && g.unmatched[done].before <= reached {
		g.load -= g.unmatched[done].count
		done++
	}
	g.unmatched = g.unmatched[:copy(g.unmatched, g.unmatched[done:])]
}

// releaseLocked admits the submissions that now have room, or all of them.
func (g *valve) releaseLocked(all bool) (released []*heldSubmission) {
	for g.waiting.Len() > 0 && (all || g.load < g.limit) {
		h := g.waiting.Pop()
		h.extra = max(g.limit/valveTurns-h.cost, 0)
		g.load += h.cost + h.extra
		released = append(released, h)
	}
	return released
}

// endTurnLocked takes the unused part of h.extra off the load, and charges the rest to the sender.
func (g *valve) endTurnLocked(h *heldSubmission, left int) {
	g.load -= left
	from := g.senderLocked(h.Sender)
	from.events += h.extra - left
	g.waiting.Charge(&from.Flow, int64(h.extra-left))
}
