package relay

import (
	"net/netip"

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/lib/limit"
)

// addressLimiter implements serve.AddressLimiter: connections are counted for the
// client that a trusted proxy names, and for the peer otherwise. Any goroutine.
type addressLimiter struct {
	proxies   *limit.Proxies
	addresses *limit.Addresses
}

// newAddressLimiter returns nil if there are neither trusted proxies nor a cap.
func newAddressLimiter(p *limit.Proxies, a *limit.Addresses) serve.AddressLimiter {
	if p == nil && a == nil {
		return nil
	}
	return addressLimiter{p, a}
}

// Acquire implements serve.AddressLimiter.
func (g addressLimiter) Acquire(addr netip.Addr) bool { return g.addresses.Acquire(addr) }

// Release implements serve.AddressLimiter.
func (g addressLimiter) Release(addr netip.Addr) { g.addresses.Release(addr) }

// Client implements serve.AddressLimiter.
func (g addressLimiter) Client(peer netip.Addr, forwarded [][]byte) (addr netip.Addr, ok bool) {
	if forwarded == nil && g.proxies.Trusts(peer) {
		return netip.Addr{}, false
	}
	return g.proxies.Client(peer, forwarded), true
}
