package device

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// Errors of closing an owner.
var (
	ErrCloseUnready = errors.New("nothing was closed, because data could be lost")
	ErrLacksFiles   = errors.New("the device lacks files, and closing deletes them at the relays")
	ErrNeverSynced  = errors.New("the device has never synced, so it may lack rows")
)

// CloseOptions say how the device prepares for closing an owner, which deletes
// the owner's data at the relays.
type CloseOptions struct {
	// Force continues even if a relay or a blob is unavailable, or an earlier
	// re-key cannot be finished. Data that only a relay has is lost, and the owner
	// may stay open at an unreachable one.
	Force bool
	// NoPull keeps the rows as they are: no event of the owner is pulled (D59).
	// Missing chunks are still downloaded, because their hashes are known.
	NoPull bool
	// Lacking, if not nil, is called before anything is closed, with the blobs that
	// the device could not download. Their Chunks are nil.
	Lacking func([]synccrypt.Manifest)
	// Progress is as in SyncOptions.
	Progress func(Progress)
}

// Closing is the result of CloseOwner at one relay.
type Closing struct {
	Relay string
	State devicestore.PhraseState
}

// OldOwnerID returns the old owner of an unfinished re-key, or "".
func (d *Device) OldOwnerID() (string, error) {
	old, _, err := d.directory().read(oldFile)
	if old == nil {
		return "", err
	}
	return old.OwnerID, nil
}

// CloseOwner closes an owner at every relay now (D58): the current one, or the
// old one of an unfinished re-key. It first downloads what the device lacks, or
// fails with ErrCloseUnready. One relay's failure does not stop the others. Any
// goroutine.
func (d *Device) CloseOwner(ctx context.Context, owner string, o CloseOptions) ([]Closing, error) {
	id, err := d.identity()
	if err != nil {
		return nil, err
	}
	old := id.OwnerID != owner
	if old {
		if id, _, err = d.directory().read(oldFile); err != nil {
			return nil, err
		}
		if id == nil || id.OwnerID != owner {
			return nil, devicestore.ErrOwnerChanged
		}
	}
	if relays, err := d.store.Relays(); err != nil {
		return nil, err
	} else if len(relays) == 0 {
		return nil, ErrNoRelays
	}
	if err := d.prepareClose(ctx, id, o, true); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCloseUnready, err)
	}
	return d.closeEverywhere(ctx, id, old)
}

// prepareClose downloads what closing an owner would lose, and returns an error
// if some of it is unavailable and o.Force is not set. atOnce means that the
// owner is closed before its blobs are resealed, so their chunks are verified now.
func (d *Device) prepareClose(ctx context.Context, id *synccrypt.Identity, o CloseOptions, atOnce bool) error {
	if atOnce {
		if err := d.dropDamagedChunks(ctx); err != nil {
			return err
		}
	}
	open, current := true, id.OwnerID == d.OwnerID()
	var unready, filesErr error
	if current { // an old owner's rows were taken at the re-key
		if o.NoPull {
			open, unready = d.checkRows()
		} else {
			open, unready = d.pullRows(ctx, o.Progress)
		}
		if err := d.store.AdoptManifests(d.reopen); err != nil {
			return err
		}
	}
	if open {
		filesErr = d.fetchMissing(ctx, o.Progress)
	}
	lacking, err := d.lacking(id.OwnerID)
	if err = errors.Join(err, ctx.Err()); err != nil {
		return err
	}
	if o.Lacking != nil {
		o.Lacking(lacking)
	}
	if open && len(lacking) > 0 {
		unready = errors.Join(unready, ErrLacksFiles, filesErr)
	} else if current {
		unready = errors.Join(unready, filesErr)
	}
	if unready != nil && o.Force {
		d.o.Log.Warn("continuing although some data could not be downloaded", "err", unready)
		return nil
	}
	return unready
}

// pullRows syncs, and ignores relays that have closed the owner. open reports
// whether there is any other.
func (d *Device) pullRows(ctx context.Context, progress func(Progress)) (open bool, err error) {
	report, err := d.Sync(ctx, SyncOptions{Progress: progress, rowsOnly: true})
	if err != nil && !errors.Is(err, ErrNoRelays) && len(report.Relays) == 0 {
		return false, err
	}
	var failed []error
	for _, r := range report.Relays {
		if errors.Is(r.Err, ErrOwnerClosed) {
			continue
		}
		open = true
		if r.Err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", r.Relay, r.Err))
		}
	}
	return open, errors.Join(failed...)
}

// checkRows is pullRows without the network. It fails if the device is known to
// lack rows.
func (d *Device) checkRows() (open bool, err error) {
	s, err := d.Status()
	if err != nil {
		return false, err
	}
	synced := false
	for _, r := range s.Relays {
		open = open || r.State != StateClosed
		synced = synced || !r.SyncedAt.IsZero() || r.OldPhrases.Last != "" // a re-key resets SyncedAt
	}
	switch {
	case open && !synced:
		return open, ErrNeverSynced
	case open && s.Missing > 0:
		return open, ErrMissing
	}
	return open, nil
}

// dropDamagedChunks deletes the local chunks that do not match their hashes, so
// that they are downloaded again.
func (d *Device) dropDamagedChunks(ctx context.Context) error {
	var buf []byte
	return d.eachManifest(func(_ devicestore.Row, m *synccrypt.Manifest) error {
		for i, chunk := range m.Chunks {
			switch sealed, err := d.chunks().get(buf, chunk.Hash); {
			case err == nil:
				buf = sealed
			case errors.Is(err, errChunkDamaged):
				d.chunks().drop(m.Chunks[i : i+1])
			case !errors.Is(err, errNoChunk):
				return err
			}
		}
		return ctx.Err()
	})
}

// lacking returns the blobs of an owner that are not complete on this device.
func (d *Device) lacking(owner string) (blobs []synccrypt.Manifest, err error) {
	err = d.eachManifest(func(_ devicestore.Row, m *synccrypt.Manifest) error {
		if m.OwnerID == owner && !d.chunks().holdsAll(m) {
			m.Chunks = nil
			blobs = append(blobs, *m)
		}
		return nil
	})
	return blobs, err
}

// closeEverywhere closes the old or the current owner at every relay, and
// records the answers. The rest of a re-key is left to the syncs.
func (d *Device) closeEverywhere(ctx context.Context, id *synccrypt.Identity, old bool) ([]Closing, error) {
	relays, err := d.store.Relays()
	if err != nil {
		return nil, err
	}
	results, failed := make([]Closing, len(relays)), make([]error, len(relays))
	for i, relay := range relays {
		results[i] = Closing{relay.Name(), devicestore.PhraseWorks}
	}
	err = inParallel(ctx, len(relays), func(ctx context.Context, i int) error {
		state, err := d.closeAt(ctx, relays[i].URL, id)
		switch {
		case err != nil:
		case old:
			err = d.store.SetOldPhrase(relays[i].ID, id.OwnerID, state)
		case state == devicestore.PhraseClosed:
			err = d.store.SetClosed(relays[i].ID, id.OwnerID, true)
		}
		results[i].State = state
		if err != nil {
			failed[i] = fmt.Errorf("%s: %w", relays[i].Name(), err)
		}
		return nil
	})
	return results, errors.Join(append(failed, err)...)
}

// closeAt closes an owner at one relay. With an error the state is PhraseWorks.
func (d *Device) closeAt(ctx context.Context, url string, id *synccrypt.Identity) (devicestore.PhraseState, error) {
	r, err := d.remote(url, id)
	if err == nil {
		err = r.closeOwner(ctx)
	}
	if err == nil || errors.Is(err, ErrOwnerClosed) { // a relay may not follow S43
		return devicestore.PhraseClosed, nil
	}
	// The owner is unknown, or belongs to someone else. Without a code, the answer
	// may be a proxy's.
	f, ok := errors.AsType[*Refusal](err)
	if ok && (f.Code == "unknown_owner" || (f.Code != "" && f.Status == http.StatusUnauthorized)) {
		return devicestore.PhraseUnknown, nil
	}
	return devicestore.PhraseWorks, err
}
