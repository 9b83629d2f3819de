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
	e.compress(f.w.Compressor(), mode, b.frames)
	if b.large != nil {
		e.large = f.compressLarge(b.marks[len(b.frames)].e, b.large)
	}
	f.pass.writes = f.bounds.writes - 1 // check the clock before the next write
	return e
}

// compress fills an empty encoding from uncompressed frames.
func (b *encoding) compress(c *deflate.Compressor, mode deflate.Mode, frames [][]byte) {
	c.Reset()
	b.memory = b.memory[:0]
	for _, frame := range frames {
		start := len(b.memory)
		if mode == deflate.Alone {
			b.memory = c.AppendFrame(b.memory, frame)
		} else {
			b.memory, _ = c.AppendNext(b.memory, frame)
		}
		chunk := b.room(len(b.memory) - start)
		at := len(*chunk)
		*chunk = append(*chunk, b.memory[start:]...)
		b.frames = append(b.frames, (*chunk)[at:])
	}
	b.joined = b.memory
}
