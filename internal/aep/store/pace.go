package store

import (
	"slices"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
)

const (
	// A paced fleet may publish 1/paceShare of what its subscribers pass.
	paceShare = 2
	// It begins with credit for 1/creditShare of the log's bytes, so that subscribers who wait only
	// for a moment delay nothing.
	creditShare = 64
	// leastCreditBytes is the credit that it has after each second, whatever its subscribers do.
	leastCreditBytes = 32 << 10
	// Once in overdueTicks seconds, all that waits may pass, well before a client would give up.
	overdueTicks = 4
	// A sender is light while its events of the current second cost at most lightEvents. That
	// covers an agent that streams a reply.
	lightEvents = 64
	// pacedWindow is the window of a fleet that has one only because it is paced. Such a fleet may
	// be far ahead of the loops, and a small window would stop it until they have caught up.
	pacedWindow = 32 << 10
)

// pace slows a fleet down while some of its subscribers have fallen behind, and wait only for one
// loop (R425). A submission needs some credit, and may then overdraw it. Credit comes in bursts, as
// the subscribers get their turns, so light senders borrow instead of waiting. The reserves of the
// fleet's window pay too, but never wait for credit.
//
// A batch does not overdraw the credit. One request can cost many seconds of it, and a socket would
// get a single event through between two of them. Instead it owes its bytes, and the next batch
// waits until spare credit has paid for them.
type pace struct {
	loop     *Worker
	credit   int64 // in bytes of the log
	borrowed int64 // by light senders; new credit repays it first
	owed     int64 // by batches
	most     int64 // bounds borrowed, and the credit that is saved up
	isFresh  bool  // the loop has reported since the last tick
}

// paces has a fleet's pace for each loop that has one. Guarded by the mutex of its window.
type paces []pace

func (ps paces) haveCredit() bool {
	return !slices.ContainsFunc(ps, func(p pace) bool { return p.credit <= 0 })
}

func (ps paces) areSettled() bool {
	return !slices.ContainsFunc(ps, func(p pace) bool { return p.credit <= 0 || p.owed > 0 })
}

// allow reports whether a submission may pass without a loan.
func (ps paces) allow(sub *Submission) bool {
	if sub.isBatch() {
		return ps.areSettled()
	}
	return ps.haveCredit()
}

func (sub *Submission) isBatch() bool { return sub.cost > lightEvents }

func (ps paces) pay(sub *Submission) {
	if len(ps) == 0 {
		return
	}
	bytes := sub.logBytes()
	for i := range ps {
		if sub.isBatch() {
			ps[i].owed += bytes
			ps[i].payOwed()
		} else {
			ps[i].credit -= bytes
		}
	}
}

// payOwed leaves half of the usual credit to the sockets.
func (p *pace) payOwed() {
	paid := min(p.owed, max(p.credit-p.most/2, 0))
	p.owed -= paid
	p.credit -= paid
}

// lend reports whether the fleet is paced, and a light submission may pass.
func (ps paces) lend() bool {
	return len(ps) > 0 && !slices.ContainsFunc(ps, func(p pace) bool { return p.borrowed >= p.most })
}

func (ps paces) borrow(sub *Submission) {
	bytes := sub.logBytes()
	for i := range ps {
		ps[i].borrowed += bytes
	}
}

// isLight reports whether a submission may borrow. A request is judged by itself, because many
// programs can share its grant.
func (sub *Submission) isLight(from *sender) bool {
	return from.events <= lightEvents || (!sub.Pipelined && sub.cost <= quietEvents)
}

// mayOvertakeLocked reports whether nobody waits, or only batches that the paces hold back. A socket
// that queued behind those would get just one event through in each turn of its loop.
func (g *admissionWindow) mayOvertakeLocked() bool {
	return g.waiting.Len() == 0 || (g.waiting.Len() == g.batchesWaiting && !g.paces.areSettled())
}

// paceReleasesLocked reports whether the paces let the first waiting submission pass. Once light
// ones have had to queue, the whole queue moves as their loans are repaid. A batch that is first
// holds the sockets behind it, or they would take all the credit that it waits for.
func (g *admissionWindow) paceReleasesLocked() bool {
	return g.paces.allow(&g.waiting.Peek().Submission) || g.overdue > 0 || (g.lightWaiting > 0 && g.paces.lend())
}

// payReleasedLocked charges the paces for a submission that has left the queue.
func (g *admissionWindow) payReleasedLocked(h *heldSubmission) {
	// A heavy one that passes for a light one's sake borrows too, or any number of them would pass.
	isAllowed := g.paces.allow(&h.Submission)
	isOnLoan := g.overdue == 0 && !isAllowed
	if !isAllowed {
		g.overdue--
	}
	g.overdue = max(min(g.overdue, g.waiting.Len()), 0)
	if h.wasLight {
		g.lightWaiting--
	}
	if h.isBatch() {
		g.batchesWaiting--
	}
	if (h.wasLight || isOnLoan) && g.paces.lend() {
		g.paces.borrow(&h.Submission)
	} else {
		g.paces.pay(&h.Submission)
	}
}

func (p *pace) earn(bytes int64) {
	repaid := min(p.borrowed, bytes)
	p.borrowed -= repaid
	// One large step counts in full, because the next may be a long time away.
	p.credit = max(p.credit, min(p.credit, p.most)+bytes-repaid)
	p.payOwed()
	p.isFresh = true
}

// logBytes returns about what the events will count in the log.
func (sub *Submission) logBytes() (bytes int64) {
	for _, ev := range sub.Events {
		bytes += int64(ev.SizeBytes()) + entry.OverheadBytes
	}
	return bytes
}

// tickPacesLocked runs once a second. It forgets the loops that have not reported, and forgives
// what was overdrawn, but not what is owed. Whatever a loop does, the fleet is never stopped.
func (g *admissionWindow) tickPacesLocked(f *hub.Fleet, tick int64) {
	if tick%overdueTicks == 0 {
		g.overdue = g.waiting.Len()
	}
	g.paces = slices.DeleteFunc(g.paces, func(p pace) bool { return !p.isFresh })
	for i := range g.paces {
		p := &g.paces[i]
		p.isFresh = false
		p.credit = max(p.credit, leastCreditBytes)
	}
	f.Paced.Store(len(g.paces) > 0)
}

// Publishers returns who waits for a subscriber on w's loop that has fallen behind, or nil. Nobody
// waits for a reader of all fleets, because any of them may be the cause. A plain token is such a
// reader, but counts for the default fleet while no other one publishes.
func (s *Store) Publishers(w *Worker, g *auth.Grant, f *hub.Fleet) fanout.Publishers {
	if s.hub.PaceOff {
		return nil
	}
	if g.AllFleets && !(g.IsPlain() && s.admission.publishesAlone(f)) {
		return nil
	}
	return fleetPublishers{s, w, f}
}

// fleetPublishers implements fanout.Publishers for one fleet on one loop.
type fleetPublishers struct {
	s     *Store
	loop  *Worker
	fleet *hub.Fleet
}

func (p fleetPublishers) Published(e *stream.Entry) bool {
	ev, key := entry.Unwrap(e.Event)
	return ev != nil && key == p.fleet.Key
}

func (p fleetPublishers) Pace(passedBytes int64) {
	p.update(func(ps paces) paces {
		i := slices.IndexFunc(ps, p.owns)
		if i < 0 {
			_, capacity := p.s.hub.Events.Capacity()
			i = len(ps)
			ps = append(ps, pace{loop: p.loop, credit: capacity / creditShare, most: capacity / creditShare})
		}
		ps[i].earn(passedBytes / paceShare)
		return ps
	})
}

func (p fleetPublishers) EndPace() {
	p.update(func(ps paces) paces { return slices.DeleteFunc(ps, p.owns) })
}

func (p fleetPublishers) owns(other pace) bool { return other.loop == p.loop }

// update changes the fleet's paces, and resumes the submissions that may now pass.
func (p fleetPublishers) update(change func(paces) paces) {
	g := p.s.admission.windowOf(p.fleet)
	g.mu.Lock()
	waits := g.waiting.Len() > 0 && !g.paces.areSettled()
	g.paces = change(g.paces)
	p.fleet.Paced.Store(len(g.paces) > 0)
	g.mu.Unlock()
	if waits {
		p.fleet.NoteStillHeld(hub.HeldForSubscribers)
		p.s.admission.bottleneck.paced.Store(true)
		p.s.releaseHeld()
	}
}
