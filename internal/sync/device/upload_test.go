package device

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// cutAt tells which requests of a kind are to be cut: all after the first few.
// It answers only once the first few are through, as through reports.
func cutAt(t *testing.T, few int64, kind func(*http.Request) bool, through func() int) func(*http.Request) bool {
	var asked atomic.Int64
	return func(r *http.Request) bool {
		if !kind(r) || asked.Add(1) <= few {
			return false
		}
		if !poll.Within(patience, func() bool { return through() >= int(few) }) {
			t.Error("the requests before the cut do not end")
		}
		return true
	}
}

// Covers D52.
func TestDeliveryResumes(t *testing.T) {
	h := newHouse(t)
	key := newKey(t)
	a, b := newTestDevice(t, key, "a", h), newTestDevice(t, key, "b", h)
	data := bytesOf(3, 20*chunk)
	m := attach(t, a, data)
	var before atomic.Int64
	cut := cutAt(t, 8, func(r *http.Request) bool { return r.Method == http.MethodPut }, func() int { return int(before.Load()) })
	h.set(func(_ http.ResponseWriter, r *http.Request) bool {
		if cut(r) {
			panic(http.ErrAbortHandler)
		}
		return false
	}, func(r *http.Response) error {
		if r.Request.Method == http.MethodPut {
			before.Add(1)
		}
		return nil
	})
	if _, err := a.Sync(t.Context(), SyncOptions{}); err == nil {
		t.Fatal("the cut is not told")
	}
	if n := soleRelay(t, a).Blobs; n != 1 {
		t.Errorf("%d blobs are queued after the cut", n)
	}
	var stored atomic.Int64
	h.set(nil, func(r *http.Response) error {
		if r.Request.Method == http.MethodPut && r.StatusCode == http.StatusOK {
			body, err := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
			if strings.Contains(string(body), `"duplicate":true`) {
				t.Errorf("a chunk was sent twice")
			}
			stored.Add(1)
			return err
		}
		return nil
	})
	a = openAgain(t, a)
	syncAll(t, a, b)
	if n := stored.Load(); n != 20-8 {
		t.Errorf("%d chunks were sent after the cut", n)
	}
	h.set(nil, nil)
	wantBlob(t, b, m.BlobID, data)
}

// Covers D52.
func TestWipedRelayGetsChunks(t *testing.T) {
	h := newHouse(t)
	key := newKey(t)
	a, b := newTestDevice(t, key, "a", h), newTestDevice(t, key, "b", h)
	data := bytesOf(9, 5*chunk)
	m := attach(t, a, data)
	syncAll(t, a, b)
	h.again(true)
	syncAll(t, b) // has the manifest and no chunk
	syncAll(t, a)
	wantBlob(t, b, m.BlobID, data)
}

func TestLateRelayGetsChunks(t *testing.T) {
	first, late := newHouse(t), newHouse(t)
	key := newKey(t)
	a, b := newTestDevice(t, key, "a", first), newTestDevice(t, key, "b", first)
	data := bytesOf(10, 5*chunk)
	m := attach(t, a, data)
	syncAll(t, a, b)
	if err := b.AddRelay(late.proxy.URL); err != nil {
		t.Fatal(err)
	}
	syncAll(t, b)
	if late.puts.Load() != 0 {
		t.Error("chunks came from nowhere")
	}
	if _, err := b.Sync(t.Context(), SyncOptions{Blobs: true}); err != nil {
		t.Fatal(err)
	}
	syncAll(t, b)
	c := newTestDevice(t, key, "c", late)
	syncAll(t, c)
	wantBlob(t, c, m.BlobID, data)
}

func TestQuotaStopsBlobsOnly(t *testing.T) {
	f := func(reason string, setting string) {
		t.Helper()
		h := newHouse(t, setting)
		key := newKey(t)
		a, b := newTestDevice(t, key, "a", h), newTestDevice(t, key, "b", h)
		data := bytesOf(11, 4*chunk)
		m := attach(t, a, data)
		putRow(t, a, "t", "1", `{}`)
		syncFails(t, a, m.BlobID, reason)
		syncAll(t, b)
		wantRow(t, b, "t", "1", `{}`)
		s, err := a.Status()
		if err != nil {
			t.Fatal(err)
		}
		if r := s.Relays[0]; r.Blobs != 1 || r.BlobPause.Reason != "413 "+reason || r.Push.Reason != "" || r.Unsent != 0 {
			t.Errorf("status %+v, want blobs paused for %s", r, reason)
		}
		relay := soleRelay(t, a)
		puts := h.puts.Load()
		l := a.newLink(relay, false, nil)
		if err := l.blobs(t.Context(), false); err != nil || h.puts.Load() != puts {
			t.Errorf("the pause is not kept: %v", err)
		}
		if err := l.blobs(t.Context(), true); err != nil || h.puts.Load() == puts {
			t.Errorf("an explicit sync does not try: %v", err)
		}
		puts = h.puts.Load()
		attach(t, a, nil)
		if err := l.blobs(t.Context(), false); err != nil || h.puts.Load() == puts {
			t.Errorf("an attachment does not end the pause: %v", err)
		}
		h.again(false)
		syncAll(t, a, b)
		wantBlob(t, b, m.BlobID, data)
		if backoff := a.blobBackoff(relay.ID); backoff != (devicestore.Backoff{}) {
			t.Errorf("the pause is left: %+v", backoff)
		}
	}
	f("quota_exceeded", fmt.Sprintf("MAX_OWNER_BYTES=%d", 2*chunk))
	f("relay_full", fmt.Sprintf("MAX_TOTAL_BYTES=%d", 2*chunk))
	f("blob_too_large", "MAX_BLOB_BYTES=1000")
}

// Files that share the last room must not all stay incomplete. Covers R4275 and R4436.
func TestFilesThatFitAreCompleted(t *testing.T) {
	t.Parallel()
	f := func(setting string, fit int, alter func(*http.Response) error) {
		t.Helper()
		h := newHouse(t, fmt.Sprintf("%s=%d", setting, (3*fit+1)*chunk))
		h.set(nil, alter)
		d := newTestDevice(t, newKey(t), "", h)
		files := fit + 8
		for range files {
			attach(t, d, bytesOf(12, 3*chunk))
		}
		// Without the check of a Sync, as when following.
		if err := d.newLink(soleRelay(t, d), false, nil).blobs(t.Context(), true); err != nil {
			t.Fatal(err)
		}
		if whole := files - int(soleRelay(t, d).Blobs); whole != fit {
			t.Errorf("%s: %d files are complete, want %d", setting, whole, fit)
		}
	}
	const plenty = poolPlaces/3 + 2 // the room is ample at first
	f("MAX_OWNER_BYTES", plenty, nil)
	f("MAX_TOTAL_BYTES", plenty, nil)
	f("MAX_TOTAL_BYTES", 2, func(r *http.Response) error {
		r.Header.Del("Sync-Room")
		return nil
	})
}

// Otherwise each file costs a round trip. Covers R4275 and R4436.
func TestFilesOverlapWhileThereIsRoom(t *testing.T) {
	t.Parallel()
	h := newHouse(t)
	d := newTestDevice(t, newKey(t), "", h)
	putRow(t, d, "t", "1", `{}`)
	syncAll(t, d)
	first, second := attach(t, d, bytesOf(1, chunk+1)), attach(t, d, bytesOf(2, chunk+1))
	if second.BlobID < first.BlobID {
		first = second
	}
	h.set(func(_ http.ResponseWriter, r *http.Request) bool {
		isHeld := r.URL.Path == blobPath(first.Chunks[0].Hash)
		if isHeld && !poll.Within(patience, func() bool { return h.puts.Load() >= 3 }) {
			t.Error("the second file waits for the first")
		}
		return false
	}, nil)
	syncAll(t, d)
}

func TestOneBlobTooLarge(t *testing.T) {
	h := newHouse(t, "MAX_BLOB_BYTES=1000")
	d := newTestDevice(t, newKey(t), "", h)
	attach(t, d, bytesOf(13, 2000))
	const small = 8
	for range small {
		attach(t, d, bytesOf(14, 10))
	}
	syncFails(t, d, "blob_too_large")
	if r := soleRelay(t, d); r.Blobs != 1 || h.puts.Load() < small {
		t.Errorf("%d blobs are queued, %d chunks were sent", r.Blobs, h.puts.Load())
	}
}

func TestForgottenDuringDelivery(t *testing.T) {
	h := newHouse(t)
	d := newTestDevice(t, newKey(t), "", h)
	attach(t, d, bytesOf(15, 10))
	before := soleRelay(t, d)
	h.set(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPut {
			if done, err := d.store.Forget(before.ID, before.Generation, d.o.Now()); !done || err != nil {
				t.Errorf("forgotten: %v, %v", done, err)
			}
		}
		return false
	}, nil)
	l := d.newLink(before, true, nil)
	if err := l.blobs(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	if n := soleRelay(t, d).Blobs; n != 1 {
		t.Errorf("%d blobs are queued, want the one", n)
	}
}

func TestDeletedBlobLeavesTheQueue(t *testing.T) {
	h := newHouse(t)
	d := newTestDevice(t, newKey(t), "", h)
	m := attach(t, d, bytesOf(12, chunk))
	if _, err := d.Put(edit(blobTable, m.BlobID, "")); err != nil {
		t.Fatal(err)
	}
	syncAll(t, d)
	if r := soleRelay(t, d); r.Blobs != 0 || h.puts.Load() != 0 {
		t.Errorf("%d queued, %d chunks sent", r.Blobs, h.puts.Load())
	}
}

// Covers D47. A script would otherwise remove the only good copy of the file.
func TestDamagedChunkDoesNotCountAsSynced(t *testing.T) {
	h := newHouse(t)
	d := newTestDevice(t, newKey(t), "", h)
	m := attach(t, d, bytesOf(15, 10))
	attach(t, d, bytesOf(16, 10))
	path := d.chunks().path(m.Chunks[0].Hash)
	sealed, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, make([]byte, len(sealed)), 0o600); err != nil {
		t.Fatal(err)
	}
	syncFails(t, d, m.BlobID, "damaged")
	if queued := soleRelay(t, d).Blobs; queued != 1 {
		t.Errorf("%d files are queued, want only the damaged one", queued)
	}
	if err := os.WriteFile(path, sealed, 0o600); err != nil {
		t.Fatal(err)
	}
	syncAll(t, d)
}

// Another process may write the manifest just after the delivery has found none. Covers D54.
func TestManifestWrittenDuringDeliveryStaysQueued(t *testing.T) {
	d := newTestDevice(t, newKey(t), "", newHouse(t))
	m := attach(t, d, bytesOf(17, 10))
	rel, r, err := d.newLink(soleRelay(t, d), false, nil).open()
	if err != nil {
		t.Fatal(err)
	}
	v := &delivery{d: d, r: r, relay: rel, progress: func(Progress) {}}
	p := newPool(t.Context())
	err = errors.Join(v.add(t.Context(), p, &synccrypt.Manifest{BlobID: m.BlobID}), p.close())
	if queued := soleRelay(t, d).Blobs; err != nil || queued != 1 {
		t.Errorf("%d files are queued: %v", queued, err)
	}
}
