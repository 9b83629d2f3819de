package session

import (
	"slices"
	"sync"

	"github.com/sluice-relay/sluice/engine/stream"
)

const (
	// A session is packed in runs of at least minRun entries, and of at least 1/runShare of all
	// that it holds. Shorter runs cost more CPU time than they save the collector.
	minRun   = 24
	runShare = 32
	// A session stays as it is until it holds about minRuns such runs.
	minRuns = 2
	// A block has at most 1/blockShare of its session, unless that is less than a run. While the
	// session keeps its length, trimming then copies a record once or twice on average, and more
	// often while it shrinks; see freeTrimmed.
	blockShare = 4
	// minLimit is the lowest Config.EventsPerSession that is worth packing. Below it, a busy
	// session's records would be trimmed soon after they were made. With 1,500 busy sessions and a
	// limit of 128, 200, 256, 384 and 768, packing took 1.29, 1.21, 1.14, 1.08 and 1.05 times the
	// CPU time, and 1.0, 0.88, 0.8, 0.75 and 0.66 times the memory.
	minLimit = 384
)

// Packer converts a protocol's events to and from records. Its methods run under a lock, and
// must not use the buffers. Any goroutine.
type Packer interface {
	// AppendPacked appends the record of an event to dst, or nothing if it must stay an object.
	AppendPacked(dst []byte, e stream.Event) []byte
	// Unpack returns an entry with the event and base frame of a record, which it may share.
	// spare is nil, or an earlier result whose memory it may use again.
	Unpack(record string, spare *stream.Entry) *stream.Entry
}

// packing is the state of Buffers.Pack.
type packing struct {
	mu sync.Mutex // taken before a shard's

	// Guarded by mu.
	before stream.Pos // the log's oldest position at the last complete pass
}

// Pack replaces small entries that have left the log by records in blocks of bytes, which the
// garbage collector does not read. Readers then get equal copies of them. A packed entry counts
// against Config.Bytes as before, so nothing else changes. Nothing is packed if
// Config.EventsPerSession is below 384.
//
// Call it with the same Packer whenever the log has advanced by a good part of its capacity, and
// not on an event loop. It holds a shard's lock for one block at a time. After each block it
// calls proceed with the block's bytes, under no shard's lock, and stops if that returns false.
// Any goroutine.
func (b *Buffers) Pack(p Packer, proceed func(bytes int) bool) {
	if b.cfg.EventsPerSession >= minLimit {
		b.pack(p, b.log.Oldest(), minRun, proceed)
	}
}

// pack is Pack for the entries before a position, in runs of at least so many.
func (b *Buffers) pack(p Packer, before stream.Pos, least int, proceed func(bytes int) bool) {
	k := &b.packing
	k.mu.Lock()
	defer k.mu.Unlock()
	if b.Events() < int64(least) {
		return
	}
	var builder blockBuilder
	hasRun := func(s *buffer) bool { return s.order.loose() >= s.order.leastRun(least) && !s.order.isShort(least) }
	for _, name := range b.writtenSinceIf(k.before, hasRun) {
		for {
			bytes, found := b.packRun(name, p, &builder, before, least)
			if !found {
				break
			}
			if !proceed(bytes) {
				return
			}
		}
	}
	k.before = before
}

// PackedBytes estimates the memory of the packed entries. Any goroutine.
func (b *Buffers) PackedBytes() int64 { return b.packed.Load() }

// packRun turns one run of a session into a block, and returns the bytes of its records.
func (b *Buffers) packRun(name string, p Packer, builder *blockBuilder, before stream.Pos, least int) (bytes int, found bool) {
	sh := b.shard(name)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	s := sh.sessions[name]
	if s == nil {
		return 0, false
	}
	i, run := s.order.findRun(before, s.order.leastRun(least))
	if len(run) == 0 {
		return 0, false
	}
	size := s.size()
	run = run[:min(len(run), max(least, s.order.count/blockShare))]
	block := builder.build(p, run)
	s.order.replaceRun(i, block)
	b.countLocked(size, s.size())
	return len(block.records), true
}

// loose returns how many entries are not in blocks.
func (o *ordered) loose() int { return o.count - o.inBlocks }

// isShort reports whether the list has too few entries for runs of that length to pay.
func (o *ordered) isShort(least int) bool { return o.count <= minRuns*(least-1) }

// leastRun returns the length from which a run of this list is worth a block.
func (o *ordered) leastRun(least int) int {
	return min(max(least, o.count/runShare), chunkSlots/2)
}

// findRun returns the slots to pack next, and the index of their chunk. They are the first slots
// of a loose chunk, all with positions below before. There are at least so many, unless they are
// a whole chunk to which nothing will be appended.
func (o *ordered) findRun(before stream.Pos, least int) (index int, run []slot) {
	left := o.loose()
	for i := len(o.chunks) - 1; left > 0; i-- {
		c := o.chunks[i]
		if c.block != nil {
			continue
		}
		run = c.live()
		left -= len(run)
		if c.high >= before {
			isYoung := func(s slot) bool { return s.entry.Pos() >= before }
			if n := slices.IndexFunc(run, isYoung); n >= 0 {
				run = run[:n]
			}
		}
		if len(run) >= least || (len(run) == c.len() && c != o.tail) {
			return i, run
		}
	}
	return 0, nil
}

// replaceRun puts a block in the place of the first slots of a loose chunk.
func (o *ordered) replaceRun(index int, block *recordBlock) {
	c, n := o.chunks[index], len(block.slots)
	if n == c.len() {
		o.chunks[index] = block.chunk()
	} else {
		clear(c.live()[:n])
		c.start += n
		o.chunks = slices.Insert(o.chunks, index, block.chunk())
	}
	o.tail = o.chunks[len(o.chunks)-1]
	o.inBlocks += n
	o.packedBytes += block.packedBytes()
}
