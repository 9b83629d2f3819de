package hub

import (
	"time"

	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// fleetBytes estimates a fleet that holds nothing. Most of it is its buffers' shards.
const fleetBytes = 32 << 10

// besideState shrinks a budget as the state shrinks the buffers, down to a quarter (R3028).
// The buffers alone would not free enough, because the live window keeps their events.
func (h *Hub) besideState(budget int64) int64 {
	left := float64(h.Memory.BuffersBeside(h.stateBytes)) / float64(h.Memory.Buffers)
	return max(int64(float64(budget)*left), budget/4)
}

// trimSummaries bounds the sum of the fleets' least shares of summaries (R3021). It returns
// the fleets, and how many bytes each must keep beyond its share.
func (h *Hub) trimSummaries() (fleets []*Fleet, excess []int64) {
	fleets = h.All()
	sizes := make([]int64, len(fleets))
	for i, f := range fleets {
		sizes[i] = f.Summaries.Bytes()
	}
	excess = make([]int64, len(fleets))
	level, over := equalShare(sizes, h.besideState(max(h.Summaries.Limit(), h.Memory.Budget/2)))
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
		summaries[i] += f.sparedBytes
	}
	count := int64(len(fleets))
	room := h.Memory.State()
	// Holding back would not make the fleets fewer, so they cannot take all of the room.
	h.stateBytes = min(count*fleetBytes, room/2) + sumOf(totals) + sumOf(summaries)
	reserve := h.Memory.Budget / 4
	var most int64
	if h.stateBytes > room {
		most = max(room+reserve-h.stateBytes, reserve/count)
	}

	now := time.Now()
	for i, f := range fleets {
		totalsFull := f.totalsBound.update(totals[i], most)
		summariesFull := f.summariesBound.update(summaries[i], most)
		f.maxGrowthBytes.Store(most)
		if totalsFull {
			f.Usage.ClosePastDay(now)
		}
		if !totalsFull && !summariesFull {
			continue
		}
		remedy := summariesRemedy
		if totalsFull {
			remedy = totalsRemedy
		}
		if _, ok := h.fullLines.Allow(now); ok {
			h.Log.Warn("totals, owners and open questions have used their part of the memory limit, holding back the fleets that have most; raise that limit",
				"or", remedy,
				"fleet", f.Name, "totals_bytes", totals[i], "summary_bytes", summaries[i], "all_bytes", h.stateBytes)
		}
	}
}
