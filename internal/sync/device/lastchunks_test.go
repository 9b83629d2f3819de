package device

import (
	"context"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// backUp copies the relay's data, and returns a function that restores it.
func (h *house) backUp() (restore func()) {
	fixture.Stop(h.t, h.relay)
	backup := h.t.TempDir()
	fixture.NoError(h.t, os.CopyFS(backup, os.DirFS(h.dir)))
	h.start()
	return func() {
		fixture.Stop(h.t, h.relay)
		h.dir = backup
		h.start()
	}
}

// syncWithout syncs while the requests that begin with a text fail.
func (h *house) syncWithout(d *Device, request string) {
	h.set(func(w http.ResponseWriter, r *http.Request) bool {
		fails := strings.HasPrefix(r.Method+" "+r.URL.Path, request)
		if fails {
			w.WriteHeader(http.StatusInternalServerError)
		}
		return fails
	}, nil)
	defer h.set(nil, nil)
	if _, err := d.Sync(h.t.Context(), SyncOptions{}); err == nil {
		h.t.Fatalf("the sync has not needed %s", request)
	}
}

// No cursor reveals these restores. Covers D54 and R4466.
func TestChunksReturnAfterARestore(t *testing.T) {
	t.Parallel()
	lateChunks := func(h *house, d *Device) {
		h.syncWithout(d, "PUT")
		defer h.backUp()()
		syncAll(h.t, d)
	}
	for name, lose := range map[string]func(*house, *Device){
		"the manifest is lost too, and an older version has sent it": func(h *house, d *Device) {
			defer h.backUp()()
			h.syncWithout(d, "GET /v1/events")
			fixture.NoError(h.t, os.Remove(d.lastChunksPath(relayOf(h.t, d).ID)))
		},
		"the manifest was not sent yet": func(h *house, d *Device) {
			defer h.backUp()()
			h.syncWithout(d, "POST /v1/events")
		},
		"the chunks came after the manifest": lateChunks,
		"many more chunks follow the restore": func(h *house, d *Device) {
			lateChunks(h, d)
			writeFiles(maxTransfers, 1)(h.t, d)
		},
		"the device follows": func(h *house, d *Device) {
			lateChunks(h, d)
			before := h.puts.Load()
			ctx, cancel := context.WithCancel(h.t.Context())
			ended := make(chan error)
			go func() { ended <- d.Follow(ctx, FollowOptions{}) }()
			if !poll.Within(patience, func() bool { return h.puts.Load() > before }) {
				h.t.Error("nothing is uploaded")
			}
			cancel()
			<-ended
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h, key, data := newHouse(t), newKey(t), bytesOf(1, chunk+1)
			a, b := newTestDevice(t, key, "a", h), newTestDevice(t, key, "b", h)
			putRow(t, a, "t", "1", `{}`)
			syncAll(t, a)
			m := attach(t, a, data)
			lose(h, a)
			syncAll(t, a, b)
			wantBlob(t, b, m.BlobID, data)
		})
	}
}

// Covers R4466.
func TestChunksBehindTheCursorAreVerifiedOnce(t *testing.T) {
	t.Parallel()
	h := newHouse(t)
	d := newTestDevice(t, newKey(t), "a", h)
	const files = maxTransfers + 1
	writeFiles(files, 10)(t, d)
	syncAll(t, d, d)
	if heads := h.heads.Load(); heads != files+maxTransfers {
		t.Errorf("%d lookups for %d chunks", heads, files)
	}
}

// Covers R4466.
func TestAnotherDevicesDeletionIsNoLoss(t *testing.T) {
	t.Parallel()
	s := shareFile(t)
	s.m = attach(t, s.a, bytesOf(2, 10))
	s.h.syncWithout(s.a, "GET /v1/events") // so it still remembers the chunk
	syncAll(t, s.b)
	s.write(s.b, nil, 0)
	syncAll(t, s.b)
	s.want(false, true)

	attach(t, s.a, bytesOf(3, 10))
	before := s.h.puts.Load()
	syncAll(t, s.a)
	if puts := s.h.puts.Load() - before; puts != 1 {
		t.Errorf("%d uploads for one new chunk", puts)
	}
}
