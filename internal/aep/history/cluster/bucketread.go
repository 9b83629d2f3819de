package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// maxRereads bounds how often a Read starts again on an item whose chunks are replaced under it.
const maxRereads = 8

// heads has the latest head of each of some items.
type heads map[history.ItemKey]readHead

// readHead is what a Read keeps of a head. A message with its headers takes several times as
// much memory as a small item, and a start reads all heads (R4480).
type readHead struct {
	revision
	data    []byte   // unpacked; nil if the item is erased or has chunks
	chunked *message // the head itself, if it names chunks
}

func readHeadOf(head message) readHead {
	h := readHead{revision: revisionOf(head)}
	h.write = strings.Clone(h.write) // or it keeps all headers alive
	if head.header.Get(headerChunks) != "" {
		h.chunked = new(head)
	} else if h.live {
		h.data = unpackValue(head.data, head.header.Get(headerSum))
	}
	return h
}

var _ history.UsageSizer = (*Log)(nil)

// UsageSize implements history.UsageSizer for the totals in the bucket, and is zero without one.
// NATS counts compressed data and headers, which together are near the size of the items.
func (l *Log) UsageSize(ctx context.Context, _ string) (_ history.UsageSize, err error) {
	if l.Bucket() == nil {
		return history.UsageSize{}, nil
	}
	defer l.bucket.nameIn(&err)
	info, err := l.bucket.lookUp(ctx)
	if err != nil {
		return history.UsageSize{}, err
	}
	return history.UsageSize{Days: int64(info.State.Msgs), DayBytes: int64(info.State.Bytes)}, nil
}

// Rewind implements history.Bucket.
func (b *bucket) Rewind() { b.lastRead = nil }

// Read implements history.Bucket (R2623). It may also return an item whose Write has
// reported an error, if NATS stored it all the same.
func (b *bucket) Read(ctx context.Context) (items []history.Item, whole bool, err error) {
	info, err := b.lookUp(ctx)
	if err == nil {
		items, whole, err = b.read(ctx, info)
	}
	if err != nil {
		return nil, false, fmt.Errorf("read the key-value bucket %q: %w", b.name, err)
	}
	b.lastRead = info
	b.hasWritten = false
	b.maxValue = info.Config.MaxMsgSize
	b.room = roomForTotals(info)
	b.sweepIfDue(ctx, info.TimeStamp, whole)
	return items, whole, nil
}

func (b *bucket) read(ctx context.Context, info *jetstream.StreamInfo) (items []history.Item, whole bool, err error) {
	whole = !b.mayContinue(info)
	if !whole && b.isUnchanged(info.State) {
		return nil, false, nil
	}
	b.sweepDue = true
	var found heads
	if !whole {
		found, whole, err = b.readChanges(ctx, info.State.LastSeq)
	}
	if whole {
		found, err = b.readHeads(ctx, 1, info.State.LastSeq)
	}
	if err != nil {
		return nil, false, err
	}

	position := info.State.LastSeq
	revisions := make(map[history.ItemKey]revision, len(found))
	items = slices.Grow(items, len(found))
	for key, head := range found {
		position = max(position, head.number)
		if !whole && head.number <= b.known[key].number {
			continue
		}
		if head.chunked != nil {
			head.data, head.revision, err = b.readValue(ctx, key, *head.chunked)
			if err != nil {
				return nil, false, err
			}
		}
		revisions[key] = head.revision
		if head.data != nil || !whole {
			items = append(items, history.Item{ItemKey: key, Data: head.data})
		}
	}

	// Nothing is remembered before this, so that the Read after a failed one misses nothing.
	b.position = position
	if whole {
		b.known = revisions
		return items, whole, nil
	}
	maps.DeleteFunc(b.known, func(_ history.ItemKey, r revision) bool { return !r.live && time.Since(r.noted) > 2*erasureAge })
	maps.Copy(b.known, revisions)
	return items, whole, nil
}

// mayContinue reports whether a Read may fetch only the changes. It must read everything if the
// bucket was recreated or restored, or after 12 hours without a read, because the markers of
// erased items expire after erasureAge.
func (b *bucket) mayContinue(info *jetstream.StreamInfo) bool {
	if b.lastRead == nil || identify(info) != identify(b.lastRead) {
		return false
	}
	hasAllErasures := info.TimeStamp.Sub(b.lastRead.TimeStamp) < erasureAge/2
	return hasAllErasures && info.State.LastSeq >= b.position
}

// isUnchanged reports whether the bucket's stream is the same as at the last Read, so that
// there is nothing to read. If this node has written since, a stream that looks the same must
// have been restored from a backup, and does not count as unchanged.
func (b *bucket) isUnchanged(now jetstream.StreamState) bool {
	before := b.lastRead.State
	return !b.hasWritten && now.LastSeq == before.LastSeq && now.Msgs == before.Msgs && now.LastTime.Equal(before.LastTime)
}

// readChanges returns the heads that follow the last Read, and some before them.
//
// A stream that was restored from a backup keeps its identity, and other nodes may since have
// written past this node's position. To detect that, the read starts at the newest head that
// this node knows and that nobody has replaced. If that head is still there, so is everything
// older.
func (b *bucket) readChanges(ctx context.Context, last uint64) (found heads, restored bool, err error) {
	for from := b.position + 1; ; {
		found, err = b.readHeads(ctx, from, last)
		if err != nil {
			return nil, false, err
		}
		witness := uint64(1)
		for key, r := range b.known {
			if r.live && r.number <= b.position && found[key].number <= r.number {
				witness = max(witness, r.number)
			}
		}
		if witness >= from {
			return found, b.contradicts(found, from), nil
		}
		from = witness
	}
}

// contradicts reports whether the heads that were read, from a message number on, are
// inconsistent with those that this node remembers. That means that the bucket was restored
// from a backup.
func (b *bucket) contradicts(found heads, from uint64) bool {
	for key, head := range found {
		if head.number <= b.position && !b.known[key].is(head.revision) {
			return true
		}
	}
	for key, r := range b.known {
		if r.live && r.number >= from && found[key].number <= r.number && !r.is(found[key].revision) {
			return true
		}
	}
	return false
}

// readHeads returns the heads from a number on. last is the leader's last number.
func (b *bucket) readHeads(ctx context.Context, from, last uint64) (heads, error) {
	found := heads{}
	prefix := b.subject("")
	err := b.getter(prefixHead+"*").scan(ctx, from, func(m message) bool {
		if key, ok := parseHeadKey(strings.TrimPrefix(m.subject, prefix)); ok {
			found[key] = readHeadOf(m)
		}
		// A head that is replaced meanwhile moves to the end, so last is not the end yet.
		return m.number < last || m.header.Get(headerPending) != "0"
	})
	return found, err
}

// askHead asks the leader for an item's head. It returns the zero message if there is none.
func (b *bucket) askHead(ctx context.Context, key history.ItemKey) (message, error) {
	return b.getter(headKey(key)).askLeader(ctx, 1)
}

// readValue returns the data for a head, or for a later one that has replaced it meanwhile.
func (b *bucket) readValue(ctx context.Context, key history.ItemKey, head message) ([]byte, revision, error) {
	for range maxRereads {
		r := revisionOf(head)
		if !r.live {
			return nil, r, nil
		}
		if head.header.Get(headerChunks) == "" {
			return unpackValue(head.data, head.header.Get(headerSum)), r, nil
		}
		packed, err := b.readChunks(ctx, head)
		if err != nil {
			return nil, r, err
		}
		data := unpackValue(packed, head.header.Get(headerSum))
		if len(data) > 0 {
			return data, r, nil
		}
		head, err = b.askHead(ctx, key)
		if err != nil || r.is(revisionOf(head)) {
			return data, r, err
		}
	}
	return nil, revision{}, errors.New("an item is replaced faster than it can be read")
}

// readChunks joins what is left of a head's chunks. They were stored in their order.
func (b *bucket) readChunks(ctx context.Context, head message) (packed []byte, err error) {
	write := head.header.Get(headerWrite)
	if !isWriteID(write) {
		return nil, nil
	}
	missing := headerNumber(head.header, headerChunks)
	err = b.getter(prefixChunk+write+".*").scan(ctx, headerNumber(head.header, headerFirst), func(m message) bool {
		packed = append(packed, m.data...)
		missing--
		return missing > 0 && len(m.data) > 0 && len(packed) <= maxBlockBytes
	})
	return packed, err
}
