package cluster

import (
	"context"
	"errors"
	"hash/maphash"
	"math"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// maxNews bounds the republished records that wait for Follow. It fetches those that were dropped.
const maxNews = 256

// recordFollower is one call of Follow.
type recordFollower struct {
	*records
	visit    func(history.Stored)
	charges  *charges
	stream   identity // zero until the bucket exists
	position uint64   // the last number that it has
}

// Follow implements history.Records. NATS republishes each write, so nobody waits for a poll. At
// each heartbeat it asks the leader whether it has missed the latest.
//
// It begins by reading every record, because the bucket has no sums of their charges.
func (r *records) Follow(ctx context.Context, visit func(history.Stored), ready func()) (err error) {
	defer r.bucket.nameIn(&err)
	f := recordFollower{records: r, visit: visit, charges: newCharges()}
	defer r.followed.Store(nil)
	if err := f.start(ctx); err != nil {
		return err
	}
	ready()
	timer := time.NewTimer(f.pause())
	defer timer.Stop()
	for {
		select {
		case m := <-r.news:
			if m.number == f.position+1 {
				f.take(m)
			}
			if m.number <= f.position {
				continue
			}
		case <-r.found:
		case <-timer.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		// Any other error may pass, and a new Follow would read the whole bucket again.
		if err := f.catchUp(ctx); errors.Is(err, history.ErrReplaced) || errors.Is(err, history.ErrNoRecords) {
			return err
		}
		timer.Reset(f.pause())
	}
}

func (f *recordFollower) pause() time.Duration {
	if f.exists.Load() {
		return f.bucket.log.cfg.Heartbeat
	}
	return bucketRetryBeats * f.bucket.log.cfg.Heartbeat
}

// start visits the live records. If one ends meanwhile, it visits that version too.
func (f *recordFollower) start(ctx context.Context) error {
	f.counting.Lock()
	defer f.counting.Unlock()
	visit, visited := f.visit, map[[2]string]bool{}
	defer func() { f.visit = visit }()
	f.visit = func(s history.Stored) {
		if key := [2]string{s.Fleet, s.ID}; s.Live || visited[key] {
			visited[key] = true
			visit(s)
		}
	}
	if err := f.catchUp(ctx); err != nil {
		return err
	}
	f.followed.Store(f.charges)
	return nil
}

func (f *recordFollower) catchUp(ctx context.Context) error {
	info, err := f.findIfPermitted(ctx)
	if err != nil {
		return err
	}
	if f.isReplaced(info) {
		return history.ErrReplaced
	}
	if info == nil {
		return nil
	}
	f.stream = identify(info)
	f.subscribe.Do(f.listen)
	if info.State.LastSeq == f.position {
		return nil
	}
	all := f.bucket.getter("*.*.*")
	all.scale = scaleFor(info.State.Msgs)
	err = all.scan(ctx, f.position+1, func(m message) bool {
		f.take(m)
		return true
	})
	if err == nil {
		f.position = max(f.position, info.State.LastSeq) // the last ones may have expired
	}
	return err
}

func (f *recordFollower) isReplaced(info *jetstream.StreamInfo) bool {
	if f.stream == (identity{}) {
		return false
	}
	return info == nil || identify(info) != f.stream || info.State.LastSeq < f.position
}

// listen subscribes only once there is a bucket, so a cluster without one needs no further subscription.
func (r *records) listen() {
	// It fails only if the client is closed, and the next client then subscribes.
	_ = r.bucket.log.conn.subscribe(r.bucket.republish.Destination, func(m *nats.Msg) {
		select {
		case r.news <- received(m):
		default:
			r.wakeFollower()
		}
	})
}

func (f *recordFollower) take(m message) {
	f.position = m.number
	s := f.storedOf(m)
	f.charges.note(s)
	if len(s.Data) > 0 {
		f.visit(s)
	}
}

// Charges implements history.Records. Unless Follow runs, it reads every record.
func (r *records) Charges(ctx context.Context) (_ map[string]int64, err error) {
	defer r.bucket.nameIn(&err)
	r.counting.Lock()
	defer r.counting.Unlock()
	if followed := r.followed.Load(); followed != nil {
		return followed.byFleet(), nil
	}
	if info, err := r.findIfPermitted(ctx); info == nil {
		return nil, err
	}
	counted := newCharges()
	err = r.scan(ctx, "*.*.*", 1, func(s history.Stored) bool {
		counted.note(s)
		return true
	})
	return counted.byFleet(), err
}

// sweepPause, times the number of records, is the least time between two searches for expired ones.
const sweepPause = 50 * time.Microsecond

// charges sums the records' charges by fleet, in about 50 bytes for each record. It knows a
// record by a hash, whose rare collision only miscounts one charge. Any goroutine.
type charges struct {
	seed maphash.Seed

	mu      sync.Mutex
	records map[uint64]charge
	fleets  map[string]*fleetCharge
	sweepAt int64 // Unix milliseconds; nothing expires earlier
	sweptAt time.Time
}

type charge struct {
	fleet        *fleetCharge
	bytes, until int64
}

type fleetCharge struct {
	name           string
	records, bytes int64
}

func newCharges() *charges {
	return &charges{seed: maphash.MakeSeed(), records: map[uint64]charge{}, fleets: map[string]*fleetCharge{}, sweepAt: math.MaxInt64}
}

// note takes a record's latest version, which has no data if it is erased.
func (c *charges) note(s history.Stored) {
	key := maphash.Comparable(c.seed, [2]string{s.Fleet, s.ID})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sweep()
	c.remove(key)
	if len(s.Data) == 0 {
		return
	}
	fleet := c.fleets[s.Fleet]
	if fleet == nil {
		fleet = &fleetCharge{name: s.Fleet}
		c.fleets[s.Fleet] = fleet
	}
	fleet.records++
	fleet.bytes += s.Charge
	c.records[key] = charge{fleet, s.Charge, s.Until.UnixMilli()}
	c.sweepAt = min(c.sweepAt, s.Until.UnixMilli())
}

func (c *charges) remove(key uint64) {
	old, ok := c.records[key]
	if !ok {
		return
	}
	delete(c.records, key)
	old.fleet.records--
	old.fleet.bytes -= old.bytes
	if old.fleet.records == 0 {
		delete(c.fleets, old.fleet.name)
	}
}

// sweep forgets expired records, which NATS removes without a word.
func (c *charges) sweep() {
	now := time.Now()
	if now.UnixMilli() <= c.sweepAt || now.Sub(c.sweptAt) < time.Duration(len(c.records))*sweepPause {
		return
	}
	c.sweptAt, c.sweepAt = now, math.MaxInt64
	for key, record := range c.records {
		if record.until < now.UnixMilli() {
			c.remove(key)
		} else {
			c.sweepAt = min(c.sweepAt, record.until)
		}
	}
}

func (c *charges) byFleet() map[string]int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sweep()
	sums := make(map[string]int64, len(c.fleets))
	for name, fleet := range c.fleets {
		sums[name] = fleet.bytes
	}
	return sums
}
