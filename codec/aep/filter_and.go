package aep

import (
	"slices"

	"github.com/sluice-relay/sluice/codec/internal/strlist"
)

// And returns a filter that matches the events that both f and g match. It may
// be f or g itself. A nil g matches every event.
func (f *Filter) And(g *Filter) *Filter {
	switch {
	case g == nil || len(g.predicates) == 0:
		return f
	case len(f.predicates) == 0:
		return g
	}
	all := slices.Concat(f.predicates, g.predicates)
	slices.SortFunc(all, comparePredicates)
	both := &Filter{}
	for i := 0; i < len(all); i++ {
		p := all[i]
		if i+1 < len(all) && all[i+1].name == p.name {
			i++
			p = p.intersect(&all[i])
		}
		if p.attr == attrExtension && len(p.keys()) == 0 {
			// Its canonical text would be that of a test for the empty string.
			both = &Filter{predicates: []predicate{{attr: attrID, name: "id"}}}
			break
		}
		if p.attr == attrSession {
			both.sessions = p.texts
		}
		both.predicates = append(both.predicates, p)
	}
	both.canonical = string(both.appendCanonical(nil))
	return both
}

// MatchesWholeSession reports whether the name alone shows that the filter
// matches every event of a session.
func (f *Filter) MatchesWholeSession(name string) bool {
	return !slices.ContainsFunc(f.predicates, func(p predicate) bool {
		return p.attr != attrSession || !strlist.Contains(p.texts, name)
	})
}

// intersect returns the values that two predicates on one attribute share.
func (p *predicate) intersect(q *predicate) predicate {
	both := predicate{
		attr: p.attr, name: p.name, bools: p.bools & q.bools, levels: p.levels & q.levels,
		texts:    append(selected(p.texts, q.hasText), selected(q.texts, p.hasText)...),
		prefixes: append(selected(p.prefixes, q.hasPrefixOf), selected(q.prefixes, p.hasPrefixOf)...),
		numbers:  selected(p.numbers, func(n int64) bool { return hasNumber(q.numbers, n) }),
		large:    selected(p.large, func(key string) bool { return strlist.Contains(q.large, key) }),
	}
	both.normalize()
	return both
}

func (p *predicate) hasText(s string) bool { return strlist.Contains(p.texts, s) || p.hasPrefixOf(s) }

func (p *predicate) hasPrefixOf(s string) bool { return hasPrefix(p.prefixes, s) }

// selected returns a new slice of the values that keep accepts.
func selected[T any](values []T, keep func(T) bool) (kept []T) {
	for _, v := range values {
		if keep(v) {
			kept = append(kept, v)
		}
	}
	return kept
}
