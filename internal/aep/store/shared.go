package store

import (
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/history"
)

// busyStreak is how many events in a row must each come right after the acknowledgement of the
// previous one before the socket counts as waiting for acknowledgements. Shorter streaks are
// common without any waiting: one tool call ends, and the next starts.
const busyStreak = 3

// followsWithin is how soon after an acknowledgement an event must arrive to suggest that its
// publisher was waiting for that acknowledgement.
const followsWithin = 2 * history.SharedWait

// AckPattern detects a publisher that waits for each acknowledgement before it sends more. Its
// events are committed at once, because waiting for a shared commit (group commit) would limit
// it to 40 round trips a second. Owned by the socket's loop.
type AckPattern struct {
	acknowledgedAt uint32 // in milliseconds since the loop began; it may wrap around
	acknowledged   bool   // and no event has come since
	streak         uint8
}

// ShareCommits turns on group commit: events that are not urgent may wait briefly to share one
// commit (R1910). delay is the default delivery delay of subscriptions, and minDelay their
// minimum. If both are too short to hide the wait, group commit stays off. A quiet relay skips
// the default but never the minimum, so only that hides the wait there. Call it before serving.
func (s *Store) ShareCommits(delay, minDelay time.Duration) {
	s.sharesCommits = !IsLowLatency(max(delay, minDelay))
	s.sharesWhenQuiet = !IsLowLatency(minDelay)
}

// SharesCommits reports whether any event may wait.
func (s *Store) SharesCommits() bool { return s.sharesCommits }

// MayWait reports whether an event may wait for a shared commit (R1911). Call it once for each
// event of a socket. Loop only.
func (s *Store) MayWait(w *Worker, p *AckPattern, ev *aep.Event) bool {
	if !s.sharesCommits {
		return false
	}
	switch {
	case w.millis()-p.acknowledgedAt >= uint32(followsWithin.Milliseconds()):
		p.streak = 0
	case p.acknowledged:
		p.streak = min(p.streak+1, busyStreak)
	}
	p.acknowledged = false
	return p.streak < busyStreak && !ev.Urgent() && ev.Type() != "attention.answered" && s.lowLatencyReaders.Load() == 0
}

// NoteAcknowledged records that a socket was sent a reply which acknowledges its events. A
// reply that did not have to wait for a commit counts too, because a busy socket's events are
// often stored before its ping arrives. Loop only.
func (s *Store) NoteAcknowledged(w *Worker, p *AckPattern) {
	if s.sharesCommits {
		p.acknowledged = true
		p.acknowledgedAt = w.millis()
	}
}

func (w *Worker) millis() uint32 {
	return uint32(w.Loop().Now().Sub(w.Loop().Began()).Milliseconds())
}

// IsLowLatency reports whether a subscriber's delivery delay (how long the relay may hold its
// events back) is too short to hide group commit. The delay must cover an event's wait for
// others to share its commit, and as much time again for the commit itself.
func IsLowLatency(delay time.Duration) bool { return delay < 2*history.SharedWait }

// NoteLowLatency records whether a connection has a subscription for which [IsLowLatency] is
// true. While any connection has one, no event waits for a shared commit (R1912). Loop only.
func (s *Store) NoteLowLatency(p *serve.Peer, lowLatency bool) {
	if !s.sharesCommits {
		return
	}
	w := s.workers[slices.IndexFunc(s.workers, func(w *Worker) bool { return w.Worker == p.Worker() })]
	switch _, was := w.lowLatency[p]; {
	case lowLatency && !was:
		w.lowLatency[p] = struct{}{}
		s.lowLatencyReaders.Add(1)
		s.RequestCommit(w)
	case was && !lowLatency:
		delete(w.lowLatency, p)
		s.lowLatencyReaders.Add(-1)
	}
}
