package hub

import "cmp"

// CheckMachine warns once if the replay buffers are on their way to fill a machine with so much
// memory: they hold a quarter of it, and their limits allow another quarter. The process takes
// about twice what it holds, so it would then need all of it. It does nothing under a memory
// limit, or if machineBytes is 0, which means unknown. Any goroutine.
//
// It goes by what the buffers hold, because most relays never fill them.
func (h *Hub) CheckMachine(machineBytes int64) {
	if machineBytes == 0 || h.Memory.Limited() || h.warnedOfMachine.Load() {
		return
	}
	var held, allowed int64
	for _, f := range h.All() {
		held += f.Buffers.Bytes()
		limit := cmp.Or(f.Buffers.ByteLimit(), machineBytes) // 0 is no limit
		allowed += min(limit, machineBytes)
	}
	quarter := machineBytes / 4
	if held < quarter || allowed < 2*quarter || h.warnedOfMachine.Swap(true) {
		return
	}
	h.Log.Warn("the replay buffers may outgrow this machine's memory: set SLUICE_MEMORY_LIMIT to what the relay may use, "+
		"lower AEP_BUFFER_BYTES or buffer_bytes if you have set them, and restart",
		"buffered_bytes", held, "machine_bytes", machineBytes)
}
