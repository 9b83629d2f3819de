package derived

import (
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

const (
	// The catalog's summaries get 1/catalogShare of the history's size beside it, and
	// minCatalogBytes in any case. Their size is measured after an eighth of that was
	// saved, and every measureInterval.
	catalogShare    = 4
	minCatalogBytes = 256 << 20
	measureInterval = time.Hour
)

// shrinking brings the catalog back to its limit (R1611, R1862). The catalog does not know
// whose a summary is, so a first walk counts what everybody has, and a second one erases.
type shrinking struct {
	limit, excess int64
	fleets        []*fleetReduction // those with work left
	counted       bool
}

// fleetReduction is a fleet's part of a shrinking.
type fleetReduction struct {
	fleet  *hub.Fleet
	walk   catalogWalk
	bytes  int64
	people summary.Holdings

	// Once all fleets are counted.
	toErase int64 // bytes that it must still lose
	level   int64 // to which its people are cut down
	common  int64 // the part of owed that anybody's summaries may pay
}

// shrinkCatalog does a round of shrinking, and reports whether it has erased a summary. If
// none is under way, it begins one if it may and if the catalog is over its limit.
func (d *State) shrinkCatalog(catalog history.Catalog, now time.Time, mayBegin bool) (erased bool, err error) {
	u, limit := &d.upkeep, max(d.log.MaxBytes/catalogShare, minCatalogBytes)
	if u.shrinking == nil && mayBegin && (now.After(u.measureAt) || u.savedBytes > limit/8) {
		u.savedBytes, u.measureAt = 0, now.Add(measureInterval)
		u.shrinking, err = d.measure(catalog, limit)
	}
	s := u.shrinking
	switch {
	case s == nil:
	case s.counted:
		erased, err = s.erase(catalog)
	default:
		err = s.count(catalog)
		d.warnOfReductions(s)
	}
	if erased || err != nil {
		u.measureAt = now.Add(upkeepInterval)
	}
	if err != nil || (s != nil && len(s.fleets) == 0) {
		u.shrinking = nil
	}
	return erased, err
}

// measure returns nil if the catalog is within its limit.
func (d *State) measure(catalog history.Catalog, limit int64) (*shrinking, error) {
	sizes, err := catalog.SummaryBytes()
	s := &shrinking{limit: limit, excess: -limit}
	for name, size := range sizes {
		if d.hub.Find(name) == nil && !d.hub.ErasedAt(name).IsZero() { // it was erased just now
			continue
		}
		s.excess += size
		s.fleets = append(s.fleets, &fleetReduction{
			fleet: d.hub.StoredFleet(name), walk: catalogWalk{fleet: name}, bytes: size, people: summary.Holdings{},
		})
	}
	if err != nil || s.excess <= 0 {
		return nil, err
	}
	return s, nil
}

// count does a round of the first walk. After the last, it decides who loses how much.
func (s *shrinking) count(catalog history.Catalog) error {
	for _, c := range s.fleets {
		if err := c.walk.round(catalog, c.count); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(s.fleets, func(c *fleetReduction) bool { return !c.walk.isDone() }) {
		return nil
	}
	if err := s.deductGone(catalog); err != nil {
		return err
	}
	if s.excess <= 0 {
		s.fleets = nil
		return nil
	}
	fleets := summary.Holdings{}
	for _, c := range s.fleets {
		sum := c.people.Sum()
		fleets[c.fleet.Name] = summary.Holding{Amount: c.bytes, Fixed: max(c.bytes-(sum.Amount-sum.Fixed), 0)}
	}
	level := fleets.Level(s.excess)
	for _, c := range s.fleets {
		c.planErasure(fleets[c.fleet.Name].Above(level))
	}
	s.fleets = slices.DeleteFunc(s.fleets, func(c *fleetReduction) bool { return c.toErase == 0 })
	s.counted = true
	return nil
}

// deductGone allows for summaries that have gone during the first walk, such as those of an
// erased fleet. They would count as spared, so the other fleets would pay for them (R3542).
func (s *shrinking) deductGone(catalog history.Catalog) error {
	sizes, err := catalog.SummaryBytes()
	if err != nil {
		return err
	}
	for _, c := range s.fleets {
		gone := max(c.bytes-sizes[c.fleet.Name], 0)
		c.bytes -= gone
		s.excess -= gone
	}
	return nil
}

func (d *State) warnOfReductions(s *shrinking) {
	if !s.counted {
		return
	}
	for _, c := range s.fleets {
		c.fleet.NoteHeld(hub.HeldForHistory)
		if skipped, ok := d.lines.Allow(time.Now()); ok {
			d.hub.Log.Warn("stored summaries are at their limit, forgetting the oldest; raise SLUICE_HISTORY or lower SLUICE_HISTORY_AGE",
				"limit", s.limit, "fleet", c.fleet.Name, "lines_left_out", skipped)
		}
	}
}

// erase does a round of the second walk.
func (s *shrinking) erase(catalog history.Catalog) (erased bool, err error) {
	for _, c := range s.fleets {
		toErase := c.toErase
		err = c.walk.round(catalog, c.erase)
		erased = erased || c.toErase < toErase
		if err != nil {
			return erased, err
		}
	}
	s.fleets = slices.DeleteFunc(s.fleets, func(c *fleetReduction) bool { return c.toErase <= 0 || c.walk.isDone() })
	return erased, nil
}

func (c *fleetReduction) count(it history.Item) bool {
	h := summary.Holding{Amount: int64(len(it.Data))}
	if c.fleet.Summaries.Spares(it.Name) {
		h.Fixed = h.Amount
	}
	c.people.Add(c.people.PersonIn(it), h)
	return true
}

// owe prepares the second walk, in which the fleet loses some bytes.
func (c *fleetReduction) planErasure(bytes int64) {
	c.walk = catalogWalk{fleet: c.fleet.Name}
	c.toErase, c.common = bytes, bytes
	c.level = max(c.people.Level(bytes), summary.ModestBytes)
	for _, h := range c.people {
		c.common -= h.Above(c.level)
	}
}

// erase reports whether the fleet still owes something.
func (c *fleetReduction) erase(it history.Item) bool {
	person, size := c.people.PersonIn(it), int64(len(it.Data))
	hasMost := c.people[person].Above(c.level) > 0
	if c.toErase > 0 && (hasMost || c.common > 0) && c.fleet.Summaries.Displace(it) {
		c.toErase -= size
		c.people.Add(person, summary.Holding{Amount: -size})
		if !hasMost {
			c.common -= size
		}
	}
	return c.toErase > 0
}
