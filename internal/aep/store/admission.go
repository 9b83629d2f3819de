package store

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

const (
	// othersTicks is for how many seconds after its last event a fleet still counts as
	// publishing. While several fleets publish, each gets a smaller admission window. An idle
	// agent sends two heartbeats in that time, so its fleet keeps counting, and its next
	// question to a person finds no backlog from other fleets in front of it.
	othersTicks = 60
	// stallLimit is how long a commit may take before the admission windows stop holding events
	// back. During such a stall, events should reach the journal (the history's writer), whose
	// own limits and timeouts give publishers an answer (R807, R868). It is checked once a
	// second, so it takes effect after one to two seconds.
	stallLimit = time.Second
)

// admission is the store's flow control. It shares the event loops' time among the fleets that
// publish, and keeps the queues of an overloaded relay short. Each fleet has an
// [admissionWindow], whose size comes from [sizing]. Without a history, a fleet that publishes
// alone needs no window. Any goroutine.
type admission struct {
	byFleet sync.Map // *admissionWindow by *hub.Fleet

	// Each has its own lock.
	sizing     sizing
	detector   noiseDetector
	bottleneck bottleneckMeter

	// Atomic.
	tick        atomic.Int64 // seconds since the start
	latest      atomic.Pointer[hub.Fleet]
	latestTick  atomic.Int64 // when latest last published
	sharedUntil atomic.Int64 // the tick until which several fleets count as publishing
	stalled     atomic.Bool

	mu sync.Mutex // taken before a window's
	// Guarded by mu.
	holding map[*admissionWindow]struct{} // the windows that may have waiting submissions
	holds   atomic.Bool                   // holding is not empty; read without mu
}

func (a *admission) notePublisher(f *hub.Fleet) {
	now := a.tick.Load()
	if latest := a.latest.Load(); latest != f {
		a.latest.Store(f)
		if until := a.latestTick.Load() + othersTicks; latest != nil && until > now {
			a.sharedUntil.Store(now + othersTicks)
		}
	}
	if a.latestTick.Load() != now {
		a.latestTick.Store(now)
	}
}

// isShared reports whether several fleets count as publishing.
func (a *admission) isShared() bool { return a.tick.Load() < a.sharedUntil.Load() }

// publishesAlone reports whether f is the only fleet that counts as publishing.
func (a *admission) publishesAlone(f *hub.Fleet) bool { return a.latest.Load() == f && !a.isShared() }

func (a *admission) windowOf(f *hub.Fleet) *admissionWindow {
	g, ok := a.byFleet.Load(f)
	if !ok {
		g, _ = a.byFleet.LoadOrStore(f, &admissionWindow{key: f.Key})
	}
	return g.(*admissionWindow)
}

// resizeLocked updates a window's size from the latest estimate.
func (a *admission) resizeLocked(g *admissionWindow) {
	shared := a.isShared()
	g.size = a.sizing.window(shared)
	if shared && g.noisy {
		// A noisy fleet (one that publishes far more than the others) needs a higher minimum
		// for its admission window. Its events count against the window until they are written
		// to the subscribers, and those writes have a lower priority. With the usual minimum,
		// it reached only a quarter of the rate that it has alone.
		g.size = max(g.size, 2*minWindow)
	}
}

// Submit stores the events in order, as soon as their fleet's pace (R425) and its admission window
// (R1801) let them pass. It reports the outcome to their submitter exactly once. Loop only.
func (s *Store) Submit(sub Submission) Progress {
	if sub.Fleet.Paced.Load() && s.holdForPace(sub) {
		return Blocked
	}
	return s.admit(sub)
}

// admit is Submit for events that have passed the pace.
func (s *Store) admit(sub Submission) Progress {
	a := &s.admission
	a.notePublisher(sub.Fleet)
	shared := a.isShared()
	if (!shared && !s.Durable()) || a.stalled.Load() {
		return s.backend.Submit(sub)
	}
	g := a.windowOf(sub.Fleet)
	sub.charge = charge{window: g, cost: costOfEvents(sub.Events)}
	if sub.Worker.turn.take(&sub) {
		return s.backend.Submit(sub)
	}
	g.mu.Lock()
	if shared {
		a.detector.addLocked(g, sub.cost)
	}
	if shared && g.load[inWindow]+sub.cost > minWindow/2 { // one large request can make a fleet noisy
		a.detector.judgeLocked(g)
	}
	a.resizeLocked(g)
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

// hold queues a submission until its fleet's admission window has room. The queue needs no
// limit of its own: the memory budgets for input and for OpenTelemetry exports bound it.
func (s *Store) hold(g *admissionWindow, sub Submission) Progress {
	a := &s.admission
	sub.Fleet.NoteHeld(hub.HeldForEvents)
	h := s.newHeld(sub)
	a.mu.Lock()
	g.mu.Lock()
	g.holdLocked(h)
	g.mu.Unlock()
	if a.holding == nil {
		a.holding = map[*admissionWindow]struct{}{}
	}
	a.holding[g] = struct{}{}
	a.holds.Store(true)
	a.mu.Unlock()
	s.releaseHeld() // the loops may have caught up meanwhile
	return Blocked
}

// newHeld prepares a submission for a wait, which heldSubmission.resume ends. Loop only.
func (s *Store) newHeld(sub Submission) *heldSubmission {
	sub.MayWait = false
	s.RequestCommit(sub.Worker)
	return &heldSubmission{Submission: sub, opened: sub.Fleet.BeginSessions(sub.Events)}
}

// resume tells the sender how far its submission has got after the wait. Loop only.
func (h *heldSubmission) resume(progress Progress) {
	h.Fleet.EndOpening(h.opened)
	if from, ok := h.From.(Pipeline); ok && progress == Queued {
		from.OnQueued()
	}
}

// catchUpLocked frees the room in a fleet's admission window that is taken by events which
// every loop has matched against its subscriptions. If the window is still at least half full,
// it wakes the loops that are behind: a loop is not woken for events that match none of its
// subscriptions, so it may be asleep without having read them.
func (s *Store) catchUpLocked(g *admissionWindow) {
	if len(g.unmatched) == 0 {
		return
	}
	g.matchedLocked(s.passedLocked(g))
	if len(g.unmatched) == 0 || !g.busyLocked() {
		return
	}
	s.wakeLoopsBehind(g.unmatched[len(g.unmatched)-1].before)
}

// wakeLoopsBehind wakes the loops that have not matched the log below a position.
func (s *Store) wakeLoopsBehind(wanted stream.Pos) {
	for _, w := range s.workers {
		if at, _, follows := w.Set().Reached(); follows && at < wanted {
			w.Loop().Wake()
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

// passedLocked returns the log position before which events no longer count against a fleet's
// admission window. Every loop must have matched those events against its subscriptions. A loop
// that is behind with its urgent writes counts only as far as it had got when it fell behind
// (R2711). For a noisy fleet, one that publishes far more than the others, the loops must also
// have written the fleet's deliveries that are due.
func (s *Store) passedLocked(g *admissionWindow) stream.Pos {
	passed := s.slowestReached()
	for _, w := range s.workers {
		if at, behind := w.Set().BehindFrom(); behind {
			passed = min(passed, at)
		}
		if at, unwritten := w.Set().NoisyFrom(); g.noisy && unwritten {
			passed = min(passed, at)
		}
	}
	return passed
}

// settle tells a submission's admission window, if it has one, that its events are in the log
// or have failed. The caller then calls releaseHeld. Any goroutine.
func (s *Store) settle(c charge) {
	if g := c.window; g != nil {
		g.mu.Lock()
		g.storedLocked(c, s.hub.Events.Next())
		g.mu.Unlock()
	}
}

// releaseHeld resumes the waiting submissions whose windows now have room. Any goroutine.
func (s *Store) releaseHeld() {
	a := &s.admission
	if !a.holds.Load() {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock() // held while posting, so that a sender's requests keep their order
	waitsForLoops := false
	for g := range a.holding {
		g.mu.Lock()
		a.resizeLocked(g)
		s.catchUpLocked(g)
		released := g.releaseLocked(a.stalled.Load())
		if g.waiting.Len() == 0 {
			delete(a.holding, g)
		} else if len(g.unmatched) > 0 {
			waitsForLoops = true
		}
		g.mu.Unlock()
		for _, h := range released {
			h.Worker.OnLoop(func() { s.submitReleased(h) })
		}
	}
	a.holds.Store(len(a.holding) > 0)
	if s.Durable() {
		a.sizing.noteLoops(waitsForLoops)
	}
}

// submitReleased passes a submission to the backend after it has waited for room in its fleet's
// admission window. If it came from a socket, the socket then handles its buffered input at
// once. Those further events need not queue while they fit into the extra room that the window
// has reserved for this sender (see senderTurn).
func (s *Store) submitReleased(h *heldSubmission) {
	progress := s.backend.Submit(h.Submission)
	if h.extra > 0 {
		h.Worker.turn = senderTurn{h.window, h.Sender, h.extra}
		defer s.endTurn(h)
	}
	h.resume(progress)
}

// endTurn returns to the window the reserved room that a released sender has not used.
func (s *Store) endTurn(h *heldSubmission) {
	left := h.Worker.turn.left
	h.Worker.turn = senderTurn{}
	h.window.mu.Lock()
	h.window.endTurnLocked(h, left)
	h.window.mu.Unlock()
	if left > 0 {
		s.releaseHeld()
	}
}

// tickAdmission runs once a second. It checks for a stalled commit, resets the count of events
// from each sender, and halves each fleet's count of recent events, by which unusually busy
// fleets are detected. It then resumes the waiting submissions for which there is room.
func (s *Store) tickAdmission() {
	s.admission.tick.Add(1)
	s.admission.stalled.Store(s.stalledFor() >= stallLimit)
	s.admission.bottleneck.endSecond(s.admission.stalled.Load())
	s.admission.byFleet.Range(func(fleet, value any) bool {
		g := value.(*admissionWindow)
		g.mu.Lock()
		g.senders = nil
		s.admission.detector.decayLocked(g)
		if fleet.(*hub.Fleet).HasLeft() && g.recent == 0 { // the detector no longer counts it
			s.admission.byFleet.Delete(fleet)
		}
		g.matchedLocked(s.passedLocked(g))
		g.mu.Unlock()
		return true
	})
	s.releaseHeld() // a loop that has lost its last subscriber reports no progress
}

// Limits on the bytes that one socket may have submitted and the history has not stored yet.
const (
	// MinAheadBytes is about two batches.
	MinAheadBytes = 256 << 10
	// maxAheadBytes keeps one socket from filling the journal's budget alone.
	maxAheadBytes = 4 << 20
	// aheadEventBytes converts a window's size from events to bytes. It is a generous estimate
	// of one event.
	aheadEventBytes = 512
)

// AheadBytes returns how many bytes of submitted but unstored events one socket may have
// (R807). It is the admission window (which grows on a slow disk) converted to bytes, kept
// between MinAheadBytes and maxAheadBytes. While the history stalls, it is MinAheadBytes.
func (s *Store) AheadBytes() int {
	a := &s.admission
	if a.stalled.Load() {
		return MinAheadBytes
	}
	return min(max(a.sizing.window(true)*aheadEventBytes, MinAheadBytes), maxAheadBytes)
}
