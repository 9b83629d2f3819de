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

const (
	// syncRelays is how many relays a Sync talks to at once.
	syncRelays = 8
	// syncRounds bounds the push and pull rounds with one relay. It allows for one
	// re-seed and three repeated pushes of an event.
	syncRounds = 6
)

// Progress is one step of a transfer. Phase is "blobs", "push", "pull",
// "compact" or "fetch". Done and Total are in the phase's units; Total may
// grow.
type Progress struct {
	Relay, Phase string
	Done, Total  int64
}

// SyncOptions configure Sync.
type SyncOptions struct {
	// Progress is called from several goroutines, one at a time. It must not
	// block for long.
	Progress func(Progress)
	// Blobs fetches the chunks of all blobs too.
	Blobs bool

	// rowsOnly ignores files that a relay refuses, for callers that need only the
	// rows to be in sync.
	rowsOnly bool
}

// RelayReport is what a Sync did with one relay. Counts are of events, Rows of
// rows that changed here, Refused of envelopes that were skipped (D11).
type RelayReport struct {
	Relay                                   string
	Pushed, Pulled, Rows, Refused, Deferred int64
	// Missing is RelayStatus.Missing after the Sync.
	Missing int64
	// Restamped counts unsent rows from the future that got the present time.
	// ClockConfirmed reports whether the relay's clock agrees with ours (D22).
	Restamped      int64
	ClockConfirmed bool
	// Reseeded reports whether the relay had lost the owner (D35).
	Reseeded bool
	Err      error
}

// Report is what a Sync did, in the order of the relays.
type Report struct {
	Relays []RelayReport

	// newOwner reports whether no relay had an event of the owner before the Sync,
	// leaving aside those that failed before they could tell.
	newOwner bool
}

// Sync brings every relay and this device up to date, whatever back-off a relay
// is in (D34). One relay's failure does not stop the others; the error joins
// theirs. It is ErrNoRelays when there is none, and matches ErrOwnerClosed when
// one has closed the owner and ErrMissing while events are missing (D41). A file
// that a relay refuses is an error too (D47).
// Any goroutine and any process may sync at any time.
func (d *Device) Sync(ctx context.Context, o SyncOptions) (Report, error) {
	relays, err := d.store.Relays()
	if err != nil {
		return Report{}, err
	}
	if len(relays) == 0 {
		return Report{}, ErrNoRelays
	}
	_, dueErr := d.applyDue()
	progress := oneAtATime(o.Progress)
	report := Report{Relays: make([]RelayReport, len(relays))}
	links := make([]*link, len(relays))
	var group sync.WaitGroup
	slots := make(chan struct{}, syncRelays)
	for i, rel := range relays {
		slots <- struct{}{}
		group.Go(func() {
			defer func() { <-slots }()
			l := d.newLink(rel, true, progress)
			err := l.sync(ctx)
			links[i], l.report.Err = l, err
		})
	}
	group.Wait()
	d.sumUpLostUnsent()
	_, err = d.applyDue()
	localErr := errors.Join(dueErr, err, d.resolveDamaged())
	report.newOwner = slices.ContainsFunc(links, func(l *link) bool { return l.empty }) &&
		!slices.ContainsFunc(links, func(l *link) bool { return l.expected > 0 })
	var errs []error
	for i, l := range links {
		r := l.conclude(o)
		report.Relays[i] = r
		if r.Err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", r.Relay, r.Err))
		}
	}
	if report.newOwner || len(errs) == 0 {
		d.checkPhrase(report.newOwner)
	}
	errs = append(errs, localErr)
	if o.Blobs && ctx.Err() == nil {
		errs = append(errs, d.fetchMissing(ctx, progress))
	}
	return report, errors.Join(errs...)
}

// oneAtATime makes a callback safe for several goroutines.
func oneAtATime(f func(Progress)) func(Progress) {
	if f == nil {
		return func(Progress) {}
	}
	var mu sync.Mutex
	return func(p Progress) {
		mu.Lock()
		defer mu.Unlock()
		f(p)
	}
}

// sync brings one relay up to date.
func (l *link) sync(ctx context.Context) error {
	s, err := l.check(ctx)
	if err != nil {
		// Push and pull would fail in the same way.
		err = l.settle(ctx, false, err)
		if _, isLocal := errors.AsType[*localError](err); isLocal {
			return err
		}
		return l.settle(ctx, true, err)
	}
	if s.doubt {
		// A push would register the owner again and hide the loss, so pull first
		// (D35).
		if err := l.pullOnce(ctx); err != nil && !answered(err) {
			return err
		}
	}
	for range syncRounds {
		more, err := l.round(ctx)
		if err != nil {
			return err
		}
		if !more {
			break
		}
	}
	return l.recordAccount(ctx)
}

// conclude returns the report. It runs after all relays were synced, because
// one may have delivered what another damaged.
func (l *link) conclude(o SyncOptions) RelayReport {
	r := l.report
	rel, err := l.d.store.Relay(l.relay)
	r.Missing = rel.Missing
	switch {
	case r.Err != nil:
	case err != nil:
		r.Err = local(err)
	case r.Missing > 0:
		r.Err = ErrMissing
	}
	if rel.Blobs > 0 && !o.rowsOnly {
		r.Err = errors.Join(r.Err, l.unsentFiles)
	}
	if r.Err == nil {
		r.Err = l.synced()
	}
	return r
}

// recordAccount stores the account's creation time as soon as it exists.
// Otherwise a relay that counts from 1 could be wiped and refilled unnoticed
// before the next check (S35). If the request fails, the next check repeats it.
func (l *link) recordAccount(ctx context.Context) error {
	rel, r, err := l.open()
	if err != nil || rel.Account != "" || rel.Cursor == "" {
		return err
	}
	a, err := r.status(ctx)
	if err != nil || a.CreatedAt == "" {
		return ctx.Err()
	}
	return l.keep(a, rel, r)
}

// round uploads, pushes and pulls, trying each even if another fails, and cleans up
// if all succeed. more reports whether events are queued for the relay again, or
// files that it has not refused, as after a re-seed or during a re-key.
func (l *link) round(ctx context.Context) (more bool, err error) {
	blobErr := l.blobs(ctx, true)
	if ctx.Err() != nil {
		return false, ctx.Err()
	}
	pushErr := l.settle(ctx, true, l.pushAndPull(ctx))
	if ctx.Err() != nil {
		return false, ctx.Err()
	}
	pullErr := l.pullOnce(ctx)
	if pullErr == nil {
		blobErr, pushErr = nil, l.reclaim(ctx, blobErr, pushErr)
	}
	if err := errors.Join(blobErr, pushErr, pullErr); err != nil {
		return false, err
	}
	if err := l.settle(ctx, true, l.cleanUp(ctx, true)); err != nil {
		return false, err
	}
	rel, err := l.d.store.Relay(l.relay)
	files := rel.Blobs > 0 && l.d.blobBackoff(l.relay).Reason == ""
	return rel.Unsent > 0 || files, local(err)
}

// pullOnce drains and stores the resulting back-off.
func (l *link) pullOnce(ctx context.Context) error {
	_, err := l.drain(ctx)
	return l.settle(ctx, false, err)
}

// synced records the time of a complete sync.
func (l *link) synced() error {
	rel, err := l.d.store.Relay(l.relay)
	if err != nil {
		return local(err)
	}
	now := l.d.o.Now()
	if rel.Unsent > 0 || rel.Missing > 0 || !stale(rel, now) {
		return nil
	}
	return local(l.d.store.SetSynced(l.relay, now))
}

// stale reports whether SyncedAt is worth updating. Every write wakes the
// processes that poll the database.
func stale(rel devicestore.Relay, now time.Time) bool {
	age := now.Sub(rel.SyncedAt)
	return age < 0 || age >= time.Second
}
