package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

const (
	maxChunkBytes = 128 << 10
	// erasureAge is how long the marker of an erased item tells other nodes of it.
	erasureAge = 24 * time.Hour
	// longestWrite bounds a Write, so that older chunks without a head will never get one.
	longestWrite = 5 * time.Minute
	// maxCommitTries bounds the wait for another node's write of the same head.
	maxCommitTries = 20
)

// Write implements history.Bucket. It changes nothing if another node has changed the item
// since this one read or wrote it, so no node overwrites totals that it has not seen
// (R2622).
func (b *bucket) Write(ctx context.Context, it history.Item) error {
	ctx, cancel := context.WithTimeout(ctx, longestWrite)
	defer cancel()
	err := b.write(ctx, it)
	if it.Kind == history.ItemErasure && lacksRoom(err) {
		err = b.writeInPlaceOfMarkers(ctx, it, err)
	}
	if isStorageFull(err) {
		err = fmt.Errorf("%w: %w", history.ErrStorageFull, err)
	}
	if lacksRoom(err) {
		err = fmt.Errorf("%w: %w", history.ErrBucketFull, err)
	}
	if err != nil {
		return fmt.Errorf("write to the key-value bucket %q: %w", b.name, err)
	}
	return nil
}

func (b *bucket) write(ctx context.Context, it history.Item) error {
	if len(it.Fleet)+len(it.Name) > maxKeyBytes || len(it.Data) > maxBlockBytes {
		return fmt.Errorf("an item may have a key of %d bytes and data of %d (fixed limits)", maxKeyBytes, maxBlockBytes)
	}
	old, err := b.checkHead(ctx, it.ItemKey)
	if err != nil {
		return err
	}
	if r := revisionOf(old); it.Data == nil && !r.live {
		b.known[it.ItemKey] = r
		return nil
	}
	b.writes++
	b.hasWritten = true
	id := b.writer + strconv.FormatUint(b.writes, 10)
	head, err := b.prepare(ctx, it, id, old)
	if err != nil {
		return err
	}
	number, err := b.commit(ctx, head, old.number)
	if it.Data == nil && lacksRoom(err) {
		return b.drop(ctx, it.ItemKey, old)
	}
	if errors.Is(err, history.ErrBehind) { // after any other error, the head may be stored
		b.removeChunks(ctx, head.Header)
	}
	if err != nil {
		return err
	}
	b.known[it.ItemKey] = revision{number: number, write: id, live: it.Data != nil, noted: time.Now()}
	b.removeChunks(ctx, old.header)
	return nil
}

// checkHead reads an item's head, the message that holds or names its data. It returns
// history.ErrBehind if another node has changed the item since this one saw it. A
// compare-and-set on the message number alone would not do: a restored bucket uses numbers
// again, and the acknowledgement of this node's own write can get lost.
func (b *bucket) checkHead(ctx context.Context, key history.ItemKey) (message, error) {
	head, err := b.askHead(ctx, key)
	if errorCode(err) == jetstream.JSErrCodeStreamNotFound {
		b.Rewind()
		_, err = b.lookUp(ctx)
	}
	if err != nil {
		return head, err
	}
	stored, known := revisionOf(head), b.known[key]
	markerExpired := stored.number == 0 && !known.live
	ownWrite := stored.number > known.number && strings.HasPrefix(stored.write, b.writer)
	if stored.is(known) || markerExpired || ownWrite {
		return head, nil
	}
	if stored.number <= max(b.position, known.number) { // no Read of changes would return it
		b.Rewind()
	}
	return head, history.ErrBehind
}

// prepare returns the head that is to replace old, and stores the chunks that it names.
func (b *bucket) prepare(ctx context.Context, it history.Item, id string, old message) (*nats.Msg, error) {
	key := headKey(it.ItemKey)
	if it.Data == nil {
		head := b.newMarker(key, erasureAge)
		head.Header.Set(headerWrite, id)
		return head, nil
	}
	packed, sum := packValue(it.Data)
	head := b.newValue(key, nil)
	head.Header.Set(headerWrite, id)
	head.Header.Set(headerSum, sum)
	size := b.chunkBytes(key)
	if size <= 0 {
		return nil, errors.New("max_payload or the stream's max_msg_size is too small")
	}
	if err := b.takeRoom(ctx, it.Kind, growth(key, len(packed), size, old)); err != nil {
		return nil, err
	}
	if len(packed) <= size {
		head.Data = packed
		return head, nil
	}

	// The list comes first and goes last, so a sweep finds every chunk.
	chunks := slices.Collect(slices.Chunk(packed, size))
	list := b.newValue(prefixList+id, []byte(key))
	list.Header.Set(headerWrite, id)
	list.Header.Set(headerChunks, strconv.Itoa(len(chunks)))
	ack, err := b.log.publish(ctx, list)
	head.Header.Set(headerChunks, strconv.Itoa(len(chunks)))
	head.Header.Set(headerFirst, strconv.FormatUint(ack.Sequence+1, 10))
	for i := 0; i < len(chunks) && err == nil; i++ {
		_, err = b.log.publish(ctx, b.newValue(chunkKey(id, uint64(i)), chunks[i]))
	}
	if err != nil {
		b.removeChunks(ctx, list.Header)
		return nil, err
	}
	return head, nil
}

// chunkBytes returns the limit on the data of a message. The leader's answer to a get has
// the data in base64, and must fit max_payload too if it passes a leaf node.
func (b *bucket) chunkBytes(key string) int {
	payload := b.log.conn.client().MaxPayload()
	if b.maxValue > 0 {
		payload = min(payload, int64(b.maxValue))
	}
	return min(maxChunkBytes, (int(payload)-headerRoom-len(key))/4*3)
}

// commit stores a head in place of the one with a number, or of none with 0.
func (b *bucket) commit(ctx context.Context, head *nats.Msg, replaces uint64) (uint64, error) {
	head.Header.Set(jetstream.ExpectedLastSubjSeqHeader, strconv.FormatUint(replaces, 10))
	ack, err := b.log.publish(ctx, head)
	for tries := 1; errorCode(err) == codeSubjectBusy && tries < maxCommitTries && sleep(ctx, retryPause); tries++ {
		ack, err = b.log.publish(ctx, head)
	}
	if errorCode(err) == jetstream.JSErrCodeStreamWrongLastSequence {
		return 0, history.ErrBehind
	}
	return ack.Sequence, err
}

func (b *bucket) newValue(key string, data []byte) *nats.Msg {
	return &nats.Msg{Subject: b.route(b.subject(key)), Data: data, Header: nats.Header{}}
}

// newMarker returns a message that takes the place of a key's value, and then expires.
// Unlike a purge, it needs no permission of its own.
func (b *bucket) newMarker(key string, lifetime time.Duration) *nats.Msg {
	m := b.newValue(key, nil)
	m.Header.Set("KV-Operation", "DEL")
	m.Header.Set(jetstream.MsgTTLHeader, lifetime.String())
	return m
}
