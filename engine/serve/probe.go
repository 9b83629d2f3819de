package serve

import "slices"

// probePlan chooses the peers whose send queue Slowest reads from the kernel.
// Reading 19,000 takes about 27 ms, so it picks those with the most unconfirmed
// output. The others' output accumulates until it is their turn.
type probePlan struct {
	threshold uint32 // peers above it are probed
	ties      int    // and this many that equal it
}

// newProbePlan picks the largest of sizes, at most probes. It sorts sizes.
func newProbePlan(sizes []uint32, probes int) probePlan {
	if len(sizes) <= probes {
		return probePlan{}
	}
	slices.Sort(sizes)
	largest := sizes[len(sizes)-probes:]
	plan := probePlan{threshold: largest[0]}
	for plan.ties < probes && largest[plan.ties] == plan.threshold {
		plan.ties++
	}
	return plan
}

// take reports whether to probe the next peer.
func (p *probePlan) take(unconfirmed uint32) bool {
	if unconfirmed == p.threshold && p.ties > 0 {
		p.ties--
		return true
	}
	return unconfirmed > p.threshold
}

// planProbes shares probes among a fleet's peers that have no output waiting in
// the relay.
func (w *Worker) planProbes(probes int, fleet string) probePlan {
	sizes := make([]uint32, 0, w.Conns())
	for c := w.first; c != nil; c = c.next {
		if n := c.out.UnconfirmedBytes(); n > 0 && c.peer != nil && c.out.OwedBytes() == 0 && c.peer.inFleet(fleet) {
			sizes = append(sizes, n)
		}
	}
	return newProbePlan(sizes, probes)
}

// probe returns what the kernel holds for the peer, if the plan includes it or it
// was listed with such a backlog. Otherwise it returns 0.
func (p *Peer) probe(plan *probePlan) int64 {
	c := p.c
	if c.out.UnconfirmedBytes() == 0 {
		return 0
	}
	l := c.w.listed.peers[p]
	if !plan.take(c.out.UnconfirmedBytes()) && (l == nil || !l.inKernel) {
		return 0
	}
	n := int64(c.tr.UnackedBytes())
	c.out.Confirm(c.takenBytes() - n)
	if l != nil {
		l.inKernel = n > 0
	}
	return n
}
