package cluster

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	// defaultOrphanAge is the age at which chunks without a head are removed, and the time
	// between two sweeps.
	defaultOrphanAge = 2 * longestWrite
	// removalAge is the lifetime of the marker that replaces a chunk: the least that NATS allows.
	removalAge = time.Second
)

// removeChunks removes the chunks that a head or a list names, if it names any. What it
// cannot remove now is left to a sweep.
func (b *bucket) removeChunks(ctx context.Context, header nats.Header) {
	write := header.Get(headerWrite)
	if header.Get(headerChunks) == "" || !isWriteID(write) {
		return
	}
	var err error
	count := min(headerNumber(header, headerChunks), maxBlockBytes)
	for i := uint64(0); i < count && err == nil; i++ {
		_, err = b.log.publish(ctx, b.newMarker(chunkKey(write, i), removalAge))
	}
	if err == nil {
		_, err = b.log.publish(ctx, b.newMarker(prefixList+write, removalAge))
	}
	b.sweepDue = b.sweepDue || err != nil
}

// sweepIfDue removes the chunks that a node has left behind because it died or lost its
// connection in a Write (R2622). It follows a Read. now is the server's time.
func (b *bucket) sweepIfDue(ctx context.Context, now time.Time, whole bool) {
	if !whole && (!b.sweepDue || now.Sub(b.sweptAt) < b.orphanAge) {
		return
	}
	b.sweptAt = now
	var orphans []message
	err := b.getter(prefixList+"*").scan(ctx, 1, func(list message) bool {
		key, ok := parseHeadKey(string(list.data))
		if ok && b.known[key].write != list.header.Get(headerWrite) {
			orphans = append(orphans, list)
		}
		return true
	})
	b.sweepDue = err != nil
	for _, list := range orphans {
		if now.Sub(list.stored) < b.orphanAge || !b.isOrphan(ctx, list) {
			b.sweepDue = true
			continue
		}
		b.removeChunks(ctx, list.header)
	}
}

// isOrphan reports whether the leader confirms that no head names a list's chunks.
func (b *bucket) isOrphan(ctx context.Context, list message) bool {
	key, _ := parseHeadKey(string(list.data)) // the sweep has checked it
	head, err := b.askHead(ctx, key)
	return err == nil && head.header.Get(headerWrite) != list.header.Get(headerWrite)
}
