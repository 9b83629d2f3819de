package hub

import (
	"time"

	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/lib/memory"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// fleetBytes estimates a fleet that holds nothing. Most of it is its buffers' shards.
const fleetBytes = 32 << 10

// besideState returns budget, scaled down to make room for state that cannot be dropped, such
// as usage totals. That state already reduces the memory allowed for session buffers. budget is
// reduced in the same proportion, but to no less than a quarter (R3028). Shrinking only the
// buffers would not free enough, because the in-memory log still refers to their events.
func (h *Hub) besideState(budget int64) int64 {
	left := float64(h.Memory.BuffersBeside(h.stateBytes)) / float64(h.Memory.Buffers)
	return max(int64(float64(budget)*left), budget/4)
}

// trimSummaries trims the fleets' session summaries when there are so many fleets that their
// guaranteed minimum shares add up to more than the memory limit allows (R3021). It returns the
// fleets and, for each, by how many bytes its summaries still exceed the common size to which
// they were to be trimmed.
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

// SummariesExceedMemory reports whether the latest trim had to keep more summaries than the memory
// limit allows. Any goroutine.
func (h *Hub) SummariesExceedMemory() bool { return h.summariesExceed.Load() }

// holdLargest decides which fleets may no longer add to the state that the relay cannot drop
// when memory is short (R3022). That state is the usage totals, the records of what was counted
// for each session, and some session summaries: summaries[i] bytes of them for fleets[i].
//
// An equal share for each fleet would not bound the sum, because this memory is never taken
// back: the first fleet would keep the whole allowance, the second would add half as much, and
// so on. Instead there is a reserve beyond the normal allowance. Once the reserve is in use, a
// fleet's totals or summaries may grow only while they are smaller than the free part of the
// reserve, or than the reserve divided by the number of fleets.
func (h *Hub) holdLargest(fleets []*Fleet, summaries []int64) {
	totals := make([]int64, len(fleets))
	var uncharged int64
	for i, f := range fleets {
		m := f.Usage.Memory()
		totals[i] = m.Charged
		uncharged += m.Heap - m.Charged
		summaries[i] += f.sparedBytes
	}
	count := int64(len(fleets))
	room := h.Memory.State()
	// Count the fleets' fixed overhead as at most half of room, the memory allowed for state
	// that cannot be dropped. Refusing events does not reduce the number of fleets, so that
	// overhead alone must not block them all.
	charged := min(count*fleetBytes, room/2) + sumOf(totals) + sumOf(summaries)
	h.stateBytes = charged + uncharged // the buffers give way to all of it (R4481)
	reserve := h.Memory.Reserve()
	var most int64
	if charged > room {
		most = max(room+reserve-charged, reserve/count)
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

// WarnOfTotals warns if totals that are about to be loaded exceed all that the memory limit allows
// for state. charged is an estimate of what R3022 charges for them.
func (h *Hub) WarnOfTotals(charged int64) {
	if charged <= h.Memory.State()+h.Memory.Reserve() {
		return
	}
	needed := memory.LimitForState(charged + charged/8) // with room for the fleets and for today
	h.Log.Warn("the stored totals of usage exceed their part of the memory limit, loading them anyway; raise that limit",
		"to", units.FormatSize(needed), "or", totalsRemedy, "limit", units.FormatSize(h.Memory.Limit), "totals_bytes", charged)
}
