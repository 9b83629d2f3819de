package syncload

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	owners     = 64
	batch      = 100
	eventBytes = 1 << 10
	blobBytes  = 256 << 10
	blobConns  = 8

	// puller is the owner whose events are pulled.
	puller = "puller"
)

// each runs f concurrently for n devices, each with its own connection, and
// returns their errors.
func each(ctx context.Context, addr string, n int, owner func(int) string, f func(i int, d *device) error) error {
	var group sync.WaitGroup
	errs := make([]error, n)
	for i := range n {
		group.Go(func() {
			d, err := dial(ctx, addr, owner(i), i)
			if err == nil {
				err = f(i, d)
				d.close()
			}
			errs[i] = err
		})
	}
	group.Wait()
	return errors.Join(errs...)
}

// single is each for one device.
func single(ctx context.Context, addr, owner string, f func(*device) error) error {
	return each(ctx, addr, 1, func(int) string { return owner }, func(_ int, d *device) error { return f(d) })
}

func ownerOf(prefix string) func(int) string {
	return func(i int) string { return fmt.Sprint(prefix, "-", i) }
}

// push has devices of many owners push batches for a while. It returns events
// per second and the latencies of the pushes.
func push(ctx context.Context, addr, prefix string, batch int, d time.Duration) (perSecond float64, h load.Histogram, err error) {
	var events atomic.Int64
	hists := make([]load.Histogram, owners)
	began := time.Now()
	err = each(ctx, addr, owners, ownerOf(prefix), func(i int, dev *device) error {
		var body, buf []byte
		var err error
		for n := 0; time.Since(began) < d && ctx.Err() == nil; n++ {
			body = pushBody(body[:0], dev.owner, n*batch, batch, eventBytes)
			at := time.Now()
			if buf, err = dev.do("POST", "/v1/events", body, buf); err != nil {
				return err
			}
			hists[i].Record(time.Since(at))
			events.Add(int64(batch))
		}
		return nil
	})
	took := time.Since(began)
	for i := range hists {
		h.Merge(&hists[i])
	}
	return float64(events.Load()) / took.Seconds(), h, err
}

// fill pushes events for one owner.
func fill(ctx context.Context, addr, owner string, events int) error {
	return single(ctx, addr, owner, func(d *device) error {
		var body, buf []byte
		var err error
		for n := 0; n < events; n += 1000 {
			body = pushBody(body[:0], owner, n, 1000, eventBytes)
			if buf, err = d.do("POST", "/v1/events", body, buf); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
}

// pulled is the result of a pull.
type pulled struct {
	events, bytes int
	pages         load.Histogram // their latencies
}

// pull reads all events of an owner in pages, and passes each to take unless that is nil.
func pull(ctx context.Context, addr, owner, token string, take func(event []byte) error) (p pulled, err error) {
	err = single(ctx, addr, token, func(d *device) (err error) {
		var buf []byte
		for cursor := ""; ctx.Err() == nil; {
			at := time.Now()
			buf, err = d.do("GET", "/v1/events?ownerId="+owner+"&limit=1000&after="+cursor, nil, buf)
			if err != nil {
				return err
			}
			p.pages.Record(time.Since(at))
			var page struct {
				Events     []json.RawMessage
				NextCursor string
			}
			if err := json.Unmarshal(buf, &page); err != nil {
				return err
			}
			p.events += len(page.Events)
			p.bytes += len(buf)
			if len(page.Events) == 0 {
				return nil
			}
			for i := 0; take != nil && i < len(page.Events); i++ {
				if err := take(page.Events[i]); err != nil {
					return err
				}
			}
			cursor = page.NextCursor
		}
		return ctx.Err()
	})
	return p, err
}

// blobs stores chunks, or reads them when get is set, and returns chunks per
// second.
func blobs(ctx context.Context, addr string, chunks int, round string, get bool) (perSecond float64, err error) {
	began := time.Now()
	err = each(ctx, addr, blobConns, func(int) string { return "blobs" }, func(i int, d *device) error {
		var buf []byte
		body := make([]byte, blobBytes)
		for n := i; n < chunks && ctx.Err() == nil; n += blobConns {
			copy(body, fmt.Sprintf("%s %08d", round, n))
			sum := sha256.Sum256(body)
			path := "/v1/blobs/" + base64.RawURLEncoding.EncodeToString(sum[:]) + "?ownerId=" + d.owner
			method, sent := "PUT", body
			if get {
				method, sent = "GET", nil
			}
			var err error
			if buf, err = d.do(method, path, sent, buf); err != nil {
				return err
			}
			if get && len(buf) != blobBytes {
				return fmt.Errorf("%w: a chunk of %d bytes", errStatus, len(buf))
			}
		}
		return ctx.Err()
	})
	return float64(chunks) / time.Since(began).Seconds(), err
}

// waiting is the result of the long-poll load.
type waiting struct {
	memoryBytes float64 // the relay's resident memory per device
	wake        load.Histogram
}

// wait starts long polls for many owners, measures the relay's memory, and
// wakes all devices with one push per owner.
func wait(ctx context.Context, r *server.Server, devices int) (w waiting, err error) {
	const prefix = "waiting"
	var open []*device
	defer func() {
		for _, d := range open {
			d.close()
		}
	}()
	if err := each(ctx, r.Addr, owners, ownerOf(prefix), func(_ int, d *device) error {
		_, err := d.do("POST", "/v1/events", pushBody(nil, d.owner, 0, 1, eventBytes), nil)
		return err
	}); err != nil {
		return w, err
	}
	for i := range devices {
		d, err := dial(ctx, r.Addr, ownerOf(prefix)(i%owners), i/50)
		if err != nil {
			return w, err
		}
		open = append(open, d)
		// Send one request first, so that the baseline includes the connection's
		// memory.
		body, err := d.do("GET", "/v1/events?limit=1&ownerId="+d.owner, nil, nil)
		if err != nil {
			return w, err
		}
		var page struct{ NextCursor string }
		if err := json.Unmarshal(body, &page); err != nil {
			return w, err
		}
		d.out = []byte(page.NextCursor)
	}
	before, err := settledBytes(ctx, r)
	if err != nil {
		return w, err
	}
	for _, d := range open {
		if err := d.send("GET", "/v1/events/wait?timeout=60000&ownerId="+d.owner+"&after="+string(d.out), nil); err != nil {
			return w, err
		}
	}
	if err := r.AwaitMetric(ctx, "sluice_sync_waiting_devices", float64(devices)); err != nil {
		return w, err
	}
	after, err := settledBytes(ctx, r)
	if err != nil {
		return w, err
	}
	w.memoryBytes = float64(after-before) / float64(devices)
	w.wake, err = wakeAll(ctx, r.Addr, prefix, open)
	return w, err
}

// settledBytes returns the relay's resident memory once it is stable.
func settledBytes(ctx context.Context, r *server.Server) (last int64, err error) {
	for range 20 {
		if err := client.Pause(ctx, 500*time.Millisecond); err != nil {
			return 0, err
		}
		now, err := r.RSSBytes()
		if err != nil || max(now-last, last-now) < 64<<10 {
			return now, err
		}
		last = now
	}
	return last, nil
}

// wakeAll pushes one event per owner and returns the devices' wake latencies.
func wakeAll(ctx context.Context, addr, prefix string, open []*device) (h load.Histogram, err error) {
	took := make([]time.Duration, len(open))
	errs := make([]error, len(open))
	var group sync.WaitGroup
	var pushed [owners]atomic.Int64
	for i, d := range open {
		group.Go(func() {
			_, errs[i] = d.receive(nil)
			took[i] = time.Duration(time.Now().UnixNano() - pushed[i%owners].Load())
		})
	}
	err = each(ctx, addr, owners, ownerOf(prefix), func(i int, d *device) error {
		pushed[i].Store(time.Now().UnixNano())
		_, err := d.do("POST", "/v1/events", pushBody(nil, d.owner, 1, 1, eventBytes), nil)
		return err
	})
	if err != nil {
		return h, err
	}
	group.Wait()
	for _, d := range took {
		h.Record(d)
	}
	return h, errors.Join(errs...)
}
