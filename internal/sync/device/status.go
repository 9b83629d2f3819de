package device

import (
	"time"

	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// States of a relay, as shown to users.
const (
	StateSynced     = "synced"      // it has everything, as far as we know
	StatePending    = "pending"     // events are unsent or unconfirmed, or it was never synced
	StateBackingOff = "backing off" // pushes or pulls wait, see their back-offs
	StateReseeding  = "reseeding"   // it lost the owner and gets every row again (D35)
	StateIncomplete = "incomplete"  // events are missing (D41)
	StateClockAhead = "clock ahead" // other devices defer this one's edits: see RepairClock
	StateDeferred   = "deferred"    // everything was exchanged, but some events cannot be applied yet
	StateClosed     = "closed"      // it has closed the owner: re-key (D34)
)

// RelayStatus is the device's view of one relay.
type RelayStatus struct {
	URL, State string
	// Unsent counts events to push, Unseen acknowledged events that no pull has
	// returned yet, and Blobs the blobs to upload.
	Unsent, Unseen, Blobs int64
	// Missing counts the events that it damaged or withholds, and the missing
	// events of no relay.
	Missing int64
	// Push and Pull are the back-offs. An expired one has a time in the past.
	Push, Pull devicestore.Backoff
	// BlobPause is the back-off for uploads to a relay that has no room for them.
	BlobPause devicestore.Backoff
	// SyncedAt is the time of the last complete sync, zero if none. Reseeds counts
	// the relay's re-seeds.
	SyncedAt time.Time
	Reseeds  int
	// UsedBytes and QuotaBytes are the last reported values, 0 if unknown.
	UsedBytes, QuotaBytes int64
	// Refusals counts rejected responses and events, by reason.
	Refusals []devicestore.Count
	// OldPhrases says whether the phrases from before a re-key still work (D57).
	OldPhrases devicestore.OldPhrases
}

// Status summarizes a device. It contains no secret.
type Status struct {
	Owner, Device    string
	Rows, Tombstones int64
	// Installation is the id in the event ids that the device creates (D15).
	Installation string
	// AheadUntil is when other devices will apply this one's edits. It is zero
	// unless the clock needs RepairClock.
	AheadUntil time.Time
	// Pending is how many events some relay has not given back yet.
	Pending int64
	// Missing counts the damaged and withheld events that are not accepted.
	Missing int64
	// Deferred is how many events wait for their time or for a newer program;
	// NextDue is when the first may be applied, zero when none waits for a time.
	Deferred int64
	NextDue  time.Time
	Relays   []RelayStatus
}

// Status reads only the database. Any goroutine, any process.
func (d *Device) Status() (Status, error) {
	owner, err := d.store.Owner()
	if err != nil {
		return Status{}, err
	}
	stats, err := d.store.Stats()
	if err != nil {
		return Status{}, err
	}
	s := Status{
		Owner: owner, Device: d.store.Device(), Rows: stats.Rows, Tombstones: stats.Tombstones,
		Pending: stats.Outbox, Deferred: stats.Deferred,
	}
	if s.Installation, err = d.store.Installation(); err != nil {
		return Status{}, err
	}
	if due, some, err := d.store.NextDue(); err != nil {
		return Status{}, err
	} else if some {
		s.NextDue = due
	}
	if s.AheadUntil, err = d.store.AheadUntil(); err != nil {
		return Status{}, err
	}
	if s.Missing, err = d.store.Missing(); err != nil {
		return Status{}, err
	}
	relays, err := d.store.Relays()
	if err != nil {
		return Status{}, err
	}
	refusals, err := d.store.Refusals()
	if err != nil {
		return Status{}, err
	}
	for _, rel := range relays {
		r := RelayStatus{
			URL: rel.Name(), State: d.state(rel, &s), Unsent: rel.Unsent, Unseen: rel.Unseen, Blobs: rel.Blobs,
			Push: rel.Push, Pull: rel.Pull, BlobPause: d.blobBackoff(rel.ID), SyncedAt: rel.SyncedAt, Reseeds: rel.Reseeds,
			UsedBytes: rel.UsedBytes, QuotaBytes: rel.QuotaBytes, Missing: rel.Missing,
		}
		if r.OldPhrases, err = d.store.OldPhrases(rel.ID); err != nil {
			return Status{}, err
		}
		for _, c := range refusals {
			if c.Relay == rel.ID {
				r.Refusals = append(r.Refusals, c)
			}
		}
		s.Relays = append(s.Relays, r)
	}
	return s, nil
}

// state returns the most important state that applies.
func (d *Device) state(rel devicestore.Relay, s *Status) string {
	switch {
	case rel.Closed:
		return StateClosed
	case d.remaining(rel.Push.Until) > 0, d.remaining(rel.Pull.Until) > 0:
		return StateBackingOff
	case rel.Reseeding:
		return StateReseeding
	case rel.Missing > 0:
		return StateIncomplete
	case !s.AheadUntil.IsZero():
		return StateClockAhead
	case rel.Unsent > 0, rel.Unseen > 0, rel.Blobs > 0, rel.SyncedAt.IsZero():
		return StatePending
	case s.Deferred > 0:
		return StateDeferred
	}
	return StateSynced
}
