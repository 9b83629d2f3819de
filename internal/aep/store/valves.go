package store

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

const (
	// othersTicks is for how many seconds a fleet counts as publishing. An idle agent
	// sends a heartbeat twice in that time, so its next question meets no backlog.
	othersTicks = 60
	// stallLimit is how long a batch may take before the valves open. From then on only
	// the journal's limits hold events back (R807, R868).
	stallLimit = time.Second
)

// valves share the loops' time among the fleets that publish, and keep the queues of an
// overloaded relay short. Without a history, a fleet that publishes alone passes no valve.
// Nothing here reads a clock. Any goroutine.
type valves struct {
	byFleet sync.Map // *valve by *hub.Fleet

	// Atomic.
	tick        atomic.Int64 // seconds since the start
	latest      atomic.Pointer[hub.Fleet]
	latestTick  atomic.Int64 // when latest last published
	sharedUntil atomic.Int64 // the tick until which several fleets count as publishing
	stalled     atomic.Bool
	detector    floodDetector

	mu sync.Mutex // taken before a valve's
	// Guarded by mu.
	holding map[*valve]struct{} // those at which something may wait
	holds   atomic.Bool         // holding is not empty; read without mu
}

// notePublisher notes that a fleet publishes, and reports whether others do too.
func (gs *valves) notePublisher(f *hub.Fleet) (shared bool) {
	now := gs.tick.Load()
	if latest := gs.latest.Load(); latest != f {
		gs.latest.Store(f)
		if until := gs.latestTick.Load() + othersTicks; latest != nil && until > now {
			gs.sharedUntil.Store(now + othersTicks)
		}
	}
	if gs.latestTick.Load() != now {
		gs.latestTick.Store(now)
	}
	return now < gs.sharedUntil.Load()
}

func (gs *valves) of(f *hub.Fleet) *valve {
	g, ok := gs.byFleet.Load(f)
	if !ok {
		g, _ = gs.byFleet.LoadOrStore(f, &valve{key: f.Key})
	}
	return g.(*valve)
}

// Submit stores the events in order, once their fleet has room (R1801), and tells their
// submitter once. Loop only.
func (s *Store) Submit(sub Submission) Progress {
	shared := s.valves.notePublisher(sub.Fleet)
	if (!shared && !s.Durable()) || s.valves.stalled.Load() {
		return s.backend.Submit(sub)
	}
	g := s.valves.of(sub.Fleet)
	sub.valve = g
	sub.cost = costOf(sub.Events)
	if sub.Worker.turn.take(&sub) {
		return s.backend.Submit(sub)
	}
	g.mu.Lock()
	if shared {
		g.limit = valveEvents
		s.valves.detector.addLocked(g, sub.cost)
	} else {
		g.limit = aloneEvents
		sub.cost = min(sub.cost, aloneRequest)
	}
	if shared && g.load+sub.cost > valveEvents/2 { // the first large request can be a flood
		s.valves.detector.judgeLocked(g)
	}
	if shared && g.floods {
		g.limit = floodValveEvents
	}
	if g.busyLocked() {
		s.catchUpLocked(g)
	}
	admitted := g.admitLocked(&sub)
	g.mu.Unlock()
	if admitted {
		return s.backend.Submit(sub)
	}
	return s.hold(g, sub)
}

// hold has a submission wait at its valve. The budgets for input and for exports bound what waits.
func (s *Store) hold(g *valve, sub Submission) Progress {
	sub.Fleet.NoteHeld(hub.HeldForEvents)
	sub.MayWait = false
	s.Hurry(sub.Worker)
	h := &heldSubmission{Submission: sub, opened: sub.Fleet.BeginSessions(sub.Events)}
	s.valves.mu.Lock()
	g.mu.Lock()
	g.holdLocked(h)
	g.mu.Unlock()
	if s.valves.holding == nil {
		s.valves.holding = map[*valve]struct{}{}
	}
	s.valves.holding[g] = struct{}{}
	s.valves.holds.Store(true)
	s.valves.mu.Unlock()
	s.releaseHeld() // the loops may have caught up meanwhile
	return Blocked
}

// catchUpLocked takes what the loops have matched off a valve's load. If it stays busy, the
// loops that are behind are rung, because they may sleep with no match in what they have
// not read.
func (s *Store) catchUpLocked(g *valve) {
	if len(g.unmatched) == 0 {
		return
	}
	g.matchedLocked(s.passedLocked(g))
	if len(g.unmatched) == 0 || !g.busyLocked() {
		return
	}
	s.ringBehind(g.unmatched[len(g.unmatched)-1].before)
}

// ringBehind wakes the loops that have not matched the log below a position.
func (s *Store) ringBehind(wanted stream.Pos) {
	for _, w := range s.workers {
		if at, _, follows := w.Set().Reached(); follows && at < wanted {
			w.Loop().Ring()
		}
	}
}

// slowestReached returns the position before which every loop has matched the log.
func (s *Store) slowestReached() stream.Pos {
	slowest := s.hub.Events.Next()
	for _, w := range s.workers {
		if at, _, follows := w.Set().Reached(); follows {
			slowest = min(slowest, at)
		}
	}
	return slowest
}

// passedLocked returns the position before which events no longer count at a valve. They are
// matched, and by no loop that is behind (R2711). For a flood, the batches that it has made due
// are written too.
func (s *Store) passedLocked(g *valve) stream.Pos {
	passed := s.slowestReached()
	for _, w := range s.workers {
		if at, behind := w.Set().BehindFrom(); behind {
			passed = min(passed, at)
		}
		if at, unwritten := w.Set().FloodFrom(); g.floods && unwritten {
			passed = min(passed, at)
		}
	}
	return passed
}

// settle tells a submission's valve, if it has one, that its events are in the log or have
// failed. Any goroutine.
func (s *Store) settle(g *valve, cost int) {
	if g == nil {
		return
	}
	g.mu.Lock()
	g.storedLocked(cost, s.hub.Events.Next())
	waits := g.waiting.Len() > 0
	g.mu.Unlock()
	if waits {
		s.releaseHeld()
	}
}

// releaseHeld has the submissions go on that now have room. Any goroutine.
func (s *Store) releaseHeld() {
	gs := &s.valves
	if !gs.holds.Load() {
		return
	}
	gs.mu.Lock()
	defer gs.mu.Unlock() // held while posting, so that a sender's requests keep their order
	for g := range gs.holding {
		g.mu.Lock()
		s.catchUpLocked(g)
		released := g.releaseLocked(gs.stalled.Load())
		if g.waiting.Len() == 0 {
			delete(gs.holding, g)
		}
		g.mu.Unlock()
		for _, h := range released {
			h.Worker.OnLoop(func() { s.submitReleased(h) })
		}
	}
	gs.holds.Store(len(gs.holding) > 0)
}

// submitReleased submits what has waited. A socket then handles its held input at once, which
// may use the room of its turn.
func (s *Store) submitReleased(h *heldSubmission) {
	progress := s.backend.Submit(h.Submission)
	h.Fleet.EndOpening(h.opened)
	if h.extra > 0 {
		h.Worker.turn = senderTurn{h.valve, h.Sender, h.extra}
		defer s.endTurn(h)
	}
	if from, ok := h.From.(Pipeline); ok && progress == Queued {
		from.OnQueued()
	}
}

// endTurn gives back the room that a released sender has not used.
func (s *Store) endTurn(h *heldSubmission) {
	left := h.Worker.turn.left
	h.Worker.turn = senderTurn{}
	h.valve.mu.Lock()
	h.valve.endTurnLocked(h, left)
	h.valve.mu.Unlock()
	if left > 0 {
		s.releaseHeld()
	}
}

// tickValves lets a second pass.
func (s *Store) tickValves() {
	s.valves.tick.Add(1)
	s.valves.stalled.Store(s.stalledFor() >= stallLimit)
	s.valves.byFleet.Range(func(fleet, value any) bool {
		g := value.(*valve)
		g.mu.Lock()
		g.senders = nil
		s.valves.detector.decayLocked(g)
		if fleet.(*hub.Fleet).Erased() && g.recent == 0 { // the detector no longer counts it
			s.valves.byFleet.Delete(fleet)
		}
		g.matchedLocked(s.passedLocked(g))
		g.mu.Unlock()
		return true
	})
	s.releaseHeld() // a loop that has lost its last subscriber reports no progress
}
