package syncload

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/codec/synccrypt"
	syncdevice "github.com/sluice-relay/sluice/internal/sync/device"
)

// rowBytes is the approximate size of a row. Its envelope takes about 570
// bytes.
const rowBytes = 200

// benchDevice is the device that seals what the others fetch.
const benchDevice = "bench"

// The names of the two ways to fetch all rows.
const (
	barePull  = "pull and decrypt only"
	firstSync = "first sync"
)

// owner holds the identity that the benchmark's events are sealed with.
type owner struct {
	identity *synccrypt.Identity
	secret   string
}

func newOwner() (owner, error) {
	secret, err := synccrypt.NewNativeKey(rand.Reader)
	if err != nil {
		return owner{}, err
	}
	id, secret, err := synccrypt.ParseCredential(secret)
	return owner{id, secret}, err
}

// payload is the n-th row.
func payload(n int) synccrypt.Payload {
	hlc := synccrypt.HLC{Millis: 1_700_000_000_000 + int64(n), Device: benchDevice}
	return synccrypt.Payload{
		SchemaVersion: 1, Table: "note", ID: fmt.Sprint("row-", n), HLC: hlc.String(),
		Row: fmt.Appendf(nil, `{"n":%d,"text":"%s"}`, n, strings.Repeat("x", rowBytes-20)),
	}
}

// sealed seals count events from first on.
func (o owner) sealed(first, count int) ([][]byte, error) {
	list := make([][]byte, count)
	for i := range list {
		p := payload(first + i)
		var err error
		if list[i], err = o.identity.Seal(nil, &p, benchDevice, time.UnixMilli(1_700_000_000_000), rand.Reader); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// fill pushes sealed events for the owner.
func (o owner) fill(ctx context.Context, addr string, events int) error {
	return single(ctx, addr, o.identity.RelayAuth, func(d *device) error {
		for n := 0; n < events; n += 1000 {
			list, err := o.sealed(n, min(1000, events-n))
			if err != nil {
				return err
			}
			body := fmt.Appendf(nil, `{"ownerId":%q,"events":[%s]}`, o.identity.OwnerID, bytes.Join(list, []byte(",")))
			if _, err := d.do("POST", "/v1/events", body, nil); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
}

// open decrypts and discards an event.
func (o owner) open(event []byte) error {
	_, _, _, err := o.identity.OpenPayload(event)
	return err
}

// bare pulls, decrypts and discards all events. This is the lower bound for a
// device with one connection.
func (o owner) bare(ctx context.Context, addr string) (events int, err error) {
	p, err := pull(ctx, addr, o.identity.OwnerID, o.identity.RelayAuth, o.open)
	return p.events, err
}

// firstSync makes a device of the owner with an empty store and syncs it.
func (o owner) firstSync(ctx context.Context, addr string) (rows int, err error) {
	dir, err := os.MkdirTemp("", "syncload-device")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	d, err := syncdevice.Create(dir+"/device", o.secret, "first", syncdevice.Options{})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	if err := d.AddRelay("http://" + addr); err != nil {
		return 0, err
	}
	if _, err := d.Sync(ctx, syncdevice.SyncOptions{}); err != nil {
		return 0, err
	}
	status, err := d.Status()
	return int(status.Rows), err
}

// encryption measures how fast this process seals and opens events.
func (z Sizes) encryption(ctx context.Context, t *runner.Trial) error {
	o, err := newOwner()
	if err != nil {
		return err
	}
	list, err := o.sealed(0, 1000)
	if err != nil {
		return err
	}
	var buf []byte
	seal := func(i int) (err error) {
		p := payload(i)
		buf, err = o.identity.Seal(buf[:0], &p, benchDevice, time.UnixMilli(1_700_000_000_000), rand.Reader)
		return err
	}
	open := func(i int) error { return o.open(list[i%len(list)]) }
	measure := func(name string, goroutines int, f func(int) error) error {
		return t.Measure(name, func() ([]results.Value, error) {
			perSecond, err := rate(z.Push/4, goroutines, f)
			return []results.Value{results.EventsPerSecond.Of(perSecond)}, cmp.Or(err, ctx.Err())
		})
	}
	return errors.Join(
		measure("encrypt on one core", 1, seal),
		measure("decrypt on one core", 1, open),
		measure("decrypt on all cores", runtime.GOMAXPROCS(0), open),
	)
}

// rate calls f from concurrent goroutines and returns calls per second.
func rate(d time.Duration, goroutines int, f func(i int) error) (float64, error) {
	var group sync.WaitGroup
	counts, errs := make([]int, goroutines), make([]error, goroutines)
	began := time.Now()
	for g := range goroutines {
		group.Go(func() {
			n := 0
			for ; time.Since(began) < d && errs[g] == nil; n++ {
				errs[g] = f(n)
			}
			counts[g] = n
		})
	}
	group.Wait()
	took, sum := time.Since(began).Seconds(), 0
	for _, n := range counts {
		sum += n
	}
	return float64(sum) / took, errors.Join(errs...)
}

// firstSyncs fills a relay, on which each round compares a first sync with only pulling and opening.
func (z Sizes) firstSyncs(ctx context.Context, t *runner.Trial) (runner.Play, error) {
	o, err := newOwner()
	if err != nil {
		return nil, err
	}
	if err := o.fill(ctx, t.Server.Addr, z.Events); err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		measure := func(name string, fetch func(context.Context, string) (int, error)) error {
			return t.Measure(name, func() ([]results.Value, error) {
				began := time.Now()
				rows, err := fetch(ctx, t.Server.Addr)
				return []results.Value{elapsed.Time(time.Since(began))}, cmp.Or(err, expect(rows, z.Events))
			})
		}
		return errors.Join(measure(barePull, o.bare), measure(firstSync, o.firstSync))
	}, nil
}
