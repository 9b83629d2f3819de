package derived

import (
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

const (
	// The catalog may take 1/catalogShare of the history's size limit, or minCatalogBytes if
	// that is more, in addition to what the history takes. Its size is measured every
	// measureInterval, and whenever an eighth of its limit has been saved.
	catalogShare    = 4
	minCatalogBytes = 256 << 20
	measureInterval = time.Hour
)

// shrinking is the state of erasing session summaries to bring the catalog back within its size
// limit (R1611, R1862). The fleets and people whose summaries take the most bytes lose some
// first. The catalog has no index by person, so a first pass adds up each person's bytes, and a
// second pass erases.
type shrinking struct {
	limit, excess int64
	fleets        []*fleetReduction // those with work left
	counted       bool
}

// fleetReduction is one fleet's part of a shrinking.
type fleetReduction struct {
	fleet  *hub.Fleet
	walk   catalogWalk
	bytes  int64
	people summary.Holdings

	// Once all fleets are counted.
	toErase int64 // bytes that the fleet must still lose
	level   int64 // people who have more bytes than this are reduced to it
	common  int64 // the part of toErase that may come from anybody's summaries
}

// shrinkCatalog does a bounded amount of work to bring the catalog within its size limit, and
// reports whether it erased a summary. If no shrinking is in progress, it starts one only if
// mayBegin is set, a measurement is due, and the catalog is over its limit.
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

// count does a bounded part of the first pass of shrinking the catalog, which adds up the bytes
// of each person's summaries. When that pass is complete, it decides how many bytes the second
// pass must erase from each fleet.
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

// deductGone subtracts, from each fleet's size and from the bytes to be erased, the stored
// summaries that disappeared while sizes were being added up, such as those of an erased fleet.
// Otherwise they would count as bytes that cannot be erased, and other fleets would lose summaries
// in their place (R3542).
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

// erase does a bounded part of the second pass, and reports whether it erased a summary.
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

// planErasure prepares the pass that erases the given number of bytes of the fleet's stored session
// summaries. They come first from the people who have the most, down to summary.ModestBytes each,
// and the remainder from anybody.
func (c *fleetReduction) planErasure(bytes int64) {
	c.walk = catalogWalk{fleet: c.fleet.Name}
	c.toErase, c.common = bytes, bytes
	c.level = max(c.people.Level(bytes), summary.ModestBytes)
	for _, h := range c.people {
		c.common -= h.Above(c.level)
	}
}

// erase erases a summary if the plan calls for it and it is not in use. It reports whether the
// fleet must lose more.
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
