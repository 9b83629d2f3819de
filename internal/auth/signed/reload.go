package signed

import (
	"encoding/json"
	"maps"
	"slices"
)

// acceptance remembers which table has last accepted a token, so that a token is judged
// once for each reload. It has no pointer to the table, which would keep old files in
// memory. Immutable.
type acceptance struct {
	index   int    // among the tables of the token's issuer
	serial  uint64 // of the table
	reading *reading
}

// Ended reports whether a verified token would now be refused, or get another grant
// (R614). It ignores expiry. It checks no signature, and parses the token again only if
// its table reads other claims than before.
func (s Issuers) Ended(t *Token) bool {
	i := s.accepting(t)
	return i == nil || i.source.lacks(t.thumbprint)
}

// accepting returns the table that gives t the grant that it has, or nil.
func (s Issuers) accepting(t *Token) *Issuer {
	tables := s[t.Issuer]
	last := t.accepted.Load()
	if last == nil {
		return withPolicyOf(tables, t)
	}
	n := last.index
	if n < len(tables) && tables[n].serial == last.serial {
		return tables[n]
	}
	if n >= len(tables) || !tables[n].lists(t.Sub) { // most reloads move no table
		n = tableFor(tables, t.Sub)
	}
	if n < 0 || tables[n].spec.isForWorkloads() != t.Workload {
		return nil
	}
	i := tables[n]
	r := last.reading
	if !maps.Equal(r.names, i.spec.Claims) {
		r = t.readAgain(&i.spec)
	}
	if r == nil || !i.givesSameGrant(t, r) {
		return nil
	}
	t.accepted.Store(&acceptance{n, i.serial, r})
	return i
}

// withPolicyOf is accepting for a [Record] that lacks what its token said.
func withPolicyOf(tables []*Issuer, t *Token) *Issuer {
	for _, i := range tables {
		revokesSubjects := len(i.revokedSubjects) > 0 || len(i.revokedFleets.Subjects[t.Fleet]) > 0
		mayBeRevoked := i.spec.Claims["sub"] != "" && revokesSubjects // its sub is unknown
		if i.policy == t.policy && !mayBeRevoked && i.checkGrant(&t.Claims, t.Subject) == nil {
			return i
		}
	}
	return nil
}

// readAgain returns nil if a claim is invalid, or if t comes from a [Record].
func (t *Token) readAgain(spec *IssuerSpec) *reading {
	var m members
	if json.Unmarshal(t.payload, &m) != nil {
		return nil
	}
	r, err := m.read(spec)
	if err != nil {
		return nil
	}
	return r
}

func (i *Issuer) givesSameGrant(t *Token, r *reading) bool {
	c, err := r.under(&i.spec, t.Sub)
	if err != nil || i.checkAudience(&c) != nil || i.checkGrant(&c, t.Sub) != nil {
		return false
	}
	// A connection's end is fixed when it opens. It may come too early, but not too late.
	if c.Expires.Add(i.skew).Before(t.Until) {
		return false
	}
	return c.Subject == t.Subject && c.Fleet == t.Fleet && containsAll(c.May, t.May) && containsAll(t.May, c.May) &&
		c.Filter == t.Filter && c.Capture == t.Capture && c.Delay == t.Delay && c.MinDelay == t.MinDelay &&
		c.MaxConnections == t.MaxConnections && c.EventsPerSecond == t.EventsPerSecond
}

func containsAll(list, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(s string) bool { return !slices.Contains(list, s) })
}

// lacks reports whether a key is gone. For a new address, its first fetch decides (R3521).
func (s *source) lacks(thumbprint string) bool {
	state := s.state.Load()
	return !s.isUnfetched(state) && !slices.ContainsFunc(state.keys, func(k key) bool { return k.thumbprint == thumbprint })
}

func (s *source) isUnfetched(state *keyState) bool { return s.kind != fromFile && state.at.IsZero() }
