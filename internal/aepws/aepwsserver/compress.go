package aepwsserver

import "github.com/sluice-relay/sluice/codec/deflate"

// maxCompressBytes is the largest batch that is compressed. A larger one would
// hold the loop for several turns.
const maxCompressBytes = 2 * batchBytes

// receivers counts a group's members by the deflate.Mode that they accept.
type receivers [deflate.Batches + 1]int32

// encodingFor returns the encoding for a peer that accepts mode and has room for
// the first count frames (B5).
func (b *batch) encodingFor(f *feed, mode deflate.Mode, count int) *encoding {
	e, members := &b.alone, b.receivers[mode]
	if len(b.marks) == 1 { // both modes share it
		mode, members = deflate.Alone, b.receivers[deflate.Alone]+b.receivers[deflate.Batches]
	} else if mode == deflate.Batches {
		e = &b.linked
	}
	if len(e.frames) > 0 || e.large != nil {
		return e
	}
	mostlyUnused := 2*count < len(b.marks)
	tooLarge := len(b.joined)+b.large.size() > maxCompressBytes
	if mostlyUnused || tooLarge || max(int(members), 1) < f.w.Compress().MinMembers() {
		return &b.encoding
	}
	b.compress(f, e, mode, members)
	if b.large != nil {
		e.large = f.compressLarge(b.marks[len(b.frames)].e, b.large)
	}
	f.pass.writes = f.bounds.writes - 1 // check the clock before the next write
	return e
}

// compress fills an empty encoding, which so many members will share.
func (b *batch) compress(f *feed, e *encoding, mode deflate.Mode, members int32) {
	c := f.w.Compressor()
	c.Reset()
	e.memory = e.memory[:0]
	for i, frame := range b.frames {
		// Several members share the batch's own frames, which may refer to each other and so be shorter.
		if event := b.marks[i].e; event.isMedium() && members <= 1 {
			d := b.delivery(i)
			shared := f.compressMedium(event, &d, frame)
			e.memory = append(e.memory, shared...)
			e.frames = append(e.frames, shared)
			continue
		}
		start := len(e.memory)
		if mode == deflate.Alone {
			e.memory = c.AppendFrame(e.memory, frame)
		} else {
			e.memory, _ = c.AppendNext(e.memory, frame)
		}
		chunk := e.room(len(e.memory) - start)
		at := len(*chunk)
		*chunk = append(*chunk, e.memory[start:]...)
		e.frames = append(e.frames, (*chunk)[at:])
	}
	e.joined = e.memory
}
