package store

import (
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/history"
)

// BusyStreak is how many events in a row must each follow the commit of the one before for
// their socket to count as busy. Fewer are common: a tool ends, and the next one starts.
const BusyStreak = 3

// Pace says how quickly a socket's events follow their commits. Its address stands for the
// socket. Owned by the socket's loop.
type Pace struct{ streak uint8 }

// ShareCommits lets routine events wait for a shared commit, if the default delay of
// subscriptions has room for that (R1910). Call it before serving.
func (s *Store) ShareCommits(delay time.Duration) { s.sharesCommits = !IsLowLatency(delay) }

// SharesCommits reports whether any event may wait.
func (s *Store) SharesCommits() bool { return s.sharesCommits }

// MayWait reports whether an event may wait for a shared commit (R1911). Call it once for each
// event of a socket that has no other one unstored. Loop only.
func (s *Store) MayWait(w *Worker, p *Pace, ev *aep.Event) bool {
	if !s.sharesCommits {
		return false
	}
	if w.served.has(p, w.Loop().Now()) {
		p.streak = min(p.streak+1, BusyStreak)
	} else {
		p.streak = 0
	}
	return p.streak < BusyStreak && !ev.Urgent() && ev.Type() != "attention.answered" && s.lowLatencyReaders.Load() == 0
}

// NoteServed records that all events of a socket are stored. Loop only.
func (s *Store) NoteServed(w *Worker, p *Pace) {
	if s.sharesCommits {
		w.served.add(p, w.Loop().Now())
	}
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
		s.Hurry(w)
	case was && !lowLatency:
		delete(w.lowLatency, p)
		s.lowLatencyReaders.Add(-1)
	}
}

// recentSockets holds each socket for one to two times history.SharedWait. A time in each
// socket would move all of them to the next size class. Owned by a loop.
type recentSockets struct {
	current, previous map[*Pace]struct{}
	since             time.Time // of current
}

func (r *recentSockets) add(p *Pace, now time.Time) {
	r.advance(now)
	if r.current == nil {
		r.current = map[*Pace]struct{}{}
	}
	r.current[p] = struct{}{}
}

func (r *recentSockets) has(p *Pace, now time.Time) bool {
	r.advance(now)
	_, inCurrent := r.current[p]
	_, inPrevious := r.previous[p]
	return inCurrent || inPrevious
}

func (r *recentSockets) advance(now time.Time) {
	switch age := now.Sub(r.since); {
	case age >= 2*history.SharedWait:
		r.current, r.previous = nil, nil
		r.since = now
	case age >= history.SharedWait:
		r.current, r.previous = r.previous, r.current
		clear(r.current)
		r.since = r.since.Add(history.SharedWait)
	}
}
