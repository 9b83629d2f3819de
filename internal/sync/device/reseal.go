package device

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// resealRound is the number of blobs per round. resealRounds bounds the rounds,
// in case a damaged copy cannot be removed.
const (
	resealRound  = 1000
	resealRounds = 100
)

// finishRekey continues a pending re-key at a relay, after a pull under the new
// owner (D39). It reseals the locally held blobs, which queues their rows and
// chunks for the relay. Once the relay's queue is empty, it closes the old owner
// there.
func (d *Device) finishRekey(ctx context.Context, relay devicestore.Relay) error {
	old, _, err := d.directory().read(oldFile)
	if err != nil || old == nil {
		return local(err)
	}
	if err := d.resealBlobs(ctx, old); err != nil {
		return err
	}
	now, err := d.store.Relay(relay.ID)
	if err != nil {
		return local(err)
	}
	// Closing the old owner may free the room that the blobs need.
	blobs := now.Blobs > 0 && d.blobBackoff(now.ID).Reason == ""
	held, err := d.oldBlobs(old)
	if err != nil || now.Unsent > 0 || blobs || len(held) > 0 {
		return local(err)
	}
	if err := d.closeOld(ctx, now.ID, now.URL, old); err != nil {
		return err
	}
	return local(d.forgetOld(old, false))
}

// resealBlobs encrypts the old owner's locally held blobs for the new owner. A
// blob is done when its row is written; after a crash it starts over and its
// partial chunks are swept. It returns at once if another process is resealing.
func (d *Device) resealBlobs(ctx context.Context, old *synccrypt.Identity) error {
	done, err := lockPath(d.directory().path(oldFile), platform.Exclusive, 0)
	if errors.Is(err, ErrBusy) || (ignoreAbsent(err) == nil && err != nil) {
		return nil
	}
	if err != nil {
		return local(err)
	}
	defer done()
	for range resealRounds {
		held, err := d.oldBlobs(old)
		if err != nil || len(held) == 0 {
			return local(err)
		}
		for _, key := range held {
			if err := d.resealBlob(ctx, old, key); err != nil {
				return local(err)
			}
		}
	}
	return nil
}

// oldBlobs returns up to resealRound blobs of the old owner whose chunks are
// all stored locally.
func (d *Device) oldBlobs(old *synccrypt.Identity) (held []devicestore.Key, err error) {
	err = d.eachManifest(func(row devicestore.Row, m *synccrypt.Manifest) error {
		if m.OwnerID != old.OwnerID || !d.chunks().holdsAll(m) {
			return nil
		}
		if held = append(held, row.Key); len(held) == resealRound {
			return errEnough
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return held, err
}

// errEnough ends a walk early.
var errEnough = errors.New("enough")

// resealBlob reseals one blob under the same id, so references to it stay
// valid. It deletes a chunk that cannot be decrypted, and the blob then counts
// as not held.
func (d *Device) resealBlob(ctx context.Context, old *synccrypt.Identity, key devicestore.Key) error {
	using, err := d.chunks().use()
	if err != nil {
		return err
	}
	defer using()
	id, err := d.identity()
	if err != nil {
		return err
	}
	row, err := d.store.Get(key)
	if err != nil || row.Deleted {
		return err
	}
	was, err := synccrypt.DecodeManifest(row.Data)
	if err != nil || was.OwnerID != old.OwnerID {
		return nil //nolint:nilerr // it was replaced meanwhile
	}
	m := was
	m.OwnerID = id.OwnerID
	m.Chunks = nil
	m.ByteSize = 0
	whole := sha256.New()
	var held, plain, sealed []byte
	for i, chunk := range was.Chunks {
		if err := ctx.Err(); err != nil {
			return err
		}
		if held, err = d.chunks().get(held, chunk.Hash); err == nil {
			plain, err = old.OpenChunk(plain[:0], held, was.BlobID, i)
		}
		if err != nil {
			return d.dropUnreadable(&was, was.Chunks[i:i+1], err)
		}
		whole.Write(plain)
		if sealed, err = d.addChunk(id, &m, sealed[:0], plain); err != nil {
			return err
		}
	}
	if synccrypt.HashText([sha256.Size]byte(whole.Sum(nil))) != was.SHA256 && len(was.Chunks) > 0 {
		return d.dropUnreadable(&was, was.Chunks, ErrBlobHash)
	}
	if err := d.chunks().flush(); err != nil {
		return err
	}
	// A pull of another goroutine may have deleted or replaced it.
	if now, err := d.store.Get(key); err != nil || now.HLC != row.HLC {
		return err
	}
	return d.keepManifest(&m)
}

// dropUnreadable deletes chunks that failed verification, but not after a file
// system error.
func (d *Device) dropUnreadable(m *synccrypt.Manifest, chunks []synccrypt.Chunk, cause error) error {
	useless := errors.Is(cause, errChunkDamaged) || errors.Is(cause, synccrypt.ErrTag) ||
		errors.Is(cause, synccrypt.ErrChunk) || errors.Is(cause, ErrBlobHash)
	switch {
	case errors.Is(cause, errNoChunk):
		return nil // deleted meanwhile
	case !useless:
		return fmt.Errorf("re-encrypting attachment %q: %w", shorten(m.BlobID), cause)
	}
	d.o.Log.Warn("cannot re-encrypt an attachment: the local copy is damaged", "blob", m.BlobID, "err", cause)
	d.chunks().drop(chunks)
	return nil
}
