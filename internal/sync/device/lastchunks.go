package device

import (
	"context"
	"encoding/json"
	"os"
	"slices"
	"strconv"
	"sync"

	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// lastChunksPrefix plus a relay's id names the file of its lastChunks.
const lastChunksPrefix = "last-chunks-"

// lastChunks are the chunks that a relay has most recently taken from this device.
// They reveal a restore that has lost chunks (R4466).
//
// A cursor reveals a restore only if it has passed an event that was lost. Chunks
// have no number, and may be stored long before or after their manifest. But a restore
// loses everything since some moment, so if the last chunk is there, all are. Any of
// the last maxTransfers may have been stored last, because so many are in transit at
// once.
type lastChunks struct {
	Generation int64
	Hashes     []string // oldest first
	// Head is the relay's highest number after it had stored them; nil if unknown.
	Head *int64
}

func (d *Device) lastChunksPath(relay int64) string {
	return d.directory().path(lastChunksPrefix + strconv.FormatInt(relay, 10))
}

// loadLastChunks returns the relay's lastChunks, which may have no hashes.
func (d *Device) loadLastChunks(rel devicestore.Relay) lastChunks {
	var last lastChunks
	text, err := os.ReadFile(d.lastChunksPath(rel.ID))
	if err != nil || json.Unmarshal(text, &last) != nil || last.Generation != rel.Generation {
		return lastChunks{Generation: rel.Generation}
	}
	last.Hashes = slices.DeleteFunc(last.Hashes, func(hash string) bool { return !syncwire.ValidHash(hash) })
	return last
}

// precede reports whether a cursor has passed an event that came after the chunks.
// That event may also have come after a restore. But if the chunks are still there,
// the cursor reveals any later loss of them.
func (c lastChunks) precede(cursor string) bool {
	at, err := strconv.ParseInt(cursor, 10, 64)
	return err == nil && c.Head != nil && at > *c.Head
}

// verifyUploads queues all files for the relay again if it has lost one of its
// lastChunks. It forgets them once they have served their purpose.
func (l *link) verifyUploads(ctx context.Context) error {
	rel, r, err := l.open()
	if err != nil {
		return err
	}
	last := l.d.loadLastChunks(rel)
	if len(last.Hashes) == 0 {
		return nil
	}
	lost, err := l.d.hasLost(ctx, r, last.Hashes)
	if lost {
		// Another device may have deleted the file. If this pull fails, the loss
		// stands, so that uploads go on. The regular pull reports the failure.
		_, _ = l.drain(ctx)
		lost, err = l.d.hasLost(ctx, r, last.Hashes)
	}
	switch {
	case err != nil:
		return err
	case lost:
		l.d.o.Log.Warn("the relay has lost chunks; checking all files again", "relay", l.url)
		if err := l.d.store.QueueAllBlobs(l.relay); err != nil {
			return local(err)
		}
	case !last.precede(rel.Cursor):
		return nil
	}
	if !slices.Equal(l.d.loadLastChunks(rel).Hashes, last.Hashes) {
		return nil // an upload has gone on meanwhile
	}
	return local(ignoreAbsent(platform.Remove(l.d.lastChunksPath(l.relay))))
}

// hasLost reports whether the relay lacks one of the chunks, unless its file was
// deleted.
func (d *Device) hasLost(ctx context.Context, r *remote, hashes []string) (bool, error) {
	there := make([]bool, len(hashes))
	err := inParallel(ctx, len(hashes), func(ctx context.Context, i int) (err error) {
		there[i], err = r.headBlob(ctx, hashes[i])
		return err
	})
	if err != nil || !slices.Contains(there, false) {
		return false, err
	}
	uses, err := d.store.ChunkUses(hashes)
	for i, hash := range hashes {
		if !there[i] && uses[hash] == devicestore.UsedByRow {
			return true, nil
		}
	}
	return false, local(err)
}

// uploadRecord keeps the lastChunks of one delivery. Any goroutine may use it.
type uploadRecord struct {
	// Immutable after construction.
	d     *Device
	relay int64

	mu sync.Mutex
	// Guarded by mu.
	last    lastChunks
	unsaved bool
}

// add notes a chunk that the relay has taken.
func (u *uploadRecord) add(hash string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	hashes := append(u.last.Hashes, hash)
	u.last.Hashes = hashes[max(len(hashes)-maxTransfers, 0):]
	u.last.Head = nil
	u.unsaved = true
}

// save must be called before a file leaves the queue.
func (u *uploadRecord) save() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.unsaved {
		return nil
	}
	u.unsaved = false
	return u.d.saveJSON(u.d.lastChunksPath(u.relay), u.last)
}

// finish records the relay's head, once all uploads have ended. Without it, the
// chunks are only verified for longer.
func (u *uploadRecord) finish(ctx context.Context, r *remote) error {
	if len(u.last.Hashes) == 0 || u.last.Head != nil {
		return nil
	}
	a, err := r.status(ctx)
	if err != nil {
		return ctx.Err()
	}
	u.last.Head = &a.HeadSeq
	u.unsaved = true
	return u.save()
}
