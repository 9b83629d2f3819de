package aepwsserver

import "github.com/sluice-relay/sluice/codec/aepws"

// mediumBytes is the size of text from which equal deliveries share one frame. A full socket
// keeps the frame that it has begun, and no budget counts that. With a copy each, 3,000
// slow readers of events of 60 kB would hold 190 MiB.
//
// Sharing only the text, as for a large event, would take a write for each event. For a
// smaller event, finding a frame costs more than copying it.
const mediumBytes = 8 << 10

// isMedium reports whether equal deliveries of the event share their whole frame.
func (e *entry) isMedium() bool { return len(e.text) >= mediumBytes && !e.isLarge() }

// frameKey identifies the frame of a delivery.
type frameKey struct {
	text     textKey
	delivery aepws.Delivery
}

func (e *entry) frameKey(d *aepws.Delivery, compressed bool) frameKey {
	return frameKey{textKey{number: e.number, storedAt: e.storedAt, compressed: compressed}, *d}
}

// newFrame returns a delivery's uncompressed frame, in new memory.
func (e *entry) newFrame(d *aepws.Delivery) []byte {
	size := len(e.text) + len(e.id) + len(d.SubscriptionID) + frameBytes
	return aepws.AppendDeliveryFrame(make([]byte, 0, size), e.text, d)
}

// mediumFrame returns the uncompressed frame of a medium event: shared, immutable.
func (f *feed) mediumFrame(e *entry, d *aepws.Delivery) []byte {
	return f.h.mediumFrames.Get(e.frameKey(d, false), func() []byte { return e.newFrame(d) })
}

// compressMedium returns that frame compressed on its own, which suits every deflate.Mode:
// shared, immutable. It ends the compressor's batch.
func (f *feed) compressMedium(e *entry, d *aepws.Delivery, plain []byte) []byte {
	c := f.w.Compressor()
	frame := f.h.mediumFrames.Get(e.frameKey(d, true), func() []byte { return c.AppendFrame(nil, plain) })
	c.Reset() // it may not have seen this frame, so later ones must not refer across it
	return frame
}
