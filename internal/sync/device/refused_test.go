package device

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// putAll writes the rows prefix0, prefix1, ... with size bytes of text each, or
// deletes them if size is 0.
func putAll(t *testing.T, d *Device, prefix string, count, size int) {
	t.Helper()
	edits := make([]devicestore.Edit, count)
	for i := range edits {
		edits[i].Key = note(fmt.Sprint(prefix, i))
		if size > 0 {
			edits[i].Data = []byte(`{"text":"` + strings.Repeat("x", size) + `"}`)
		}
	}
	if _, err := d.Put(edits...); err != nil {
		t.Fatal(err)
	}
}

// syncFails wants a Sync to fail with an error that has all the texts.
func syncFails(t *testing.T, d *Device, texts ...string) {
	t.Helper()
	_, err := d.Sync(t.Context(), SyncOptions{})
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Fatalf("got %v, want an error with %s", err, text)
		}
	}
}

// limitBodies makes the proxy refuse large requests as nginx does, and counts the
// refusals.
func (h *house) limitBodies(limit int64) *atomic.Int64 {
	var count atomic.Int64
	h.set(func(w http.ResponseWriter, r *http.Request) bool {
		if r.ContentLength <= limit {
			return false
		}
		count.Add(1)
		say(413, "<html><head><title>413 Request Entity Too Large</title></head></html>")(w, r, nil)
		return true
	}, nil)
	return &count
}

// D44, S23b: the owner is over the limit, so not even a tombstone fits. The first
// deletions free nothing, because their rows never reached the relay.
func TestDeletingRowsMakesRoom(t *testing.T) {
	for code, setting := range map[string]string{"quota_exceeded": "MAX_OWNER_BYTES", "relay_full": "MAX_TOTAL_BYTES"} {
		t.Run(code, func(t *testing.T) {
			t.Parallel()
			h, key := newHouse(t), newKey(t)
			a, b := newTestDevice(t, key, "a", h), newTestDevice(t, key, "b", h)
			putAll(t, a, "old", 10, 20_000)
			syncAll(t, a)
			h.again(false, setting+"=260000")
			put(t, a, "new", "1")
			putAll(t, a, "unsent", 200, 10)
			file := attach(t, a, bytesOf(1, 10_000))
			syncFails(t, a, `row notes "new"`, code, file.BlobID)
			putAll(t, a, "unsent", 200, 0)
			putAll(t, a, "old", 8, 0)
			syncAll(t, a, b)
			has(t, b, "new", "1")
			has(t, b, "old0", "")
			has(t, b, "unsent0", "")
			wantBlob(t, b, file.BlobID, bytesOf(1, 10_000))
		})
	}
}

// Covers D44.
func TestDeletionsGoFirstAndPointlessEditsStay(t *testing.T) {
	d, s, _ := scripted(t, Options{})
	var batches [][]string
	s.on("push", func(w http.ResponseWriter, r *http.Request, body []byte) {
		var ids []string
		for _, e := range pushed(body) {
			ids = append(ids, named(e))
		}
		batches = append(batches, ids)
		take(w, r, body)
	})
	kept := put(t, d, "kept", "1")
	put(t, d, "gone", "1")
	deletion := put(t, d, "gone", "")
	_, puller := loner(t, d)
	if err := puller.link.push(t.Context()); err != nil {
		t.Fatal(err)
	}
	want := [][]string{{deletion.HLC}, {kept.HLC}}
	if fmt.Sprint(batches) != fmt.Sprint(want) || relayOf(t, d).Unsent != 0 {
		t.Errorf("pushed %v, want %v; %+v", batches, want, relayOf(t, d))
	}
}

// D45: a relay without room is not asked for each event.
func TestFullRelayGetsFewRequests(t *testing.T) {
	d, s, _ := scripted(t, Options{})
	s.on("push", say(413, `{"error":"quota_exceeded"}`))
	putAll(t, d, "gone", 1000, 1)
	putAll(t, d, "gone", 1000, 0)
	putAll(t, d, "n", 1000, 1)
	syncFails(t, d, "1996 more events")
	if n := s.count("push"); n > 150 {
		t.Errorf("%d requests", n)
	}
}

// D45: whichever limit refuses them, and however many they are.
func TestLargeRowsBlockNoOthers(t *testing.T) {
	for _, limit := range []string{"MAX_EVENT_BYTES", "MAX_OWNER_BYTES", "proxy"} {
		t.Run(limit, func(t *testing.T) {
			t.Parallel()
			h, key := newHouse(t), newKey(t)
			if limit == "proxy" {
				h.limitBodies(30_000)
			} else {
				h.again(false, limit+"=30000")
			}
			a, b := newTestDevice(t, key, "a", h), newTestDevice(t, key, "b", h)
			const count = 2 * maxStuck
			for i := range count {
				put(t, a, fmt.Sprint("large", i), strings.Repeat("x", 30_000))
				put(t, a, fmt.Sprint("small", i), "1")
			}
			syncFails(t, a, `row notes "large0"`, "413")
			syncAll(t, b)
			for i := range count {
				has(t, b, fmt.Sprint("small", i), "1")
			}
			putAll(t, a, "large", count, 1)
			syncAll(t, a, b)
			has(t, b, "large0", "x")
		})
	}
}

// Covers D46.
func TestProxyLimitShrinksRequests(t *testing.T) {
	t.Parallel()
	h, key := newHouse(t), newKey(t)
	refused := h.limitBodies(3000)
	a, b := newTestDevice(t, key, "a", h), newTestDevice(t, key, "b", h)
	putAll(t, a, "n", 130, 1)
	syncAll(t, a, b)
	has(t, b, "n129", "x")
	if n := refused.Load(); n == 0 || n > 6 {
		t.Errorf("%d requests were refused", n)
	}

	// The lists of streams and chunks to delete are too long as well.
	h.set(nil, nil)
	file, err := a.Attach(t.Context(), bytes.NewReader(bytesOf(1, 70)), AttachOptions{ChunkBytes: 1})
	if err != nil {
		t.Fatal(err)
	}
	putAll(t, a, "n", 130, 0)
	syncAll(t, a)
	h.limitBodies(3000)
	if n, err := a.Purge(a.o.Now().Add(devicestore.MaxAhead)); n != 130 || err != nil {
		t.Fatal(n, err)
	}
	if _, err := a.Put(edit(blobTable, file.BlobID, "")); err != nil {
		t.Fatal(err)
	}
	syncAll(t, a)
	if account, _, _ := h.account(key); account.Events > 2 || account.UsedBytes > 12_000 {
		t.Errorf("the relay still holds %+v", account)
	}
}

// D46, D47: a refused file fails the sync, but neither other files nor a re-key's
// download.
func TestRefusedFileIsNamed(t *testing.T) {
	t.Parallel()
	h, key := newHouse(t), newKey(t)
	h.limitBodies(30_000)
	a, b := newTestDevice(t, key, "a", h), newTestDevice(t, key, "b", h)
	large := attach(t, a, bytesOf(1, 40_000))
	var small []string
	for range 8 { // their ids are random, and so is their order
		small = append(small, attach(t, a, bytesOf(2, 10)).BlobID)
	}
	syncFails(t, a, large.BlobID, "413")
	if rel := soleRelay(t, a); !rel.SyncedAt.IsZero() {
		t.Errorf("it counts as synced: %+v", rel)
	}
	syncAll(t, b)
	for _, blob := range small {
		wantBlob(t, b, blob, bytesOf(2, 10))
	}
	if _, err := a.pullRows(t.Context(), nil); err != nil {
		t.Error(err)
	}
}
