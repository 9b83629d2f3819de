package push

import (
	"cmp"
	"slices"
	"time"
)

// standing returns, once each, the notices that still call for a person and that a holder
// may have. It brings their state up to date.
func (h holder) standing(notices []notice) (kept []notice) {
	g := h.grant
	now := time.Now()
	taken := map[key]bool{}
	for _, n := range notices {
		hasSameView := g.Filter == nil || g.SameView(n.grant)
		isAllowed := g.Sees(n.fleet.Name) && g.MayAnswer(n.owner) && hasSameView
		if taken[n.key] || n.fleet.Erased() || !isAllowed || !h.wants(n.typ) {
			continue
		}
		state, stands := n.topic.StandsIn(n.fleet.Summaries, g.Filter)
		n.state = state
		if stands && n.ttl(now) > 0 {
			kept = append(kept, n)
			taken[n.key] = true
		}
	}
	return kept
}

// ttl returns how long a push service may keep a notice. A repeat may have put off the
// question's expiry.
func (n notice) ttl(now time.Time) time.Duration {
	expires := cmp.Or(n.state.Expires, n.expires)
	if expires.IsZero() {
		return maxTTL
	}
	return min(expires.Sub(now), maxTTL)
}

// untold returns the notices that a device has not had, and those that it has or does not need.
func (s *Service) untold(d *device, notices []notice) (fresh, known []notice) {
	s.mu.Lock()
	told := d.told
	s.mu.Unlock()
	for _, n := range notices {
		if n.quiet || told.has(n.key) || told.has(n.first) {
			known = append(known, n)
		} else {
			fresh = append(fresh, n)
		}
	}
	return fresh, known
}

// stillWaiting adds questions to those that a device was told of, and forgets the closed
// ones. It returns those that somebody waits for.
func (s *Service) stillWaiting(d *device, h holder, more []notice) []notice {
	s.mu.Lock()
	waiting := d.waiting
	s.mu.Unlock()
	open := latest(h.standing(slices.Concat(waiting, more)), maxQueued)
	s.mu.Lock()
	d.waiting = open
	s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(open), func(n notice) bool { return n.state.IsStale })
}

// distinct leaves out a question's repetition for the terminal while the first is there too.
// Only an earlier notice counts as the first, so questions that cite each other leave one.
func distinct(notices []notice) []notice {
	present := map[key]bool{}
	var kept []notice
	for _, n := range notices {
		if !present[n.first] {
			kept = append(kept, n)
		}
		present[n.key] = true
	}
	return kept
}

func keysOf(notices []notice) []key {
	keys := make([]key, len(notices))
	for i, n := range notices {
		keys[i] = n.key
	}
	return keys
}
