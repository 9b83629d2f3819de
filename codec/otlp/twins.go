package otlp

import (
	"hash/maphash"
	"slices"
	"sort"
)

// maxTwinCandidates bounds the search for one request's twin. Only equal
// requests of its own scope that overlap it and have no twin can fill it.
const maxTwinCandidates = 64

var scopeSeed = maphash.MakeSeed()

// producer says which instrumentation of which process has made a span.
type producer struct {
	// resource is the number of its group in the export. Two groups with equal
	// attributes may be two processes.
	resource int
	scope    uint64 // a hash of the scope's name
}

func (p *producer) setScope(name []byte) { p.scope = maphash.Bytes(scopeSeed, name) }

// pairTwins counts a request once if two instrumentations of one process have
// reported it, such as a framework's and that of the model's client (R4955).
// Their spans may be in different traces, and need not share any id.
//
// The newcomers are settled, and in the order of their ends. Each takes the
// candidate that ended first, which leaves the others for spans that start later.
func (m *mapper) pairTwins(newcomers []newcomer) {
	type counts struct {
		resource      int
		input, output int64
	}
	unpaired := map[counts][]int32{} // indexes of newcomers
	for i, n := range newcomers {
		m.pause()
		o := n.outcome
		key := counts{n.span.producer.resource, max(o.counted.input, 0), max(o.counted.output, 0)}
		if o.op != opModel || !o.counts || key.input+key.output == 0 {
			continue
		}
		earlier := unpaired[key]
		if at := findTwin(n.span, earlier, newcomers); at >= 0 {
			m.mergeTwins(n.node, newcomers[earlier[at]].node)
			unpaired[key] = slices.Delete(earlier, at, at+1)
		} else {
			unpaired[key] = append(earlier, int32(i))
		}
	}
}

// findTwin returns the place in earlier of the first span of another scope that
// overlaps s, or -1.
func findTwin(s *span, earlier []int32, newcomers []newcomer) int {
	spanAt := func(at int) *span { return newcomers[earlier[at]].span }
	first := sort.Search(len(earlier), func(at int) bool { return spanAt(at).end.After(s.start) })
	for at := first; at < min(len(earlier), first+maxTwinCandidates); at++ {
		other := spanAt(at)
		overlaps := other.end.After(s.start) && s.end.After(other.start)
		if overlaps && other.producer.scope != s.producer.scope {
			return at
		}
	}
	return -1
}

// mergeTwins lets one twin count for both: the one whose trace names a session,
// or else the longer, which is the framework's and belongs to its run.
func (m *mapper) mergeTwins(kept, dropped *node) {
	isNamed := func(n *node) bool { return m.traceOf(n).session != "" }
	swap := dropped.span.duration() > kept.span.duration()
	if isNamed(kept) != isNamed(dropped) {
		swap = isNamed(dropped)
	}
	if swap {
		kept, dropped = dropped, kept
	}
	dropped.outcome.counts = false
	u, other := &kept.outcome.counted, dropped.outcome.counted
	u.cacheRead = max(u.cacheRead, other.cacheRead)
	u.cacheWrite = max(u.cacheWrite, other.cacheWrite)
	u.dollars = max(u.dollars, other.dollars)
	if kept.span.model == "" {
		kept.span.model = dropped.span.model
	}
}
