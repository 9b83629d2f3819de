package aepwsserver

import (
	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/codec/deflate"
	"github.com/sluice-relay/sluice/engine/serve"
)

const (
	// batchFrames and batchBytes limit one write to a socket, and so the batch
	// that a pass builds for a group.
	batchFrames = 64
	batchBytes  = 128 << 10
	// chunkBytes is the size of the buffers that hold small events' frames. It is
	// small because a partly written frame keeps its whole chunk alive.
	chunkBytes = 4 << 10
	// frameBytes estimates a frame's size without its text and two ids.
	frameBytes = 160
)

// batch holds whole frames, in order, for subscriptions that get the same
// bytes. Only the last may be that of a large event. Its memory is reused unless
// a frame was only partly written. Owned by the loop.
type batch struct {
	encoding // uncompressed
	marks    []mark
	reliable int // frames that have to be acknowledged

	// The arguments of build.
	id      string
	dropped int64

	alone, linked encoding  // for deflate.Alone and deflate.Batches; built on first use
	receivers     receivers // the members that share the batch; zero outside a pass
}

// encoding holds a batch's frames in one wire format.
type encoding struct {
	frames [][]byte    // one per mark, except that of a large event
	joined []byte      // all of frames; may alias the only frame or chunk
	large  *largeFrame // follows frames; nil unless the last event is large

	largeSends  int    // how many have got large
	largeJoined []byte // see sendLarge

	chunks [][]byte // chunks[:used] hold frames; the last of them has room
	used   int
	memory []byte
	lent   bool // a socket still references a partly written frame
}

// mark describes one frame. ord counts the batch's events before it, and
// reliable counts those among them that may not be dropped.
type mark struct {
	e             *entry
	ord, reliable int32
	mode          aepws.Mode
}

func (b *batch) reset() {
	clear(b.marks)
	b.marks, b.reliable = b.marks[:0], 0
	b.encoding.reset()
	b.alone.reset()
	b.linked.reset()
}

func (b *encoding) reset() {
	clear(b.frames)
	b.frames = b.frames[:0]
	b.joined = nil
	b.large = nil
	b.largeSends = 0
	b.largeJoined = b.largeJoined[:0]
	b.used = 0
	if b.lent || len(b.chunks) > batchBytes/chunkBytes {
		clear(b.chunks)
		b.chunks, b.lent = b.chunks[:0], false
	}
	if cap(b.memory) > 2*batchBytes {
		b.memory = nil
	}
}

// room returns a chunk with at least the given free space.
func (b *encoding) room(bytes int) *[]byte {
	if b.used > 0 {
		if c := &b.chunks[b.used-1]; cap(*c)-len(*c) >= bytes {
			return c
		}
	}
	switch {
	case b.used == len(b.chunks):
		b.chunks = append(b.chunks, nil)
		fallthrough
	case cap(b.chunks[b.used]) < bytes, cap(b.chunks[b.used]) > chunkBytes:
		b.chunks[b.used] = make([]byte, 0, max(chunkBytes, bytes))
	}
	b.chunks[b.used] = b.chunks[b.used][:0]
	b.used++
	return &b.chunks[b.used-1]
}

// batchShare returns how much of batchBytes an event takes. A large one takes
// all, so that it ends its batch.
func (e *entry) batchShare() int {
	if e.isLarge() {
		return batchBytes
	}
	return len(e.text) + frameBytes
}

// add queues an event; build encodes it.
func (b *batch) add(e *entry, requested aepws.Mode, ord, reliable int32) {
	mode := aepws.Effective(e.mode, requested)
	b.marks = append(b.marks, mark{e: e, ord: ord, reliable: reliable, mode: mode})
	if mode != aepws.BestEffort {
		b.reliable++
	}
}

// build encodes the frames for a subscription id. The first frame reports
// dropped (B60).
func (b *batch) build(f *feed, id string, dropped int64) {
	b.id = id
	b.dropped = dropped
	shares := false
	for i := range b.marks {
		m := &b.marks[i]
		d := b.delivery(i)
		if m.e.isLarge() {
			b.large = m.e.largeFrame(&d)
			break
		}
		if m.e.isMedium() {
			b.frames = append(b.frames, f.mediumFrame(m.e, &d))
			shares = true
			continue
		}
		c := b.room(len(m.e.text) + len(m.e.id) + len(id) + frameBytes)
		start := len(*c)
		*c = aepws.AppendDeliveryFrame(*c, m.e.text, &d)
		b.frames = append(b.frames, (*c)[start:len(*c):len(*c)])
	}
	switch {
	case len(b.frames) == 1:
		b.joined = b.frames[0]
	case b.used == 1 && !shares:
		b.joined = b.chunks[0]
	default:
		b.memory = b.memory[:0]
		for _, frame := range b.frames {
			b.memory = append(b.memory, frame...)
		}
		b.joined = b.memory
	}
}

// delivery returns what frame i adds to its event.
func (b *batch) delivery(i int) aepws.Delivery {
	m := &b.marks[i]
	d := aepws.Delivery{Mode: m.mode, Sequence: m.e.number, ID: m.e.id, SubscriptionID: b.id}
	if i == 0 {
		d.Dropped = b.dropped
	}
	return d
}

// endWithin returns the largest end for which frames[first:end] needs at most room
// acknowledgements.
func (b *batch) endWithin(first, room int) int {
	if b.reliable <= room {
		return len(b.marks)
	}
	for i := first; i < len(b.marks); i++ {
		if b.marks[i].mode == aepws.BestEffort {
			continue
		}
		room--
		if room < 0 {
			return i
		}
	}
	return len(b.marks)
}

// send writes frames[first:] to one subscription, as far as its socket and its
// session's unackedTable allow, and returns the index of the first unsent frame. If
// it stops early with a drained socket, the client must acknowledge first.
func (b *batch) send(f *feed, peer *serve.Peer, s *sub, first int) (end int) {
	to := len(b.marks)
	if b.reliable > 0 {
		to = b.endWithin(first, s.room())
	}
	if first == to {
		return to
	}
	end = b.write(f, peer, peer.Compression(), first, to)
	if b.reliable > 0 {
		f.track(s, b.marks[first:end])
	}
	return end
}

// write offers frames[first:to] to a peer that accepts mode, and returns the
// index of the first unsent frame.
func (b *batch) write(f *feed, peer *serve.Peer, mode deflate.Mode, first, to int) (end int) {
	e := &b.encoding
	// A batch is compressed from its first frame on, so a socket that starts later in it
	// gets plain frames (AEPWS-13).
	if mode != deflate.None && first == 0 {
		e = b.encodingFor(f, mode, to)
	}
	small := min(to, len(e.frames))
	end = first + peer.SendFrames(e.joined[e.offset(first):e.offset(small)], e.frames[first:small])
	if end > first && peer.HasUnsent() {
		e.lent = true
	}
	if e != &b.encoding {
		f.w.CountSaved(b.offset(end) - e.offset(end))
	}
	if small == to || peer.HasUnsent() {
		return end
	}
	e.sendLarge(peer)
	f.w.CountSaved(b.large.size() - e.large.size())
	return to
}

// offset returns where frame i starts in joined.
func (b *encoding) offset(i int) (bytes int) {
	if i == len(b.frames) {
		return len(b.joined)
	}
	for _, frame := range b.frames[:i] {
		bytes += len(frame)
	}
	return bytes
}
