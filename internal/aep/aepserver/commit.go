package aepserver

import (
	"time"

	"github.com/sluice-relay/sluice/internal/aep/store"
)

// ShareCommits lets events that are not urgent wait briefly to share a commit (group commit),
// provided that the default delivery delay of subscriptions is long enough to hide that wait
// (R1910). Call it before serving.
func (s *Surface) ShareCommits() { s.store.ShareCommits(s.cfg.Delay, s.cfg.MinDelay) }

// OnHeldInput implements serve.HoldHandler.
func (k *socket) OnHeldInput() { k.requestCommit() }

// requestCommit starts a commit without waiting for more events to share it, if the socket has
// unstored events.
func (k *socket) requestCommit() {
	if k.unstoredBytes > 0 && k.s.store.SharesCommits() {
		k.s.store.RequestCommit(k.w.Worker)
	}
}

// noteDelays must be called when the socket's subscriptions or its watch have changed.
func (k *socket) noteDelays() {
	v := k.w.watchers[k.peer]
	lowLatency := v != nil && v.Selector != nil && store.IsLowLatency(v.Delay.InForce)
	for sub := k.subs; sub != nil && !lowLatency; sub = sub.next {
		lowLatency = store.IsLowLatency(time.Duration(sub.DelayMillis) * time.Millisecond)
	}
	k.s.store.NoteLowLatency(k.peer, lowLatency)
}
