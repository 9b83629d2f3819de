package hub

import (
	"slices"
	"time"
)

// TrimBuffers keeps the replay buffers of the fleets together within the memory plan, and
// reports whether it trimmed any. The fleets that hold most are cut to one size (R2793).
// Fleets whose size the operator has set are left out, unless memory is short. Any goroutine.
func (h *Hub) TrimBuffers(short bool) (trimmed bool) {
	var fleets []*Fleet
	var sizes []int64
	for _, f := range h.All() {
		if short || !h.hasOwnSize(f) {
			fleets = append(fleets, f)
			sizes = append(sizes, f.Buffers.Bytes())
		}
	}
	level, over := equalShare(sizes, h.Memory.Buffers)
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
		if _, ok := f.lines.trimmed.Allow(time.Now()); ok {
			h.Log.Warn("the replay buffers have used their part of the memory limit, trimming events from replay; raise that limit to keep more",
				"limit", level, "trimmed", total, "fleet", f.Name)
		}
	}
	return trimmed
}

func (h *Hub) hasOwnSize(f *Fleet) bool {
	return h.OwnBufferBytes || h.Auth.FleetLimits(f.Name).BufferBytes != 0
}

// equalShare returns the level to which the largest sizes must fall so that all fit into
// room. over is false if they fit as they are. It sorts sizes.
func equalShare(sizes []int64, room int64) (level int64, over bool) {
	slices.Sort(sizes)
	for i, size := range sizes {
		level = room / int64(len(sizes)-i)
		if size > level {
			return level, true
		}
		room -= size
	}
	return 0, false
}
