package fanout

import (
	"weak"

	"github.com/sluice-relay/sluice/engine/stream"
)

// maxJoinedBytes bounds a joined copy. Beyond it, a further write adds only a few percent.
const maxJoinedBytes = 512 << 10

// PaysToJoin reports whether so many bytes, which lie in several places, are worth one passing
// copy that saves each of their recipients a write. A write costs about as much as copying
// stream.LargeFrameBytes.
func PaysToJoin(bytes, recipients int) bool {
	return bytes <= min(maxJoinedBytes, recipients*stream.LargeFrameBytes)
}

// external is a large frame that a batch refers to, instead of holding a copy. The batch may keep it.
//
//	sent:             [a][b][=========L=========][c]
//	Batch.bytes:      [a][b][c]
//	Batch.externals:  L, at the end of b
//
// Every offset into a batch (ends, units, segments) counts what is sent, so only the functions
// of this file tell the two apart.
type external struct {
	at    int
	bytes []byte // shared, immutable
	text  []byte // what bytes encode, if anything; kept because others find bytes through it
}

// len returns how many bytes the batch sends.
func (b *Batch) len() int { return len(b.bytes) + b.externalBytes }

// appendFrame appends a frame that is shared and immutable.
func (b *Batch) appendFrame(frame []byte) {
	b.appendShared(frame, nil)
	b.ends = append(b.ends, b.len())
}

// appendShared appends bytes that are shared and immutable, and copies them only if they are
// few. For text, see external.
func (b *Batch) appendShared(bytes, text []byte) {
	if len(bytes) < stream.LargeFrameBytes && !b.isAllExternal {
		b.bytes = append(b.bytes, bytes...)
	} else {
		b.appendExternal(bytes, text)
	}
}

func (b *Batch) appendExternal(bytes, text []byte) {
	b.externals = append(b.externals, external{b.len(), bytes, text})
	b.externalBytes += len(bytes)
}

// truncateBytes drops all from end on, which must not be inside an external.
func (b *Batch) truncateBytes(end int) {
	for n := len(b.externals); n > 0 && b.externals[n-1].at >= end; n-- {
		b.externalBytes -= len(b.externals[n-1].bytes)
		b.externals = b.externals[:n-1]
	}
	b.bytes = b.bytes[:end-b.externalBytes]
}

// span returns the longest start of [off, end) that is in one place, and its external if it is one.
func (b *Batch) span(off, end int) ([]byte, *external) {
	externalBefore := 0
	for i := range b.externals {
		ext := &b.externals[i]
		if off < ext.at {
			end = min(end, ext.at)
			break
		}
		if off < ext.at+len(ext.bytes) {
			return ext.bytes[off-ext.at : min(end-ext.at, len(ext.bytes))], ext
		}
		externalBefore += len(ext.bytes)
	}
	return b.bytes[off-externalBefore : end-externalBefore], nil
}

// writePart writes [off, end) of b, and returns how much the kernel has taken. With externals
// that takes several writes, and no further one is begun after bytesAtOnce.
func (o *Output) writePart(b *Batch, off, end int) (n int) {
	if b.externalBytes == 0 {
		return o.write(b.bytes[off:end])
	}
	if b.joined != nil {
		return o.write(b.joined[off:end])
	}
	for off+n < end && !o.dead {
		p, ext := b.span(off+n, end)
		if ext != nil && n >= bytesAtOnce {
			break
		}
		taken := o.write(p)
		n += taken
		if taken < len(p) {
			break
		}
	}
	return n
}

// joinSpans gives a group's sealed batch a copy of all that it sends, if that pays. The copy
// lasts only until the batch has been handed out, so members that lag keep just the externals.
func (s *Set) joinSpans(g *Group, b *Batch) {
	inSpans := len(b.externals) > 1 || (len(b.externals) == 1 && len(b.bytes) > 0)
	if !inSpans || b.joined != nil || !PaysToJoin(b.len(), len(g.members)-g.holes) {
		return
	}
	joined := s.memory.joined[:0]
	s.memory.joined = nil
	for len(joined) < b.len() {
		p, _ := b.span(len(joined), b.len())
		joined = append(joined, p...)
	}
	b.joined = joined
}

// dropJoined takes back the copy of a batch that has been handed out, if it has one.
func (s *Set) dropJoined(b *Batch) {
	if b.joined != nil {
		s.memory.joined = b.joined
		b.joined = nil
	}
}

// largeUnits has the encodings of large frames, for all loops.
var largeUnits stream.LargeFrames[unitKey]

// unitKey names an encoding by the memory of its text. So the text must never be in a buffer
// that is reused.
type unitKey struct {
	text       weak.Pointer[byte]
	size       int
	format     uint8
	compressed bool
}

// appendLargeUnit appends text, one large frame that is shared and immutable, as a unit. It
// reports whether it had to compress the text, rather than find another's result.
func (b *Batch) appendLargeUnit(c *Coding, text []byte, compress bool) (hasCompressed bool) {
	key := func() unitKey { return unitKey{weak.Make(&text[0]), len(text), c.Format, compress} }
	encoded := text
	if compress {
		encoded = largeUnits.Get(key(), func() []byte {
			hasCompressed = true
			return c.Encoder.Compress(nil, text, []uint32{uint32(len(text))})
		})
	} else if enc, ok := c.Encoder.(StreamEncoder); ok {
		encoded = largeUnits.Get(key(), func() []byte {
			const overheadShare = 64 // ample for the headers of a stream's blocks
			return enc.Store(make([]byte, 0, len(text)+len(text)/overheadShare), text)
		})
	}
	b.appendShared(encoded, text)
	b.ends = append(b.ends, b.len())
	b.endUnit(c, text, 1, len(text)-len(encoded))
	return hasCompressed
}

// appendStoredFrame is appendStored for one frame that is shared and immutable.
func (b *Batch) appendStoredFrame(c *Coding, frame []byte) {
	if len(frame) < stream.LargeFrameBytes {
		b.appendStored(c, frame, 1)
	} else {
		b.appendLargeUnit(c, frame, false)
	}
}
