package hub

import (
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
)

const (
	// packedBytesPerSecond bounds the packing under a memory limit, and a small limit lowers it.
	// Until a collection has ended, an event that was packed during it counts twice.
	packedBytesPerSecond = 256 << 20
	// minPackingPause keeps the packer from sleeping after each block.
	minPackingPause = 5 * time.Millisecond
)

// packing is the state of Hub.PackIfDue.
type packing struct {
	isRunning atomic.Bool
	oldest    stream.Pos // of the log when the last pass began; owned by the caller
}

// PackIfDue begins to pack all fleets' replay buffers in the background, so that garbage
// collections need not visit their events. A pass looks at every session that was written since
// the last one, so it is due only once the live window has moved by half of its events. It ends
// early when stop is closed. One goroutine at a time.
func (h *Hub) PackIfDue(stop <-chan struct{}) {
	oldest := h.Events.Oldest()
	window, _ := h.Events.Capacity()
	if oldest-h.packing.oldest < stream.Pos(window/2) || h.packing.isRunning.Swap(true) {
		return
	}
	h.packing.oldest = oldest
	go func() {
		defer h.packing.isRunning.Store(false)
		proceed := h.packingPace(stop)
		for _, f := range h.All() {
			f.Buffers.Pack(f.Key, proceed)
		}
	}()
}

// packingPace returns the function that a pass calls after each block.
func (h *Hub) packingPace(stop <-chan struct{}) (proceed func(bytes int) bool) {
	rate := time.Duration(h.Memory.Fit(packedBytesPerSecond))
	due := time.Now()
	return func(bytes int) bool {
		due = due.Add(time.Duration(bytes) * time.Second / rate)
		if pause := time.Until(due); h.Memory.Limited() && pause >= minPackingPause {
			time.Sleep(pause)
		}
		select {
		case <-stop:
			return false
		default:
			return true
		}
	}
}

// PackedBytes estimates the memory of all fleets' packed events.
func (h *Hub) PackedBytes() (bytes int64) {
	for _, f := range h.All() {
		bytes += f.Buffers.PackedBytes()
	}
	return bytes
}
