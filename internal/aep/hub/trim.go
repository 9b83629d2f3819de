package hub

import (
	"slices"
	"time"
)

// fitInterval spaces the measurements of all fleets' tables.
const fitInterval = 50 * time.Millisecond

// FitMemory keeps the memory of all fleets together within the budgets that h.Memory derives
// from the process's memory limit. That limit must be set. short says that the process is short
// of memory now, which makes it trim more. It reports whether it has freed anything. One
// goroutine at a time, outside the event loops.
func (h *Hub) FitMemory(short bool) (freed bool) {
	if short || time.Since(h.fitted) >= fitInterval {
		freed = h.trimTables(short)
		fleets, excess := h.trimSummaries()
		h.summariesExceed.Store(sumOf(excess) > 0)
		h.holdLargest(fleets, excess)
		h.fitted = time.Now()
	}
	return h.trimBuffers(short) || freed
}

// trimBuffers keeps the replay buffers of all fleets together within their part of the
// process's memory limit, and reports whether it trimmed any. It trims the largest fleets down
// to a common size (R2793). Fleets whose buffer size the operator has set are exempt, unless
// memory is short.
func (h *Hub) trimBuffers(short bool) (trimmed bool) {
	var fleets []*Fleet
	var sizes []int64
	for _, f := range h.All() {
		if short || !h.hasOwnSize(f) {
			fleets = append(fleets, f)
			sizes = append(sizes, f.Buffers.Bytes())
		}
	}
	level, over := equalShare(sizes, h.Memory.ReplayBeside(h.stateBytes))
	if !over {
		return false
	}
	for _, f := range fleets {
		n := f.Buffers.TrimTo(level)
		if n == 0 {
			continue
		}
		trimmed = true
		total := h.retention.trimmed.Add(int64(n))
		if _, ok := f.lines.trimmed.Allow(time.Now()); !ok {
			continue
		}
		if skipped, ok := h.bufferLines.Allow(time.Now()); ok {
			h.Log.Warn("the replay buffers have used their part of the memory limit, trimming events from replay; raise that limit to keep more",
				"limit", level, "trimmed", total, "fleet", f.Name, "lines_left_out", skipped)
		}
	}
	return trimmed
}

// SharesBuffers reports whether the replay buffers of f share a part of the memory limit with
// those of other fleets (R2793).
func (h *Hub) SharesBuffers(f *Fleet) bool { return h.Memory.Limited() && !h.hasOwnSize(f) }

// SharedBufferBytes returns the most that those buffers may hold together, beside the totals of
// usage. It measures the totals itself, because FitMemory may not have seen a start load them yet.
func (h *Hub) SharedBufferBytes() int64 {
	var totals int64
	for _, f := range h.All() {
		totals += f.Usage.Memory().Heap
	}
	return h.Memory.ReplayBeside(totals)
}

// BufferLevel returns the size to which the largest of some buffers must shrink to fit into room.
// If they already fit, it returns room.
func BufferLevel(sizes []int64, room int64) int64 {
	level, over := equalShare(sizes, room)
	if !over {
		return room
	}
	return level
}

func (h *Hub) hasOwnSize(f *Fleet) bool {
	return h.OwnBufferBytes || h.Auth.FleetLimits(f.Name).BufferBytes != 0
}

// equalShare returns the highest level such that, if every size above it is reduced to it, all
// sizes together fit into room. over is false if they already fit.
func equalShare(sizes []int64, room int64) (level int64, over bool) {
	if sumOf(sizes) <= room {
		return 0, false
	}
	sizes = slices.Sorted(slices.Values(sizes))
	for i, size := range sizes {
		level = room / int64(len(sizes)-i)
		if size > level {
			return level, true
		}
		room -= size
	}
	return 0, false
}

func sumOf(sizes []int64) (sum int64) {
	for _, size := range sizes {
		sum += size
	}
	return sum
}
