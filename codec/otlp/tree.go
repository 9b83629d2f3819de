package otlp

import (
	"cmp"
	"iter"
	"slices"
	"time"
)

const (
	// maxAncestors bounds a walk up a trace, whose parents can form a cycle.
	maxAncestors = 64
	// clockSlack is how far a child may seem to reach out of its parent. The
	// JavaScript SDK starts each span at a whole millisecond.
	clockSlack = 2 * time.Millisecond
)

// place is what is remembered of a span of any kind.
type place struct {
	parent  [8]byte
	named   string   // the session that the span itself names
	outcome *outcome // nil if it is of no interest
}

// outcome is what was decided about a span of interest. A repeat of the span
// gets the same, so its events are duplicates.
type outcome struct {
	op           operation
	counts       bool // its event has the usage counted
	session, run string
	counted      usage
	unmatched    usage // the part of counted that no later span has reported again
}

// node is a span of the export, or a remembered one that the export refers to.
type node struct {
	place
	id      spanID
	span    *span // nil unless it is in the export and of interest
	end     int64 // in Unix nanoseconds
	scope   int   // the number of its list in the export
	index   int   // among the export's nodes
	settled bool  // its usage is decided
	visited bool  // by sortByEnd
}

// link adds a span to the export's tree. s is nil if it is of no interest.
func (m *mapper) link(id spanID, p place, end uint64, s *span) {
	if m.nodes == nil {
		m.nodes = map[spanID]*node{}
	}
	n := m.nodes[id]
	if s == nil && (n != nil || len(m.nodes) >= maxSpans) {
		return
	}
	if n == nil {
		n = &node{id: id, index: len(m.order)}
		m.nodes[id] = n
		m.order = append(m.order, n)
	}
	n.place, n.span = p, s
	n.end, n.scope = max(int64(end), 0), m.scope
}

// loadRemembered fills in a node from what the mapper's memory has about its span,
// and reports whether the memory had anything.
func (m *mapper) loadRemembered(n *node) bool {
	p, ok := m.memory.place(n.id)
	reusesID := n.span != nil && (p.outcome == nil || p.outcome.op != n.span.op || p.named != n.named)
	if !ok || reusesID {
		return false
	}
	if p.outcome != nil {
		own := *p.outcome // the memory changes only in Remember
		p.outcome = &own
	}
	n.place, n.settled = p, true
	return true
}

// find returns a span of the export or of an earlier one, or nil.
func (m *mapper) find(id spanID) *node {
	if n := m.nodes[id]; n != nil {
		return n
	}
	n := &node{id: id}
	if !m.loadRemembered(n) {
		return nil
	}
	m.nodes[id] = n
	m.order = append(m.order, n)
	return n
}

// ancestors yields the known ancestors of a span, the nearest first.
func (m *mapper) ancestors(n *node) iter.Seq[*node] {
	return func(yield func(*node) bool) {
		at := n
		for i := 0; i < maxAncestors && !at.isRoot(); i++ {
			at = m.find(at.parentID())
			if at == nil || at == n || !yield(at) {
				return
			}
		}
	}
}

func (n *node) isRoot() bool { return n.parent == [8]byte{} }

func (n *node) parentID() spanID { return spanID{n.id.trace, n.parent} }

func (n *node) op() operation {
	if n.outcome == nil {
		return 0
	}
	return n.outcome.op
}

// sortByEnd restores the order in which the spans have ended. Exporters group
// them by scope, and their clocks are not exact.
func (m *mapper) sortByEnd() {
	byTime := m.order
	sortInSteps(byTime, m.pause, func(a, b *node) int { return cmp.Compare(a.end, b.end) })
	earlier := map[*node][]*node{} // the children that ended before their parent
	for _, n := range byTime {
		m.pause()
		if p := m.nodes[n.parentID()]; p != nil && n.endedBefore(p) {
			earlier[p] = append(earlier[p], n)
		}
	}
	m.order = make([]*node, 0, len(byTime))
	var visit func(n *node, depth int)
	visit = func(n *node, depth int) {
		if n.visited || depth > maxAncestors {
			return
		}
		n.visited = true
		for _, child := range earlier[n] {
			visit(child, depth+1)
		}
		m.order = append(m.order, n)
	}
	for _, n := range byTime {
		m.pause()
		visit(n, 0)
	}
}

func (n *node) endedBefore(parent *node) bool {
	if n.scope == parent.scope {
		return n.index < parent.index || n.end <= parent.end
	}
	return n.end-parent.end <= int64(clockSlack)
}

// sortInSteps is a stable sort that pauses now and then.
func sortInSteps[T any](list []T, pause func(), compare func(a, b T) int) {
	compared := 0
	slices.SortStableFunc(list, func(a, b T) int {
		compared++
		if compared%256 == 0 { // a pause may cost more than a comparison
			pause()
		}
		return compare(a, b)
	})
}
