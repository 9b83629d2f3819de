package device

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// owedBlobs is how many queued blobs are read at a time.
const owedBlobs = 500

// chunkGroup is how many chunks are looked up at a relay before they are uploaded.
const chunkGroup = 64

// pausedPrefix plus a relay's id names the file through which processes share
// its upload back-off.
const pausedPrefix = "blobs-paused-"

// delivery uploads blobs to one relay. Immutable.
type delivery struct {
	d     *Device
	r     *remote
	relay devicestore.Relay
}

// all uploads the locally stored chunks of the blobs that the relay is owed
// (D52). It skips chunks that the relay has, so an interrupted upload resumes.
// progress counts blobs. refusal names the blobs that got a 413 or are damaged
// here. They hold up no others, which may be smaller or have smaller chunks.
func (v delivery) all(ctx context.Context, progress func(Progress)) (refusal, err error) {
	var skipped unsent
	var delivered, noRoom int64
	for after := ""; noRoom < maxStuck; {
		owed, err := v.d.store.BlobsOwed(v.relay.ID, after, owedBlobs)
		if err != nil {
			return nil, local(err)
		}
		for i := 0; i < len(owed) && noRoom < maxStuck; i++ {
			after = owed[i]
			err := v.deliver(ctx, owed[i])
			if f, ok := refused(err, http.StatusRequestEntityTooLarge); ok {
				skipped.add(fmt.Sprintf("file %q", owed[i]), f)
				if f.noRoom() {
					noRoom++
				}
				continue
			}
			if errors.Is(err, errChunkDamaged) {
				skipped.add(fmt.Sprintf("file %q", owed[i]), fmt.Errorf("this device's copy is damaged, so attach it again: %w", err))
				continue
			}
			if err != nil {
				return nil, err
			}
			delivered++
			progress(Progress{Relay: v.relay.Name(), Phase: "blobs", Done: delivered, Total: max(v.relay.Blobs, delivered)})
		}
		if len(owed) < owedBlobs {
			break
		}
	}
	return skipped.err(v.relay.Blobs-delivered, "files"), nil
}

// deliver uploads one blob and removes it from the queue.
func (v delivery) deliver(ctx context.Context, blob string) error {
	d := v.d
	m, err := d.manifest(blob)
	var wrong *manifestError
	switch {
	case errors.Is(err, ErrNoBlob), errors.As(err, &wrong):
		// There is nothing to upload.
	case err != nil:
		return local(err)
	case m.OwnerID != v.r.id.OwnerID:
		// It is sealed for an earlier owner. finishRekey reseals and queues it, on a
		// device that holds it.
	default:
		if err := errors.Join(v.chunks(ctx, m), d.discardIfOutdated(m)); err != nil {
			return err
		}
	}
	// If the relay was re-seeded meanwhile, it may have lost this upload.
	now, err := d.store.Relay(v.relay.ID)
	if err != nil || now.Generation != v.relay.Generation {
		return local(err)
	}
	return local(d.store.BlobDelivered(v.relay.ID, blob))
}

// discardIfOutdated queues the chunks of a manifest that was deleted or replaced
// during its upload: some may have arrived after their deletion.
func (d *Device) discardIfOutdated(m *synccrypt.Manifest) error {
	if now, err := d.manifest(m.BlobID); err == nil && slices.Equal(now.Chunks, m.Chunks) {
		return nil
	}
	return local(d.store.Discard(m))
}

// chunks uploads the local chunks that the relay lacks. It asks for a group of
// them before it uploads any, so that no HEAD waits behind an upload.
func (v delivery) chunks(ctx context.Context, m *synccrypt.Manifest) error {
	for first := 0; first < len(m.Chunks); first += chunkGroup {
		wanted, err := v.wanted(ctx, m.Chunks[first:min(first+chunkGroup, len(m.Chunks))])
		if err != nil {
			return err
		}
		for len(wanted) > 0 {
			// On a slow line, parallel uploads only delay each other (D43).
			n := len(wanted)
			if int64(v.r.uplink.limit()) < chunkWorkers*m.ChunkSize {
				n = 1
			}
			err := inParallel(ctx, n, func(ctx context.Context, i int, buf *[]byte) error {
				return v.put(ctx, m, first+wanted[i], buf)
			})
			if err != nil {
				return err
			}
			wanted = wanted[n:]
		}
	}
	return nil
}

// wanted returns the indexes of the chunks that the relay lacks and this device
// holds. A device that holds the others uploads them.
func (v delivery) wanted(ctx context.Context, chunks []synccrypt.Chunk) ([]int, error) {
	var indexes []int
	skip := make([]bool, len(chunks))
	err := inParallel(ctx, len(chunks), func(ctx context.Context, i int, _ *[]byte) (err error) {
		if skip[i] = !v.d.chunks().holds(chunks[i]); !skip[i] {
			skip[i], err = v.r.headBlob(ctx, chunks[i].Hash)
		}
		return err
	})
	for i := range chunks {
		if !skip[i] {
			indexes = append(indexes, i)
		}
	}
	return indexes, err
}

// put uploads one chunk, unless the local copy is gone. A damaged copy is an
// error, because the relay lacks the chunk and no other device may have it.
func (v delivery) put(ctx context.Context, m *synccrypt.Manifest, index int, buf *[]byte) error {
	hash := m.Chunks[index].Hash
	sealed, err := v.d.chunks().get(*buf, hash)
	if errors.Is(err, errChunkDamaged) {
		return err
	}
	if errors.Is(err, errNoChunk) {
		v.d.o.Log.Warn("cannot upload a chunk", "blob", m.BlobID, "index", index, "err", err)
		return nil
	}
	if err != nil {
		return local(err)
	}
	*buf = sealed[:0]
	return v.r.putBlob(ctx, hash, sealed)
}

// blobLane returns the back-off of a relay's blobs, as pauseBlobs left it.
func (d *Device) blobLane(relay int64) devicestore.Lane {
	var lane devicestore.Lane
	text, err := os.ReadFile(d.pausedPath(relay))
	if err != nil || json.Unmarshal(text, &lane) != nil {
		return devicestore.Lane{}
	}
	lane.Reason = printable(lane.Reason)
	return lane
}

// pauseBlobs records why a relay refuses blobs, or clears the pause if refusal
// is nil. The file need not survive a crash.
func (d *Device) pauseBlobs(relay int64, refusal error) error {
	if refusal == nil {
		return ignoreAbsent(platform.Remove(d.pausedPath(relay)))
	}
	text, err := json.Marshal(d.laneAfter(refusal, d.blobLane(relay)))
	if err != nil {
		return local(err)
	}
	f, err := os.CreateTemp(d.dir, pausedPrefix+"*.tmp")
	if err != nil {
		return local(err)
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Close()); err == nil {
		err = platform.Rename(f.Name(), d.pausedPath(relay))
	}
	if err != nil {
		_ = os.Remove(f.Name())
		return local(fmt.Errorf("saving the back-off for uploads: %w", err))
	}
	return nil
}

// retryBlobs ends the pauses of all relays, as a local write and an explicit
// sync do (D34).
func (d *Device) retryBlobs() {
	entries, _ := os.ReadDir(d.dir) // on an error the pauses expire by themselves
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), pausedPrefix) {
			_ = os.Remove(d.directory().path(e.Name()))
		}
	}
}

func (d *Device) pausedPath(relay int64) string {
	return d.directory().path(pausedPrefix + strconv.FormatInt(relay, 10))
}
