package device

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// sharedFile is a file that device a attached and synced. b has its manifest.
type sharedFile struct {
	t    *testing.T
	h    *house
	a, b *Device
	data []byte
	m    synccrypt.Manifest
}

func shareFile(t *testing.T) *sharedFile {
	t.Helper()
	h, key := newHouse(t), newKey(t)
	s := &sharedFile{t: t, h: h, a: newTestDevice(t, key, "a", h), b: newTestDevice(t, key, "b", h), data: bytesOf(1, 50_000)}
	s.m = attach(t, s.a, s.data)
	syncAll(t, s.a, s.b)
	return s
}

// write sets the file's row on d, nil to delete it, with the clock ahead by lead.
func (s *sharedFile) write(d *Device, m *synccrypt.Manifest, lead time.Duration) {
	s.t.Helper()
	e := devicestore.Edit{Key: devicestore.Key{Table: blobTable, ID: s.m.BlobID}}
	var err error
	if m != nil {
		e.Data, err = m.Append(nil)
	}
	if err == nil {
		_, err = d.store.Write(time.Now().Add(lead), e)
	}
	if err != nil {
		s.t.Error(err)
	}
}

func (s *sharedFile) atRelay(m synccrypt.Manifest) bool {
	s.t.Helper()
	f, err := s.a.fetcherOf(&m)
	if err != nil {
		s.t.Fatal(err)
	}
	there, err := f.sources[0].r.headBlob(s.t.Context(), m.Chunks[0].Hash)
	if err != nil {
		s.t.Fatal(err)
	}
	return there
}

// want checks whether the relay and device a hold the chunk.
func (s *sharedFile) want(atRelay, onA bool) {
	s.t.Helper()
	if there, here := s.atRelay(s.m), s.a.chunks().holdsAll(&s.m); there != atRelay || here != onA {
		s.t.Fatalf("at the relay %v, on a %v; want %v, %v", there, here, atRelay, onA)
	}
}

// hideFeatures makes the relay look like one without optional routes or a clock.
func (s *sharedFile) hideFeatures() {
	s.h.set(func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/health" {
			return false
		}
		_, _ = io.WriteString(w, `{"ok":true}`)
		return true
	}, nil)
}

// TestDeleteFreesChunks: D53.
func TestDeleteFreesChunks(t *testing.T) {
	s := shareFile(t)
	kept := attach(t, s.a, []byte("kept"))
	s.write(s.b, nil, 0)
	syncAll(t, s.b)
	s.want(false, true)
	if used := soleRelay(t, s.b).UsedBytes; used >= s.m.ByteSize {
		t.Errorf("status shows %d bytes", used)
	}
	syncAll(t, s.a, s.b)
	s.want(false, false)
	wantBlob(t, s.b, kept.BlobID, []byte("kept"))
}

// Covers D53.
func TestFullQuotaCanBeFreed(t *testing.T) {
	for _, mode := range []string{"sync", "follow"} {
		t.Run(mode, func(t *testing.T) {
			s := shareFile(t)
			s.h.again(false, "MAX_OWNER_BYTES=50000")
			next := attach(t, s.a, bytesOf(2, 30_000))
			if _, err := s.a.Sync(t.Context(), SyncOptions{}); err == nil {
				t.Fatal("the quota is not full")
			}
			s.write(s.a, nil, 0)
			done := func() bool { rel := soleRelay(t, s.a); return rel.Unsent+rel.Blobs == 0 }
			if mode == "sync" {
				syncAll(t, s.a)
			} else {
				follow(t, s.a, -1)
				poll.Until(t, "everything is sent", done)
			}
			s.want(false, false)
			if !done() || !s.atRelay(next) {
				t.Errorf("not everything is sent: %+v", soleRelay(t, s.a))
			}
		})
	}
}

// Covers D53.
func TestDeletionWaitsForRoute(t *testing.T) {
	s := shareFile(t)
	s.hideFeatures()
	s.write(s.a, nil, 0)
	syncAll(t, s.a)
	s.want(true, false)
	s.h.set(nil, nil)
	syncAll(t, openAgain(t, s.a))
	s.want(false, false)
}

// Covers D53.
func TestNewerManifestKeepsChunks(t *testing.T) {
	for name, lead := range map[string]time.Duration{"live": time.Minute, "deferred": time.Hour} {
		t.Run(name, func(t *testing.T) {
			s := shareFile(t)
			s.write(s.a, nil, 0)
			s.hideFeatures()
			s.write(s.b, &s.m, lead)
			syncAll(t, s.b)
			s.h.set(nil, nil)
			syncAll(t, s.a)
			s.want(true, true)
		})
	}
}

// Covers D53.
func TestNothingIsFreedWhileEventsAreMissing(t *testing.T) {
	s := shareFile(t)
	s.write(s.a, nil, 0)
	s.write(s.b, &s.m, time.Minute)
	syncAll(t, s.b)
	s.h.set(nil, func(r *http.Response) error {
		body, err := io.ReadAll(r.Body)
		err = errors.Join(err, r.Body.Close())
		r.Body = io.NopCloser(bytes.NewReader(bytes.Replace(body, []byte(`"ciphertext"`), []byte(`"ciphertexx"`), 1)))
		return err
	})
	if _, err := s.a.Sync(t.Context(), SyncOptions{}); !errors.Is(err, ErrMissing) {
		t.Fatal(err)
	}
	s.want(true, true)
}

// TestWinningManifestIsUploadedAgain: D54.
func TestWinningManifestIsUploadedAgain(t *testing.T) {
	s := shareFile(t)
	s.write(s.b, nil, 0)
	s.write(s.a, &s.m, time.Minute)
	// a checks its chunk before b deletes it, and pushes the manifest afterwards.
	if err := s.a.newLink(soleRelay(t, s.a), true, nil).blobs(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	syncAll(t, s.b)
	s.want(false, true)
	syncAll(t, s.a, s.b)
	wantBlob(t, s.b, s.m.BlobID, s.data)
}

// Covers D53.
func TestLateUploadIsFreed(t *testing.T) {
	s := shareFile(t)
	s.write(s.b, nil, 0)
	s.h.again(true)
	syncAll(t, s.b)
	puts := s.h.puts.Load()
	syncAll(t, s.a) // refills the wiped relay before it sees the deletion
	if s.h.puts.Load() == puts {
		t.Error("nothing was uploaded late")
	}
	s.want(false, false)
}

func TestUploadOvertakenByDeletion(t *testing.T) {
	s := shareFile(t)
	s.m = attach(t, s.a, s.data)
	other := s.a.newLink(soleRelay(t, s.a), true, nil)
	overtake := sync.OnceFunc(func() {
		s.write(s.a, nil, 0)
		if freed, err := other.free(t.Context()); !freed || err != nil {
			t.Error(freed, err)
		}
	})
	s.h.set(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPut {
			overtake()
		}
		return false
	}, nil)
	syncAll(t, s.a)
	s.want(false, false)
}

func TestPurgeFreesChunksThatWereNeverQueued(t *testing.T) {
	s := shareFile(t)
	s.write(s.a, nil, 0)
	for _, queue := range []int64{devicestore.LocalFiles, soleRelay(t, s.a).ID} {
		if err := s.a.collect(queue, func([]string) error { return nil }); err != nil {
			t.Fatal(err)
		}
	}
	old := time.Now().Add(-2 * sweepAge)
	if err := os.Chtimes(s.a.chunks().path(s.m.Chunks[0].Hash), old, old); err != nil {
		t.Fatal(err)
	}
	if _, err := s.a.Purge(old); err != nil {
		t.Fatal(err)
	}
	syncAll(t, s.a)
	s.want(false, false)
}

// TestReuseNeedsChunks: D55.
func TestReuseNeedsChunks(t *testing.T) {
	s := shareFile(t)
	f := func(d *Device, reused bool, files int) {
		t.Helper()
		m, err := d.Attach(t.Context(), bytes.NewReader(s.data), AttachOptions{Reuse: true})
		if err != nil || (m.BlobID == s.m.BlobID) != reused || len(chunkFiles(t, d)) != files {
			t.Errorf("got %q of %q, files %q, %v", m.BlobID, s.m.BlobID, chunkFiles(t, d), err)
		}
	}
	f(s.b, true, 0)
	s.h.again(true)
	f(s.b, false, 1)
	f(s.a, true, 1)
	s.write(s.a, nil, 0)
	f(s.a, false, 2)
}
