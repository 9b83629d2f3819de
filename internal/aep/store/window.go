package store

import (
	"sync"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
)

const (
	// eventBytes is how many bytes of text count as one more event against a window, so that a
	// fleet gains nothing by sending fewer and larger events.
	eventBytes = 4 << 10
	// A sender is quiet while its events of the current second cost at most quietEvents. A
	// large event costs several, and only those count that were sent while the window was busy.
	// That covers a person who acts or an agent between two steps, but not a stream of events.
	// A quiet sender's events may use a small reserve when its fleet's window is full.
	quietEvents = 4
	// An admission window has two reserves for when it is full: one for questions, commands and
	// acknowledgements, and one for senders of few events. Each has room for minReserve events,
	// or for 1/minReserve of the window if that is more. Reserves are small because their
	// events add to the backlog that the window bounds.
	minReserve = 16
	// A sender that has waited for room in its fleet's admission window gets 1/windowTurns of
	// the window at once, to cover its next events too. If it had to queue again for each
	// event, a busy relay would get slower just when it is behind.
	windowTurns = 64
)

// room names the part of an admission window that an event counts against: the main part or one
// of two small reserves. The reserves let a few events pass a full window, so that an agent's
// question to a person or a command to stop never waits behind its own fleet's backlog. With a
// single reserve, many quiet senders (those with only a few events a second) could use it up
// and block the questions, or an agent that asks in a loop could block a quiet sender's
// command.
type room uint8

const (
	inWindow       room = iota
	quietReserve        // for any events of quiet senders
	awaitedReserve      // for questions, commands and acknowledgements of any sender
	rooms
)

// load counts the events in each part of a window. A large event counts as several; see
// costOf.
type load [rooms]int

// admissionWindow limits how many of a fleet's events are in progress: admitted, but not yet
// matched against the subscriptions by every loop. Further submissions wait in it. Any
// goroutine.
type admissionWindow struct {
	key entry.FleetKey // immutable

	mu sync.Mutex // only noiseDetector.mu is locked under it
	// Guarded by mu.
	size      int            // bounds load[inWindow]; see sizing
	load      load           // admitted, and not known to be matched
	unmatched []storedEvents // the part of load that is in the log, oldest first
	waiting   share.Queue[*heldSubmission]
	recent    int64           // its events, halved each second
	noisy     bool            // see noiseDetector
	senders   map[any]*sender // of this second, while the window was busy
}

// storedEvents records how much of a fleet's admission window is taken by some events that are
// already in the in-memory log. That room is freed once every loop has read the log up to the
// position in the field before.
type storedEvents struct {
	before stream.Pos
	load   load
}

// charge is what a submission has added to a window's load. The zero value is nothing.
type charge struct {
	window *admissionWindow
	cost   int
	room   room
}

type sender struct {
	share.Flow
	events int
}

// heldSubmission waits for a pace, or for room in a window.
type heldSubmission struct {
	Submission
	opened []string // see hub.Fleet.BeginSessions
	extra  int      // room reserved for the sender's next events when it is released
}

// senderTurn is room in an admission window that is reserved for a sender whose wait has just
// ended. The events in the sender's buffered input use it instead of queuing again. Owned by
// its loop.
type senderTurn struct {
	window *admissionWindow
	sender any
	left   int
}

// take uses the turn's room for a submission, and reports whether it could.
func (t *senderTurn) take(sub *Submission) bool {
	if t.left < sub.cost || t.sender != sub.Sender || t.window != sub.window {
		return false
	}
	t.left -= sub.cost
	return true
}

// costOf returns the load of so many events, whose texts have so many bytes together.
func costOf(events, bytes int) int { return events + bytes/eventBytes }

func costOfEvents(events []*aep.Event) int {
	var bytes int
	for _, ev := range events {
		bytes += ev.SizeBytes()
	}
	return costOf(len(events), bytes)
}

// busyLocked reports whether the window is at least half full. Only then is it worth checking
// the loops' progress and counting each sender's events.
func (g *admissionWindow) busyLocked() bool { return g.load[inWindow] >= g.size/2 }

func (g *admissionWindow) hasRoomLocked() bool { return g.load[inWindow] < g.size }

// admitLocked adds a submission to the load if it need not wait.
func (g *admissionWindow) admitLocked(sub *Submission) bool {
	if !g.busyLocked() && g.waiting.Len() == 0 {
		g.load[inWindow] += sub.cost
		return true
	}
	from := g.senderLocked(sub.Sender)
	from.events += sub.cost
	fits := func(r room) bool { return g.load[r]+sub.cost <= max(g.size/minReserve, minReserve) }
	switch {
	case g.hasRoomLocked() && g.waiting.Len() == 0:
		sub.room = inWindow
	case fits(awaitedReserve) && sub.isAwaited():
		sub.room = awaitedReserve
	case fits(quietReserve) && from.events <= quietEvents:
		sub.room = quietReserve
	default:
		return false
	}
	g.waiting.Charge(&from.Flow, int64(sub.cost))
	g.load[sub.room] += sub.cost
	return true
}

func (g *admissionWindow) senderLocked(key any) *sender {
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
func (g *admissionWindow) holdLocked(h *heldSubmission) {
	g.waiting.Push(&g.senderLocked(h.Sender).Flow, int64(h.cost), h)
}

// storedLocked notes that admitted events are before a position of the log, or have failed.
func (g *admissionWindow) storedLocked(c charge, before stream.Pos) {
	if len(g.unmatched) == 0 || g.unmatched[len(g.unmatched)-1].before != before { // another commit
		g.unmatched = append(g.unmatched, storedEvents{before: before})
	}
	g.unmatched[len(g.unmatched)-1].load[c.room] += c.cost
}

// matchedLocked subtracts from the load the stored events that are before the log position
// reached.
func (g *admissionWindow) matchedLocked(reached stream.Pos) {
	done := 0
	for done < len(g.unmatched) && g.unmatched[done].before <= reached {
		for r, cost := range g.unmatched[done].load {
			g.load[r] -= cost
		}
		done++
	}
	g.unmatched = g.unmatched[:copy(g.unmatched, g.unmatched[done:])]
}

// releaseLocked admits the submissions that now have room, or all of them.
func (g *admissionWindow) releaseLocked(all bool) (released []*heldSubmission) {
	for g.waiting.Len() > 0 && (all || g.hasRoomLocked()) {
		h := g.waiting.Pop()
		h.extra = max(g.size/windowTurns-h.cost, 0)
		g.load[inWindow] += h.cost + h.extra
		released = append(released, h)
	}
	return released
}

// endTurnLocked ends the turn of h's sender: the extra room in the fleet's admission window
// that the sender got when its wait ended. left is the unused part, which is freed. The used
// part is charged to the sender in the fair queue of waiting senders.
func (g *admissionWindow) endTurnLocked(h *heldSubmission, left int) {
	g.load[inWindow] -= left
	from := g.senderLocked(h.Sender)
	from.events += h.extra - left
	g.waiting.Charge(&from.Flow, int64(h.extra-left))
}
