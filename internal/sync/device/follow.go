package device

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

const (
	// lookEvery is how often to poll the database for other processes' writes. A
	// poll reads one shared page.
	lookEvery = 200 * time.Millisecond
	// maxLooks is the number of consecutive failed polls after which Follow gives
	// up.
	maxLooks = 150
	// watchRows is how many changes are read at a time.
	watchRows = 500
)

// FollowOptions configure Follow.
type FollowOptions struct {
	// Change, if not nil, is called for each local or remote change, in Row.Change
	// order and from one goroutine. A row that changes again before its turn is
	// reported once, in its latest state.
	Change func(devicestore.Row)
	// After is the Row.Change to resume after. If it is negative, only new changes
	// are reported.
	After int64
	// Blobs fetches the chunks of all blobs as they come.
	Blobs bool
}

// follower holds the state of one call of Follow.
type follower struct {
	// Immutable after construction.
	d      *Device
	o      FollowOptions
	rows   chan struct{} // pokes watch
	came   chan struct{} // pokes fetch
	sealed chan struct{} // a pusher has sealed events that all relays need

	// Owned by run.
	pairs   map[int64]*relaySignals
	version int64
	due     time.Time // of the next deferred event, zero for none
	failed  int       // consecutive failed polls, not counting a full disk or a lock
	group   sync.WaitGroup
}

// relaySignals wake and stop the goroutines of one relay.
type relaySignals struct {
	cancel     context.CancelFunc
	push, pull chan struct{} // capacity 1
	free       chan struct{} // pokes the collector
	urgent     atomic.Bool   // a local write: push in spite of a back-off (D34)
	soon       atomic.Bool   // the relay has something new of ours: poll now
}

// Follow syncs continuously until ctx ends, and then returns nil. It pushes the
// writes of any process at once, uses long polls where a relay offers them
// (D37), picks up added relays, and applies deferred events when they are due.
// It retries relay errors after a back-off, and fails only if the database
// becomes unusable. A second follower on the directory is safe, but doubles the
// requests.
func (d *Device) Follow(ctx context.Context, o FollowOptions) error {
	d.trustUsedPhrase()
	if _, err := d.identity(); err != nil {
		return err
	}
	f := d.newFollower(o)
	if o.After < 0 {
		last, err := d.store.LastChange()
		if err != nil {
			return err
		}
		f.o.After = last
	}
	ctx, cancel := context.WithCancel(ctx)
	defer f.group.Wait()
	defer cancel()
	if o.Change != nil {
		f.group.Go(func() { f.watch(ctx) })
	}
	if o.Blobs {
		f.group.Go(func() { f.fetch(ctx) })
	}
	return f.run(ctx)
}

func (d *Device) newFollower(o FollowOptions) *follower {
	return &follower{
		d: d, o: o, rows: make(chan struct{}, 1), came: make(chan struct{}, 1), sealed: make(chan struct{}, 1),
		pairs: map[int64]*relaySignals{}, version: -1,
	}
}

// run polls the database and wakes the other goroutines.
func (f *follower) run(ctx context.Context) error {
	wrote, stop := f.d.listen()
	defer stop()
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for urgent := false; ; {
		err := f.look(ctx, urgent)
		if err == nil {
			urgent = false
		}
		if f.shouldGiveUp(err) {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-f.sealed:
			urgent = true
		case <-wrote.wrote:
		case <-tick.C:
		}
	}
}

// shouldGiveUp reports whether Follow must end after a poll. It waits
// indefinitely for a full disk or another process's lock.
func (f *follower) shouldGiveUp(err error) bool {
	switch {
	case err == nil:
		if f.failed > 0 {
			f.d.o.Log.Info("the database can be used again")
		}
		f.failed = 0
		return false
	case errors.Is(err, devicestore.ErrClosed):
		return true
	case f.failed == 0:
		f.d.o.Log.Error("the database cannot be used", "err", err)
	case errors.Is(err, devicestore.ErrDiskFull), errors.Is(err, devicestore.ErrBusy):
		return false
	}
	f.failed++
	return f.failed >= maxLooks
}

// look reacts to changes in the database. A write by any process appears as an
// unsealed intent. Sealing it, here or in a pusher, triggers one urgent push.
func (f *follower) look(ctx context.Context, urgent bool) error {
	version, err := f.d.store.DataVersion()
	if err != nil {
		return err
	}
	if version != f.version || urgent {
		if _, err := f.d.applyDue(); err != nil { // the schema version may have changed
			return err
		}
		sealed, err := f.d.sealAll()
		if err != nil {
			return err
		}
		if err := f.reconcile(ctx); err != nil {
			return err
		}
		if err := f.schedule(); err != nil {
			return err
		}
		for _, p := range f.pairs {
			if urgent || sealed > 0 {
				p.urgent.Store(true)
			}
			poke(p.push)
			poke(p.pull)
			poke(p.free)
		}
		f.version = version
		poke(f.rows)
	}
	if f.due.IsZero() || f.due.After(f.d.o.Now()) {
		return nil
	}
	if _, err := f.d.applyDue(); err != nil {
		return err
	}
	return f.schedule()
}

// schedule reads when the next deferred event is due.
func (f *follower) schedule() error {
	due, some, err := f.d.store.NextDue()
	f.due = due
	if !some {
		f.due = time.Time{}
	}
	return err
}

// reconcile starts the goroutines of relays that are new, and ends those of
// relays that are gone.
func (f *follower) reconcile(ctx context.Context) error {
	relays, err := f.d.store.Relays()
	if err != nil {
		return err
	}
	there, urls := map[int64]bool{}, map[string]bool{}
	for _, rel := range relays {
		there[rel.ID], urls[rel.URL] = true, true
		if f.pairs[rel.ID] != nil {
			continue
		}
		own, cancel := context.WithCancel(ctx)
		p := &relaySignals{cancel: cancel, push: make(chan struct{}, 1), pull: make(chan struct{}, 1), free: make(chan struct{}, 1)}
		f.pairs[rel.ID] = p
		pusher := &pusher{f: f, relaySignals: p, link: f.d.newLink(rel, false, nil)}
		pusher.link.sealed = func() { poke(f.sealed) }
		puller := &puller{f: f, relaySignals: p, link: f.d.newLink(rel, false, nil)}
		f.group.Go(func() { pusher.run(own) })
		f.group.Go(func() { puller.run(own) })
		f.group.Go(func() { f.collect(own, rel, p) })
	}
	gone := false
	for id, p := range f.pairs {
		if !there[id] {
			p.cancel()
			delete(f.pairs, id)
			gone = true
		}
	}
	if gone {
		f.d.forgetPeers(func(url string) bool { return urls[url] })
	}
	return nil
}

// watch calls FollowOptions.Change.
func (f *follower) watch(ctx context.Context) {
	after := f.o.After
	for {
		rows, err := f.d.store.Changes(after, watchRows)
		if err != nil {
			f.d.o.Log.Error("cannot read the changed rows", "err", err)
		}
		for _, row := range rows {
			if ctx.Err() != nil {
				return
			}
			f.o.Change(row)
			after = row.Change
		}
		if len(rows) > 0 {
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-f.rows:
		}
	}
}

// fetch downloads the chunks of new blobs.
func (f *follower) fetch(ctx context.Context) {
	for {
		pause := time.Duration(-1)
		if err := f.d.fetchMissing(ctx, func(Progress) {}); err != nil && ctx.Err() == nil {
			f.d.o.Log.Warn("fetching blobs", "err", err)
			pause = f.d.o.TerminalPause
		}
		if !rest(ctx, f.came, pause) {
			return
		}
	}
}

// rest waits for a poke or, if d is not negative, for d. It reports whether ctx
// is still live.
func rest(ctx context.Context, poked <-chan struct{}, d time.Duration) bool {
	var over <-chan time.Time
	if d >= 0 {
		t := time.NewTimer(d)
		defer t.Stop()
		over = t.C
	}
	select {
	case <-ctx.Done():
	case <-poked:
	case <-over:
	}
	return ctx.Err() == nil
}

// untilPoked makes rest wait without a timeout.
const untilPoked = time.Duration(-1)
