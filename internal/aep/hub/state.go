package hub

import (
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

const (
	// fleetBytes estimates a fleet that holds nothing. Most of it is its buffers' shards.
	fleetBytes = 32 << 10
	// growthBytes estimates a new summary, or a new line of totals with its receipt.
	growthBytes = 640
	// fullRetry is when a fleet that is held back should try again.
	fullRetry = 5 * time.Second
)

// trimSummaries bounds the sum of the fleets' least shares of summaries (R3021). It returns
// the fleets, and how many bytes each must keep beyond its share.
func (h *Hub) trimSummaries() (fleets []*Fleet, excess []int64) {
	fleets = h.All()
	sizes := make([]int64, len(fleets))
	for i, f := range fleets {
		sizes[i] = f.Summaries.Bytes()
	}
	excess = make([]int64, len(fleets))
	level, over := equalShare(sizes, max(h.Summaries.Limit(), h.Memory.Budget/2))
	if !over || level >= summary.MinShareBytes { // the set keeps larger shares by itself
		return fleets, excess
	}
	for i, f := range fleets {
		if sizes[i] <= level {
			continue
		}
		dropped, left := f.Summaries.TrimTo(level)
		excess[i] = max(left-level, 0)
		if dropped == 0 {
			continue
		}
		f.NoteHeld(HeldForTables)
		if skipped, ok := h.summaryLines.Allow(time.Now()); ok {
			h.Log.Warn("the summaries have used their part of the memory limit, dropping old ones without an open question from memory; raise that limit to keep more",
				"fleet", f.Name, "kept_bytes", left, "lines_left_out", skipped)
		}
	}
	return fleets, excess
}

// holdLargest bounds the state that must not be forgotten: totals, receipts, and so many
// bytes of each fleet's summaries. It decides whose state may grow no further (R3022).
//
// Nothing can be taken back here, so an equal share would be no bound: the first fleet would
// keep all of the room, the second half as much again, and so on. Instead, the others have
// a reserve, in which a fleet may grow while it has less than is free, or than its part.
func (h *Hub) holdLargest(fleets []*Fleet, summaries []int64) {
	totals := make([]int64, len(fleets))
	for i, f := range fleets {
		totals[i] = f.Usage.Bytes()
	}
	count := int64(len(fleets))
	room := h.Memory.State()
	// Holding back would not make the fleets fewer, so they cannot take all of the room.
	h.stateBytes = min(count*fleetBytes, room/2) + sumOf(totals) + sumOf(summaries)
	over := h.stateBytes > room
	reserve := h.Memory.Budget / 4
	var most int64
	if over {
		most = max(room+reserve-h.stateBytes, reserve/count)
	}

	now := time.Now()
	for i, f := range fleets {
		totalsFull := over && totals[i] > most
		summariesFull := over && summaries[i] > most
		f.maxGrowthBytes.Store(most)
		f.totalsFull.Store(totalsFull)
		f.summariesFull.Store(summariesFull)
		if totalsFull {
			f.Usage.ClosePastDay(now)
		}
		if !totalsFull && !summariesFull {
			continue
		}
		if _, ok := h.fullLines.Allow(now); ok {
			h.Log.Warn("totals, owners and open questions have used their part of the memory limit, holding back the fleets that have most; raise that limit",
				"fleet", f.Name, "totals_bytes", totals[i], "summary_bytes", summaries[i], "all_bytes", h.stateBytes)
		}
	}
}

// checkState makes events wait if they add to state that may grow no further.
func (f *Fleet) checkState(events []*aep.Event) Denial {
	most := f.maxGrowthBytes.Load()
	if most == 0 {
		return Denial{}
	}
	var what string
	switch {
	case f.totalsFull.Load() && slices.ContainsFunc(events, summary.HasUsage):
		what = "this fleet's totals of usage have used"
	case f.summariesFull.Load() && slices.ContainsFunc(events, f.growsSummaries):
		what = "this fleet's open questions and owned sessions have used"
	case len(events) > 1 && f.growthBy(events) > most: // or each fleet's first batch would have no bound
		what = "send smaller batches: with this one, the fleet could exceed"
	default:
		return Denial{}
	}
	f.NoteHeld(HeldForState)
	reason := what + " its share of the relay's memory limit (SLUICE_MEMORY_LIMIT)"
	return Denial{Failed: CheckGrantRate, Reason: reason, RetryAfter: fullRetry}
}

// growsSummaries is false for what a session needs to obey a command, close a question and end.
func (f *Fleet) growsSummaries(ev *aep.Event) bool {
	if ev.Class() != aep.ClassOrdinary {
		return false
	}
	typ := ev.Type()
	isAnswer := strings.HasPrefix(typ, "attention.") && typ != "attention.requested"
	closes := isAnswer || strings.HasPrefix(typ, "control.") || typ == "session.ended"
	return !closes || !f.Knows(ev.Session())
}

// growthBy estimates how many bytes of state some events could add.
func (f *Fleet) growthBy(events []*aep.Event) (bytes int64) {
	var last string
	for _, ev := range events {
		beginsOwned := ev.Session() != last && f.HasOwners() && !f.Knows(ev.Session())
		last = ev.Session()
		if ev.Type() == "attention.requested" {
			bytes += growthBytes + int64(len(ev.Text()))
		} else if beginsOwned || summary.HasUsage(ev) {
			bytes += growthBytes
		}
	}
	return bytes
}
