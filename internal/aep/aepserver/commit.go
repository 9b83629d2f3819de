package aepserver

import (
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/history"
)

// busyStreak is how many events in a row must each follow the commit of the one before for
// their socket to count as busy. Fewer are common: a tool ends, and the next one starts.
const busyStreak = 3

// ShareCommits lets routine events wait for a shared commit, if subscriptions get a delay
// by default that has room for it (R1910). Call it before serving.
func (s *Surface) ShareCommits() {
	s.sharesCommits = max(s.cfg.Delay, s.cfg.MinDelay) >= history.SharedWait
}

// mayWait reports whether the socket's next event may wait for a shared commit (R1911).
func (k *socket) mayWait(ev *aep.Event) bool {
	if !k.s.sharesCommits || k.unstoredBytes > 0 {
		return false
	}
	if k.w.served.has(k, k.peer.Now()) {
		k.streak = min(k.streak+1, busyStreak)
	} else {
		k.streak = 0
	}
	answers := ev.Type() == "attention.answered"
	return k.streak < busyStreak && !ev.Urgent() && !answers && k.s.hastyReaders.Load() == 0
}

// OnHeldInput implements serve.HoldHandler.
func (k *socket) OnHeldInput() { k.hurryCommit() }

// hurryCommit ends the wait of the socket's event, if it has one that waits.
func (k *socket) hurryCommit() {
	if k.s.sharesCommits && k.unstoredBytes > 0 {
		k.s.store.Hurry(k.w.Worker)
	}
}

// recentSockets holds each socket for one to two times history.SharedWait. A time in each
// socket would move all of them to the next size class. Owned by a loop.
type recentSockets struct {
	current, previous map[*socket]struct{}
	since             time.Time // of current
}

func (r *recentSockets) add(k *socket, now time.Time) {
	r.advance(now)
	if r.current == nil {
		r.current = map[*socket]struct{}{}
	}
	r.current[k] = struct{}{}
}

func (r *recentSockets) has(k *socket, now time.Time) bool {
	r.advance(now)
	_, inCurrent := r.current[k]
	_, inPrevious := r.previous[k]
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

// isHasty reports whether a reader's delay has no room for a shared commit.
func isHasty(delay time.Duration) bool { return delay < history.SharedWait }

// noteHaste records whether a connection reads with such a delay (R1912). Loop only.
func (s *Surface) noteHaste(p *serve.Peer, hasty bool) {
	if !s.sharesCommits {
		return
	}
	w := s.worker(p.Worker())
	switch _, was := w.hasty[p]; {
	case hasty && !was:
		w.hasty[p] = struct{}{}
		s.hastyReaders.Add(1)
		s.store.Hurry(w.Worker)
	case was && !hasty:
		delete(w.hasty, p)
		s.hastyReaders.Add(-1)
	}
}

// noteDelays must be called when the socket's subscriptions or its watch have changed.
func (k *socket) noteDelays() {
	v := k.w.watchers[k.peer]
	hasty := v != nil && v.Selector != nil && isHasty(v.Delay.InForce)
	for sub := k.subs; sub != nil && !hasty; sub = sub.next {
		hasty = isHasty(time.Duration(sub.DelayMillis) * time.Millisecond)
	}
	k.s.noteHaste(k.peer, hasty)
}
