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

// packing is the state of Hub.PackIfDue and Hub.PackRestored.
type packing struct {
	isRunning atomic.Bool
	oldest    atomic.Uint64 // the log's oldest position when the last pass began
}

// PackIfDue begins to pack all fleets' replay buffers in the background, so that garbage
// collections need not visit their events. A pass looks at every session that was written since
// the last one, so it is due only once the live window has moved by half of its events. It ends
// early when stop is closed. Any goroutine.
func (h *Hub) PackIfDue(stop <-chan struct{}) {
	if h.beginPacking() {
		go h.pack(h.packingPace(stop))
	}
}

// PackRestored is PackIfDue for a recovery, which calls it between events and waits for the pass.
// Without a memory limit it does nothing, and the relay packs once it serves.
//
// Packing frees few pages of the heap, because on most of them some event stays an object. It
// leaves holes, which only new events can fill. So if a recovery packed nothing until its end, the
// heap would keep the pages of all events beside all blocks.
func (h *Hub) PackRestored() {
	if h.Memory.Limited() && h.beginPacking() {
		h.pack(func(int) bool { return true })
	}
}

// beginPacking reports whether a pass is due and none is running. The caller must then call pack.
func (h *Hub) beginPacking() bool {
	last := stream.Pos(h.packing.oldest.Load())
	oldest := h.Events.Oldest()
	window, _ := h.Events.Capacity()
	if oldest-last < stream.Pos(window/2) || h.packing.isRunning.Swap(true) {
		return false
	}
	h.packing.oldest.Store(uint64(oldest))
	return true
}

func (h *Hub) pack(proceed func(bytes int) bool) {
	defer h.packing.isRunning.Store(false)
	for _, f := range h.All() {
		f.Buffers.Pack(f.Key, proceed)
	}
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
