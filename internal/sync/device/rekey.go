package device

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// rekeyRounds bounds the syncs under the new owner. The first sends the rows;
// the second sends the resealed blobs and closes the old owner.
const rekeyRounds = 3

// Errors of a re-key.
var (
	ErrSameOwner     = errors.New("the new phrase or key is the same as the current one")
	ErrRekeyUnready  = errors.New("the device was not re-keyed, because data could be lost")
	ErrRekeyPending  = errors.New("the device is re-keyed; the next sync finishes the remaining steps")
	ErrRekeyUnclosed = errors.New("an earlier re-key is not finished: its old owner is still to be closed")

	errNotSynced = errors.New("finishing it would pull")
)

// RekeyOptions configure Rekey.
type RekeyOptions struct {
	CloseOptions
	// CloseFirst closes the old owner before anything is sent under the new one
	// (D58). Until then, this device may have the only copy.
	CloseFirst bool
	// Given means that the user gave the credential, and may have mistyped it. Rekey
	// then warns if the relays have no event of its owner (D38).
	Given bool
}

// Rekey moves the device to a new owner, or to the one that another device has
// already moved to (D39). It first fetches everything from the relays that have not
// closed the old owner. One transaction then changes the owner and queues
// everything for every relay. Finally it reseals the blobs, and closes the old
// owner at each relay that has everything. Later calls of Sync finish what it
// cannot.
//
// Before the owner changes, the errors are those of the credential,
// ErrSameOwner, ErrRekeyUnclosed, ErrBusy and ErrRekeyUnready. Afterwards the
// error wraps ErrRekeyPending. Any goroutine.
func (d *Device) Rekey(ctx context.Context, credential string, o RekeyOptions) error {
	next, text, err := synccrypt.ParseCredential(credential)
	if err != nil {
		return err
	}
	id, err := d.identity()
	if err != nil {
		return err
	}
	if next.OwnerID == id.OwnerID {
		return ErrSameOwner
	}
	if err := d.finishEarlier(ctx, o); err != nil {
		return err
	}
	if err := d.prepareClose(ctx, id, o.CloseOptions, o.CloseFirst); err != nil {
		return fmt.Errorf("%w: %w", ErrRekeyUnready, err)
	}
	if err := d.changeOwner(id, next, text); err != nil {
		return err
	}
	d.retryBlobs()
	d.wrote()
	var closeErr error
	if o.CloseFirst {
		_, closeErr = d.closeEverywhere(ctx, id, true)
	}
	if err := d.pushUnderNewOwner(ctx, o.Progress, o.Given); err != nil || (closeErr != nil && d.directory().has(oldFile)) {
		err = errors.Join(closeErr, err)
		return fmt.Errorf("%w: %w", ErrRekeyPending, err)
	}
	return nil
}

// changeOwner switches the credential and the database; settle recovers from a
// crash at any point. It waits for a running Attach, whose chunks are sealed
// for the old owner.
func (d *Device) changeOwner(from, to *synccrypt.Identity, credential string) error {
	attached, err := lockPath(string(d.chunks()), platform.Exclusive, lockTimeout)
	if err != nil {
		return err
	}
	defer attached()
	p := d.directory()
	unlock, err := p.lock()
	if err != nil {
		return err
	}
	defer unlock()
	owner, err := d.store.Owner()
	switch {
	case err != nil:
		return err
	case owner != from.OwnerID:
		return fmt.Errorf("%w: another process has re-keyed the device meanwhile", ErrBusy)
	case p.has(oldFile):
		return ErrRekeyUnclosed
	}
	if err := p.write(nextFile, credential); err != nil {
		return err
	}
	failed := d.store.Rekey(from.OwnerID, to.OwnerID)
	if owner, err = d.store.Owner(); err != nil { // the database decides, whatever Rekey returned
		return errors.Join(failed, err)
	}
	id, err := p.settle(owner)
	if err != nil {
		return errors.Join(failed, err)
	}
	d.id.Store(id)
	if owner == to.OwnerID {
		return nil
	}
	return failed
}

// pushUnderNewOwner sends everything and closes the old owner, as far as the
// relays allow.
func (d *Device) pushUnderNewOwner(ctx context.Context, progress func(Progress), given bool) error {
	for round := range rekeyRounds {
		report, err := d.Sync(ctx, SyncOptions{Progress: progress})
		if given && round == 0 && report.newOwner {
			d.o.Log.Warn("found no event of this owner at the relays: if another device already uses the new phrase or key, " +
				"check the phrase, and re-key again with the right one")
		}
		if errors.Is(err, ErrNoRelays) {
			return d.finishAlone(ctx)
		}
		if err != nil || !d.directory().has(oldFile) {
			return err
		}
	}
	return nil // another process is resealing the blobs
}

// finishAlone finishes the re-key of a device without relays.
func (d *Device) finishAlone(ctx context.Context) error {
	old, _, err := d.directory().read(oldFile)
	if err != nil || old == nil {
		return err
	}
	if err := d.resealBlobs(ctx, old); err != nil {
		return err
	}
	return d.forgetOld(old, false)
}

// finishEarlier finishes a previous re-key, so that at most one old credential
// exists. It closes the old owner at relays that have everything (DEVICE-11) or
// that have closed either owner already. Other relays need Force.
func (d *Device) finishEarlier(ctx context.Context, o RekeyOptions) error {
	old, _, err := d.directory().read(oldFile)
	if err != nil || old == nil {
		return err
	}
	missing := errNotSynced
	if !o.NoPull {
		missing = d.pushUnderNewOwner(ctx, o.Progress, false)
	}
	if missing != nil && ctx.Err() != nil {
		return fmt.Errorf("%w: %w", ErrRekeyUnclosed, missing)
	}
	if !d.directory().has(oldFile) {
		return nil
	}
	if err := d.resealBlobs(ctx, old); err != nil {
		return err
	}
	relays, err := d.store.Relays()
	if err != nil {
		return err
	}
	var failed []error
	for _, relay := range relays {
		phrases, err := d.store.OldPhrases(relay.ID)
		if err != nil {
			return err
		}
		if !relay.Closed && !o.Force && phrases.Last == devicestore.PhraseWorks {
			continue
		}
		if err := d.closeOld(ctx, relay.ID, relay.URL, old); err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", relay.Name(), err))
		}
	}
	if err := errors.Join(failed...); err != nil && (!o.Force || ctx.Err() != nil) {
		return fmt.Errorf("%w: %w", ErrRekeyUnclosed, err)
	}
	if err := d.forgetOld(old, o.Force); err != nil || !d.directory().has(oldFile) {
		return err
	}
	if missing == nil {
		missing = ErrRekeyPending
	}
	return fmt.Errorf("%w: %w", ErrRekeyUnclosed, missing)
}

// closeOld closes the old owner at a relay, even if the relay no longer knows
// it.
func (d *Device) closeOld(ctx context.Context, relay int64, url string, old *synccrypt.Identity) error {
	owners, err := d.store.OldOwners(relay)
	if err != nil {
		return err
	}
	for _, owner := range owners {
		if owner == old.OwnerID {
			state, err := d.closeAt(ctx, url, old)
			if err != nil {
				return fmt.Errorf("closing the old owner: %w", err)
			}
			if err := d.store.SetOldPhrase(relay, owner, state); err != nil {
				return err
			}
			if err := d.pauseBlobs(relay, nil); err != nil { // a refused file may fit now
				return err
			}
		} // we have no credential for any other owner
		if err := d.store.OldClosed(relay, owner); err != nil {
			return err
		}
	}
	return nil
}

// forgetOld removes the old credential once no relay or blob needs it, or if
// forced. It is safe to repeat after a crash.
func (d *Device) forgetOld(old *synccrypt.Identity, force bool) error {
	p := d.directory()
	unlock, err := p.lock()
	if err != nil {
		return err
	}
	defer unlock()
	if now, _, err := p.read(oldFile); err != nil || now == nil || now.OwnerID != old.OwnerID {
		return err // another process was faster
	}
	relays, err := d.store.Relays()
	if err != nil {
		return err
	}
	var waiting []string
	for _, relay := range relays {
		owners, err := d.store.OldOwners(relay.ID)
		if err != nil {
			return err
		}
		if len(owners) > 0 {
			waiting = append(waiting, relay.Name())
		}
		for _, owner := range owners {
			if !force {
				break
			}
			if err := d.store.AbandonOld(relay.ID, owner); err != nil {
				return err
			}
		}
	}
	if len(waiting) > 0 && !force {
		return nil
	}
	if len(waiting) > 0 {
		d.o.Log.Warn("an old owner stays open", "relays", strings.Join(waiting, " "))
	}
	held, err := d.oldBlobs(old)
	if err != nil || (len(held) > 0 && !force) {
		return err
	}
	return p.remove(oldFile)
}
