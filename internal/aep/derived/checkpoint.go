package derived

import (
	"slices"
	"strconv"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// This file converts between the derived state and the items of a checkpoint. Only Item may run
// while events are being added; see history.ItemSource.

// describe reads or writes the state that is stored in the checkpoint's mark (the record of how
// far into the history it reaches) instead of an item of its own: the known losses of events, and a
// few counters for each fleet. clocks holds, for each fleet, the counter that numbers the
// OpenTelemetry ids that it has seen.
func (d *State) describe(c *fields.Codec, clocks map[*hub.Fleet]uint64) {
	d.hub.Summaries.DescribeState(c)
	fleets := d.hub.All()
	losers := slices.DeleteFunc(slices.Clone(fleets), func(f *hub.Fleet) bool { return !f.Summaries.HasLoss() })
	fields.List(c, &fleets, func(c *fields.Codec, f **hub.Fleet) {
		fleet := d.describeName(c, *f)
		fleet.Summaries.DescribeState(c)
		clock := clocks[fleet]
		fields.Number(c, &clock)
		clocks[fleet] = clock
	})
	if c.Tail(len(losers) > 0) {
		fields.List(c, &losers, func(c *fields.Codec, f **hub.Fleet) { d.describeName(c, *f).Summaries.DescribeLoss(c) })
	}
}

// describeName reads or writes a fleet's name, and returns the fleet of that name.
func (d *State) describeName(c *fields.Codec, f *hub.Fleet) *hub.Fleet {
	var name string
	if !c.Reading() {
		name = f.Name
	}
	fields.Text(c, &name)
	if c.Reading() && d.outdated[name] { // erased since the save, so read its fields into a throwaway fleet
		return &hub.Fleet{Summaries: summary.NewSet().NewTable(name, nil)}
	}
	return d.hub.StoredFleet(name)
}

// Cut implements history.ItemSource.
func (d *State) Cut(whole bool) (state []byte, keys []history.ItemKey) {
	clocks := map[*hub.Fleet]uint64{}
	for _, f := range d.hub.All() {
		clocks[f] = f.IDs.Clock()
		for _, run := range f.IDs.Cut(whole) {
			keys = append(keys, history.ItemKey{Kind: history.ItemIDs, Fleet: f.Name, Name: strconv.FormatUint(run, 10)})
		}
		for _, name := range f.Summaries.Unsaved(whole) {
			keys = append(keys, history.ItemKey{Kind: history.ItemSummary, Fleet: f.Name, Name: name})
		}
	}
	keys = append(keys, d.receiptKeys(whole)...)
	return fields.Write(history.CheckpointVersion, func(c *fields.Codec) { d.describe(c, clocks) }), keys
}

func runOf(key history.ItemKey) uint64 {
	run, _ := strconv.ParseUint(key.Name, 10, 64)
	return run
}

// Item implements history.ItemSource.
func (d *State) Item(key history.ItemKey) (it history.Item) {
	switch f := d.hub.Find(key.Fleet); {
	case key.Kind == history.ItemTotals:
		it = d.receiptItem(key)
	case f == nil: // it has just been erased, and the journal will drop the item
	case key.Kind == history.ItemIDs:
		it = f.IDs.Item(runOf(key))
	default:
		it = f.Summaries.Item(key.Name)
	}
	it.ItemKey = key
	return it
}

// Saved implements history.ItemSource.
func (d *State) Saved(it history.Item) {
	d.upkeep.savedBytes += int64(len(it.Data))
	switch f := d.hub.Find(it.Fleet); it.Kind {
	case history.ItemUsage, history.ItemTotals:
		d.savedTotals(it)
	case history.ItemIDs:
		f.IDs.Saved(runOf(it.ItemKey), it)
	default:
		f.Summaries.Saved(it)
	}
}

// Discard implements history.ItemSource.
func (d *State) Discard() {
	d.discardTotals()
	for _, f := range d.hub.All() {
		f.IDs.Discard()
		f.Summaries.Discard()
	}
}

// load fills an empty hub from the state that Cut has returned, and from items.
func (d *State) load(state []byte, items []history.Item) error {
	clocks := map[*hub.Fleet]uint64{}
	if err := fields.Read(state, history.CheckpointVersion, func(c *fields.Codec) { d.describe(c, clocks) }); err != nil {
		return err
	}
	runs := map[string]map[uint64][]byte{}
	for _, it := range items {
		if it.Kind != history.ItemIDs {
			continue
		}
		if runs[it.Fleet] == nil {
			runs[it.Fleet] = map[uint64][]byte{}
		}
		runs[it.Fleet][runOf(it.ItemKey)] = it.Data
	}
	for f, clock := range clocks {
		if err := f.IDs.Load(clock, runs[f.Name]); err != nil {
			return err
		}
	}
	return d.loadSummaries(items)
}

// loadSummaries adds the summaries among items.
func (d *State) loadSummaries(items []history.Item) error {
	for name, items := range summariesByFleet(items) {
		if err := d.hub.StoredFleet(name).Summaries.LoadAll(items); err != nil {
			return err
		}
	}
	return nil
}

func summariesByFleet(items []history.Item) map[string][]history.Item {
	byFleet := map[string][]history.Item{}
	for _, it := range items {
		if it.Kind == history.ItemSummary {
			byFleet[it.Fleet] = append(byFleet[it.Fleet], it)
		}
	}
	return byFleet
}
