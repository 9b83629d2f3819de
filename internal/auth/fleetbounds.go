package auth

import (
	"cmp"
	"maps"
	"math"
	"slices"
)

// By default a fleet gets a fraction of AEP_BUFFER_BYTES, so that
// DefaultMaxFleets fleets together hold less than five times that setting.
const (
	fleetBytesDivisor = 64
	minFleetBytes     = 1 << 20
)

// DefaultBufferBytes returns the byte limit of a fleet for which the access file
// sets none. relayBytes is AEP_BUFFER_BYTES.
func DefaultBufferBytes(fleet string, relayBytes int64) int64 {
	if fleet == DefaultFleet {
		return relayBytes
	}
	return min(max(relayBytes/fleetBytesDivisor, minFleetBytes), relayBytes)
}

// namedFleets returns the default fleet and those that the file mentions.
func (c *Access) namedFleets() map[string]bool {
	names := map[string]bool{DefaultFleet: true}
	for name := range c.Fleets {
		names[name] = true
	}
	for _, t := range c.grants {
		names[t.grant.Fleet] = true
	}
	for _, name := range c.issuerFleets {
		names[cmp.Or(name, DefaultFleet)] = true
	}
	return names
}

// NamedFleets returns the default fleet and those that the access file mentions,
// in a new map.
func (a *Auth) NamedFleets() map[string]bool { return a.access().namedFleets() }

// HasOneFleet reports whether all valid tokens belong to one fleet, apart from those
// that may only operate.
func (a *Auth) HasOneFleet() bool {
	set := a.valid.Load()
	return set == nil || set.oneFleet
}

// countFleets returns how many fleets the tokens for HasOneFleet can have.
func (s *tokenSet) countFleets() int {
	names := map[string]bool{}
	for _, name := range s.access.issuerFleets {
		names[name] = true
	}
	if names[""] { // each token names its own
		return cmp.Or(s.access.MaxFleets, DefaultMaxFleets)
	}
	for _, g := range s.grants {
		if g.May != Operate {
			names[g.Fleet] = true
		}
	}
	return len(names)
}

// BufferBound returns how many fleets the file's tokens can fill, and how many
// bytes their replay buffers can then hold. relay has the relay's settings.
func (c *Access) BufferBound(relay BufferLimits) (fleets int, bytes int64) {
	add := func(name string) {
		own := c.limits(name)
		fleets++
		if cmp.Or(own.BufferEvents, relay.BufferEvents) > 0 {
			bytes += min(cmp.Or(own.BufferBytes, DefaultBufferBytes(name, relay.BufferBytes)), math.MaxInt64-bytes)
		}
	}
	for name := range c.namedFleets() {
		add(name)
	}
	if slices.Contains(c.issuerFleets, "") {
		for fleets < cmp.Or(c.MaxFleets, DefaultMaxFleets) {
			add("")
		}
	}
	return fleets, bytes
}

// ChangesBounds reports whether c changes the bounds of a fleet that can be in
// use under old.
func (c *Access) ChangesBounds(old *Access) bool {
	names := old.namedFleets()
	if slices.Contains(old.issuerFleets, "") {
		maps.Copy(names, c.namedFleets())
	}
	for name := range names {
		if c.limits(name).BufferLimits != old.limits(name).BufferLimits {
			return true
		}
	}
	return c.FleetDefaults.BufferLimits != old.FleetDefaults.BufferLimits
}
