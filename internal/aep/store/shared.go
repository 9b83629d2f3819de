package store

import (
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/history"
)

// busyStreak is how many events in a row must each follow the acknowledgement of the one
// before for their socket to count as busy. Fewer are common: a tool ends, and the next one starts.
const busyStreak = 3

// followsWithin is how soon after an acknowledgement an event counts as waiting for it.
const followsWithin = 2 * history.SharedWait

// AckPattern says whether a socket awaits an acknowledgement before it sends more. Shared commits
// would hold such a publisher to 40 round trips a second. Owned by the socket's loop.
type AckPattern struct {
	acknowledgedAt uint32 // in milliseconds since the loop began; it may wrap around
	acknowledged   bool   // and no event has come since
	streak         uint8
}

// ShareCommits lets routine events wait for a shared commit, if the default delay of
// subscriptions has room for that (R1910). Call it before serving.
func (s *Store) ShareCommits(delay time.Duration) { s.sharesCommits = !IsLowLatency(delay) }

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

// NoteAcknowledged records that a socket has got an answer which acknowledges its events. One
// that did not wait counts too: a busy socket's events are often stored before its ping comes.
// Loop only.
func (s *Store) NoteAcknowledged(w *Worker, p *AckPattern) {
	if s.sharesCommits {
		p.acknowledged = true
		p.acknowledgedAt = w.millis()
	}
}

func (w *Worker) millis() uint32 {
	return uint32(w.Loop().Now().Sub(w.Loop().Began()).Milliseconds())
}

// IsLowLatency reports whether a reader's delay has no room for a shared commit: for the wait,
// and as long again for the commit itself.
func IsLowLatency(delay time.Duration) bool { return delay < 2*history.SharedWait }

// NoteLowLatency records whether a connection reads with such a delay (R1912). Loop only.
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
