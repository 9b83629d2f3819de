package device

import (
	"context"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// PurgeOlder is Purge for deletes older than age. It counts back from a time
// that a relay confirms: a clock that is ahead would otherwise purge deletes
// that the other devices have not pulled yet (D36).
func (d *Device) PurgeOlder(ctx context.Context, age time.Duration) (int, error) {
	confirmed, err := d.confirmedTime(ctx)
	if err != nil {
		return 0, err
	}
	now := d.o.Now()
	if !confirmed.IsZero() && now.Sub(confirmed) > devicestore.MaxAhead {
		now = confirmed
		d.o.Log.Warn("no relay confirms this machine's clock; ages are counted from the last confirmed time",
			"confirmed", confirmed.UTC().Truncate(time.Second))
	}
	return d.Purge(now.Add(-age))
}

// confirmedTime returns the latest time that a relay reports now or has agreed
// on before, and the zero time if there is none or the device has no relays.
func (d *Device) confirmedTime(ctx context.Context) (time.Time, error) {
	relays, err := d.store.Relays()
	if err != nil || len(relays) == 0 {
		return time.Time{}, err
	}
	agreed, err := d.store.AgreedAt()
	if err != nil {
		return time.Time{}, err
	}
	return slices.MaxFunc(append(d.relayTimes(ctx, relays), agreed), time.Time.Compare), ctx.Err()
}
