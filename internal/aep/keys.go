package aep

import (
	"errors"
	"sync/atomic"

	"github.com/sluice-relay/sluice/internal/aep/history/cluster"
)

// errLacksKeys is public, so it names no issuer.
var errLacksKeys = errors.New("waiting for signing keys that another node has")

// keyGate keeps a new node unready while it would refuse tokens that a ready node accepts (R4739).
// Otherwise a rolling update during an issuer's outage would replace every node that works.
//
// Only a ready node names its issuers to the others. So no two nodes wait for each other.
type keyGate struct {
	isOpen    atomic.Bool // for good
	hasLogged atomic.Bool
}

// keysReady returns why the node waits at its keyGate, or nil. Call it only if the history is
// ready, because the node list is incomplete before. It does not block.
func (r *running) keysReady(log *cluster.Log) error {
	if r.keys.isOpen.Load() {
		return nil
	}
	status := r.host.Auth.KeyStatus()
	for _, s := range status {
		if s.Keys > 0 || !log.Nodes().OtherHasKeys(s.Issuer) {
			continue
		}
		if !r.keys.hasLogged.Swap(true) {
			r.host.Log.Info("not ready until this node has an issuer's signing keys, or no ready node has them", "issuer", s.Issuer)
		}
		return errLacksKeys
	}
	if !r.keys.isOpen.Swap(true) && len(status) > 0 {
		log.BeatNow() // the next node may start at once
	}
	return nil
}

// keyedIssuers implements cluster.Config.Issuers.
func (r *running) keyedIssuers() (issuers []string) {
	for _, s := range r.host.Auth.KeyStatus() {
		if s.Keys > 0 {
			issuers = append(issuers, s.Issuer)
		}
	}
	if len(issuers) == 0 || r.host.Ready() != nil {
		return nil
	}
	return issuers
}

// announceDrain lets a node that waits for this one's keys take its place at once.
func (r *running) announceDrain() {
	if h := r.history.Load(); h != nil {
		h.cluster.BeatNow()
	}
}
