package aepwsserver

import (
	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/codec/deflate"
	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsstore"
)

const (
	// compressedBit is RSV1, in the first byte of a frame (RFC 7692, section 6).
	compressedBit = 0x40
	// flushTailBytes end deflate's blocks, and a message omits them (RFC 7692, section 7.2.1).
	flushTailBytes = 4
)

// isLarge reports whether deliveries refer to the event's text instead of copying it.
func (e *entry) isLarge() bool { return len(e.text) >= stream.LargeFrameBytes }

// textKey identifies the text of a stored event, which is the same for all who may read it.
type textKey struct {
	number     int64
	storedAt   int64 // tells events apart if the log's file was replaced
	compressed bool
}

// shareText replaces the large text of a row with the copy that is already in use, if any.
// An erased row has no text, so it never gets the former one.
func (h *hub) shareText(row *aepwsstore.Stored) {
	if len(row.Text) < stream.LargeFrameBytes {
		return
	}
	key := textKey{number: row.Seq, storedAt: row.StoredAt.UnixMilli()}
	row.Text = h.largeTexts.Get(key, func() []byte { return row.Text })
}

// largeFrame is the frame of a large event, in three parts. Immutable.
type largeFrame struct {
	header   []byte
	text     []byte // shared with all other frames of the event
	delivery []byte // the members that differ among subscriptions
}

func newLargeFrame(text, delivery []byte) *largeFrame {
	header := wsframe.AppendHeader(nil, wsframe.OpText, len(text)+len(delivery))
	return &largeFrame{header: header, text: text, delivery: delivery}
}

// largeFrame returns the uncompressed frame of a large event.
func (e *entry) largeFrame(d *aepws.Delivery) *largeFrame {
	return newLargeFrame(e.text, aepws.AppendDelivery(nil, nil, d))
}

// size returns the frame's bytes, or 0 for nil.
func (l *largeFrame) size() int {
	if l == nil {
		return 0
	}
	return len(l.header) + len(l.text) + len(l.delivery)
}

// send queues the frame behind everything that is unsent. joined is empty, or a copy of the
// whole frame, which is borrowed until return.
func (l *largeFrame) send(peer *serve.Peer, joined []byte) {
	if !peer.Gone() {
		peer.Member().SendParts(l.header, l.text, l.delivery, joined)
	}
}

// sendLarge sends the encoding's large frame. Once it has had enough recipients, it writes from one
// joined copy, which no socket keeps.
func (e *encoding) sendLarge(peer *serve.Peer) {
	l := e.large
	e.largeSends++
	if len(e.largeJoined) == 0 && fanout.PaysToJoin(l.size(), e.largeSends) {
		e.largeJoined = append(e.largeJoined, l.header...)
		e.largeJoined = append(e.largeJoined, l.text...)
		e.largeJoined = append(e.largeJoined, l.delivery...)
	}
	l.send(peer, e.largeJoined)
}

// compressLarge returns e's frame compressed, or unchanged if that is no longer.
//
// The text's blocks refer to nothing before them and end at a byte boundary. So they suit every
// deflate.Mode, and each subscription's own members can follow in a stored block.
func (f *feed) compressLarge(e *entry, plain *largeFrame) *largeFrame {
	key := textKey{number: e.number, storedAt: e.storedAt, compressed: true}
	text := f.h.largeTexts.Get(key, func() []byte { return f.w.Compressor().AppendBlocks(nil, e.text) })
	delivery := deflate.AppendStored(nil, plain.delivery)
	compressed := newLargeFrame(text, delivery[:len(delivery)-flushTailBytes])
	if compressed.size() >= plain.size() {
		return plain
	}
	compressed.header[0] |= compressedBit
	return compressed
}
