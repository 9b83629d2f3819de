package hub

import (
	"slices"
	"strconv"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/usage"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// Checkpoint is the hub's part of a history's checkpoint: each fleet's summaries and ids.
// Its methods are those of a history.Deriver, and none overlaps an insert.
type Checkpoint struct{ Hub *Hub }

// describe passes the state that has no item. clocks has that of each fleet's ids.
func (k Checkpoint) describe(c *fields.Codec, clocks map[*Fleet]uint64) {
	k.Hub.Summaries.DescribeState(c)
	fleets := k.Hub.All()
	losers := slices.DeleteFunc(slices.Clone(fleets), func(f *Fleet) bool { return !f.Summaries.HasLoss() })
	fields.List(c, &fleets, func(c *fields.Codec, f **Fleet) {
		fleet := k.describeName(c, *f)
		fleet.Summaries.DescribeState(c)
		clock := clocks[fleet]
		fields.Number(c, &clock)
		clocks[fleet] = clock
	})
	if c.Tail(len(losers) > 0) {
		fields.List(c, &losers, func(c *fields.Codec, f **Fleet) { k.describeName(c, *f).Summaries.DescribeLoss(c) })
	}
}

// describeName passes a fleet's name, and returns the fleet of that name.
func (k Checkpoint) describeName(c *fields.Codec, f *Fleet) *Fleet {
	var name string
	if !c.Reading() {
		name = f.Name
	}
	fields.Text(c, &name)
	return k.Hub.StoredFleet(name)
}

// Cut implements history.Deriver.
func (k Checkpoint) Cut(whole bool) (state []byte, keys []history.ItemKey) {
	clocks := map[*Fleet]uint64{}
	for _, f := range k.Hub.All() {
		clocks[f] = f.IDs.Clock()
		for _, run := range f.IDs.Cut(whole) {
			keys = append(keys, history.ItemKey{Kind: history.ItemIDs, Fleet: f.Name, Name: strconv.FormatUint(run, 10)})
		}
		for _, name := range f.Summaries.Unsaved(whole) {
			keys = append(keys, history.ItemKey{Kind: history.ItemSummary, Fleet: f.Name, Name: name})
		}
	}
	return fields.Write(history.CheckpointVersion, func(c *fields.Codec) { k.describe(c, clocks) }), keys
}

func runOf(key history.ItemKey) uint64 {
	run, _ := strconv.ParseUint(key.Name, 10, 64)
	return run
}

// Item implements history.Deriver.
func (k Checkpoint) Item(key history.ItemKey) (it history.Item) {
	if f := k.Hub.Find(key.Fleet); key.Kind == history.ItemIDs {
		it = f.IDs.Item(runOf(key))
	} else {
		it = f.Summaries.Item(key.Name)
	}
	it.ItemKey = key
	return it
}

// Saved implements history.Deriver.
func (k Checkpoint) Saved(it history.Item) {
	switch f := k.Hub.Find(it.Fleet); it.Kind {
	case history.ItemUsage:
		k.Hub.Usage.Saved(it)
	case history.ItemIDs:
		f.IDs.Saved(runOf(it.ItemKey), it)
	default:
		f.Summaries.Saved(it)
	}
}

// Discard implements history.Deriver.
func (k Checkpoint) Discard() {
	k.Hub.Usage.Discard()
	for _, f := range k.Hub.All() {
		f.IDs.Discard()
		f.Summaries.Discard()
	}
}

// Load fills an empty hub from the state that Cut has returned, and from items.
func (k Checkpoint) Load(state []byte, items []history.Item) error {
	clocks := map[*Fleet]uint64{}
	if err := fields.Read(state, history.CheckpointVersion, func(c *fields.Codec) { k.describe(c, clocks) }); err != nil {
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
	return k.LoadSummaries(items)
}

// LoadSummaries adds the summaries among items.
func (k Checkpoint) LoadSummaries(items []history.Item) error {
	for name, items := range summariesByFleet(items) {
		if err := k.Hub.StoredFleet(name).Summaries.LoadAll(items); err != nil {
			return err
		}
	}
	return nil
}

// Salvage fills an empty hub with the intact summaries of a checkpoint that is replaced.
func (k Checkpoint) Salvage(state []byte, items []history.Item, log history.State) {
	if k.Load(state, nil) != nil {
		return
	}
	for name, items := range summariesByFleet(items) {
		k.Hub.StoredFleet(name).Summaries.Salvage(items, log.Drops.Through(log.First, name)+1)
	}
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

// LoadUsage adds the totals among items, and the fleets that have some. last is the log's
// last batch.
func (k Checkpoint) LoadUsage(items []history.Item, last uint64) usage.Loaded {
	for _, it := range items {
		if it.Kind == history.ItemUsage && it.Fleet != "" {
			k.Hub.StoredFleet(it.Fleet)
		}
	}
	return k.Hub.Usage.Load(items, last)
}
