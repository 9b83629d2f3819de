package device

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// timePatience is how long the device waits for other relays to tell their time.
const timePatience = 5 * time.Second

// ErrClockUnconfirmed refuses a repair while it is unclear which clock is right.
var ErrClockUnconfirmed = errors.New("no relay's clock is within 5 minutes of this machine's; correct the wrong one first")

// checkClock compares the device's clock with the time that the relay reported,
// and restamps unsent edits from the future (D22).
func (l *link) checkClock(ctx context.Context, relayTime time.Time) error {
	if relayTime.IsZero() {
		return nil
	}
	wall := l.d.o.Now()
	c, err := l.judgeClock(ctx, wall, relayTime)
	if err != nil {
		return err
	}
	l.horizon = c.Horizon
	l.report.Restamped += int64(c.Restamped)
	l.report.ClockConfirmed = devicestore.ClocksAgree(wall, relayTime)
	warning := ""
	switch {
	case !l.report.ClockConfirmed:
		warning = "this machine's clock and the relay's differ by more than 5 minutes; correct the wrong one"
	case c.Ahead:
		warning = "this device has sent edits dated in the future, so other devices defer all its edits; sluice device repair-clock replaces them"
	}
	if warning != "" && warning != l.clockWarning {
		l.d.o.Log.Warn(warning, "relay", l.url, "relayTime", relayTime.UTC().Truncate(time.Second), "localTime", wall.UTC().Truncate(time.Second))
	}
	l.clockWarning = warning
	return nil
}

// judgeClock asks the other relays if this one disagrees with the wall clock,
// and pulls from all before it restamps (D22a).
func (l *link) judgeClock(ctx context.Context, wall, relayTime time.Time) (devicestore.ClockCheck, error) {
	began := time.Now()
	relays, err := l.d.store.Relays()
	if err != nil {
		return devicestore.ClockCheck{}, local(err)
	}
	others := slices.DeleteFunc(relays, func(rel devicestore.Relay) bool { return rel.ID == l.relay })
	clocks := devicestore.Clocks{Wall: wall, Relays: []time.Time{relayTime}}
	if !devicestore.ClocksAgree(wall, relayTime) {
		clocks.Relays = append(clocks.Relays, l.d.relayTimes(ctx, others)...)
	}
	if err := ctx.Err(); err != nil {
		return devicestore.ClockCheck{}, err
	}
	c, err := l.d.store.CheckClock(clocks, false)
	if err != nil || !c.Unsent {
		return c, local(err)
	}
	if err := l.pullAll(ctx, others); err != nil {
		return c, err
	}
	took := time.Since(began)
	clocks.Wall = wall.Add(took)
	for i, at := range clocks.Relays {
		clocks.Relays[i] = at.Add(took)
	}
	c, err = l.d.store.CheckClock(clocks, true)
	return c, local(err)
}

// pullAll pulls from this relay and from those others that answer. One that is
// down must not hold back the edits for good.
func (l *link) pullAll(ctx context.Context, others []devicestore.Relay) error {
	if _, err := l.drain(ctx); err != nil {
		return err
	}
	for i, at := range l.d.relayTimes(ctx, others) {
		if !at.IsZero() {
			_, _ = l.d.newLink(others[i], l.explicit, nil).drain(ctx) // that relay's own link reports its failures
		}
	}
	return ctx.Err()
}

// relayTimes asks relays for their time. It is zero for one that does not tell it.
func (d *Device) relayTimes(ctx context.Context, relays []devicestore.Relay) []time.Time {
	ctx, cancel := context.WithTimeout(ctx, timePatience)
	defer cancel()
	times := make([]time.Time, len(relays))
	var group sync.WaitGroup
	for i, rel := range relays {
		group.Go(func() {
			if _, r, err := d.newLink(rel, true, nil).open(); err == nil {
				h, _ := r.health(ctx) // a relay that fails confirms nothing
				times[i] = h.ServerTime
			}
		})
	}
	group.Wait()
	return times
}

// release clears a batch for a push. If it holds events past the time that the
// relay last reported, the relay is asked again: about once in five minutes with
// a correct clock. It reports false if the caller must read the batch again.
func (l *link) release(ctx context.Context, r *remote, batch []devicestore.Pending) (bool, error) {
	for _, last := range slices.Backward(batch) {
		if last.Schema == devicestore.Carried {
			continue
		}
		if last.ID > l.horizon {
			if err := l.askTime(ctx, r); err != nil {
				return false, err
			}
		}
		queued, err := l.d.store.Release(l.relay, last.ID)
		return queued, local(err)
	}
	return true, nil
}

// askTime runs checkClock with the relay's present time. A relay that will never
// tell its time gets events unchecked; one that is failing gets none.
func (l *link) askTime(ctx context.Context, r *remote) error {
	h, err := r.health(ctx)
	refusal, _ := errors.AsType[*Refusal](err)
	if err != nil && (!answered(err) || (refusal != nil && !terminal(refusal.Status))) {
		return err
	}
	return l.checkClock(ctx, h.ServerTime)
}

// RepairClock replaces the events that a wrong clock dated in the future, and
// returns the number of rows that it wrote again (D23). Any device of the owner
// can do it. It first syncs with every relay, and changes nothing more unless
// that succeeds and a relay confirms the wall clock. If it fails later, the next
// sync completes the repair.
func (d *Device) RepairClock(ctx context.Context, progress func(Progress)) (rows int, err error) {
	report, err := d.Sync(ctx, SyncOptions{Progress: progress, rowsOnly: true})
	if err != nil {
		return 0, fmt.Errorf("nothing was repaired: %w", err)
	}
	if !slices.ContainsFunc(report.Relays, func(r RelayReport) bool { return r.ClockConfirmed }) {
		return 0, ErrClockUnconfirmed
	}
	version, err := d.SchemaVersion()
	if err != nil {
		return 0, err
	}
	if rows, err = d.store.RepairClock(d.o.Now(), version, d.reopen); err != nil {
		return 0, err
	}
	if _, err := d.Sync(ctx, SyncOptions{Progress: progress, rowsOnly: true}); err != nil {
		return rows, fmt.Errorf("the repair is stored, and the next sync sends it: %w", err)
	}
	return rows, nil
}

// scrub purges the streams that hold retracted events at the relay, and acts on
// new retractions (D24). It pulls first, so that the purge takes as little as
// possible that this device cannot send again.
func (l *link) scrub(ctx context.Context) error {
	list, err := l.d.store.Scrubs(l.relay, maxCompact)
	for len(list) > 0 && err == nil {
		if err := l.scrubSome(ctx, list); err != nil {
			return err
		}
		if len(list) < maxCompact {
			break // what the pull has added waits for the next round
		}
		list, err = l.d.store.Scrubs(l.relay, maxCompact)
	}
	return local(errors.Join(err, l.d.store.ApplyRetractions()))
}

func (l *link) scrubSome(ctx context.Context, list []devicestore.Scrub) error {
	if _, err := l.drain(ctx); err != nil {
		return err
	}
	_, r, err := l.open()
	if err != nil {
		return err
	}
	streams := make([]string, len(list))
	for i, s := range list {
		streams[i] = r.id.StreamID(s.Table, s.ID)
	}
	if err := purgeStreams(ctx, r, streams); err != nil {
		return err
	}
	return local(l.d.store.Scrubbed(l.relay, list, l.d.o.Now()))
}
