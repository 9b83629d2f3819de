package auth

import "errors"

// everyFleet is the fleet of a [[grant]] that observes all fleets (R3527).
const everyFleet = "*"

// IsPlain reports whether g is the grant of a plain token, or of a relay without tokens.
// Any other grant of all fleets may only observe.
func (g *Grant) IsPlain() bool { return g.AllFleets && g.May != Observe }

// ListedFleet returns the grant's fleet as the access file spells it.
func (g *Grant) ListedFleet() string {
	if g.AllFleets && !g.IsPlain() {
		return everyFleet
	}
	return g.Fleet
}

// listedGrant is [GrantSpec.Grant] for the access file, which alone can grant all fleets.
func (s GrantSpec) listedGrant() (*Grant, error) {
	if s.Fleet != everyFleet {
		return s.Grant()
	}
	s.Fleet = DefaultFleet
	g, err := s.Grant()
	switch {
	case err != nil:
		return nil, err
	case g.May != Observe:
		return nil, &FieldError{"may", errors.New(`must be ["observe"] in a grant of all fleets`)}
	case len(g.AnswersFor) > 0:
		return nil, &FieldError{"answers_for", errors.New("a grant of all fleets cannot answer")}
	}
	g.AllFleets = true
	return g, nil
}
