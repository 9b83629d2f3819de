package serve

import (
	"cmp"
	"slices"
)

// probePlan chooses the peers for which Slowest asks the kernel how many bytes it
// holds. Asking for 19,000 peers takes about 27 ms, which for the operator's page is
// 2.7 % of a core against a budget of 1 %. So it picks the peers with the most
// unconfirmed bytes: those written since the kernel last showed them as acknowledged.
// That number keeps growing for the other peers, so each is picked eventually.
type probePlan struct {
	limit  int
	probes []probe // fewer than twice limit
	floor  uint32  // a peer needs more unconfirmed bytes to be chosen
}

type probe struct {
	peer        *Peer
	unconfirmed uint32
}

func (p *probePlan) offer(peer *Peer, unconfirmed uint32) {
	if unconfirmed <= p.floor {
		return
	}
	if p.probes = append(p.probes, probe{peer, unconfirmed}); len(p.probes) == 2*p.limit {
		p.trim()
	}
}

// trim keeps the largest offers, at most limit, and returns them.
func (p *probePlan) trim() []probe {
	if len(p.probes) > p.limit {
		slices.SortFunc(p.probes, func(a, b probe) int { return cmp.Compare(b.unconfirmed, a.unconfirmed) })
		p.probes = p.probes[:p.limit]
		p.floor = p.probes[p.limit-1].unconfirmed
	}
	return p.probes
}

// probe returns how many bytes the kernel holds for the peer.
func (c *Conn) probe() int64 {
	n := int64(c.tr.UnackedBytes())
	c.out.Confirm(c.takenBytes() - n)
	return n
}
