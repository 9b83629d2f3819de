package cluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// leaveRoom limits the bucket to what it holds and some bytes more. With few, it is as a node
// without a reserve leaves it.
func (r rig) leaveRoom(bytes int64) {
	r.t.Helper()
	info := r.bucketStream().CachedInfo()
	info.Config.MaxBytes = int64(info.State.Bytes) + bytes
	poll.NoError(r.t, func() error {
		_, err := r.conn.client().js.UpdateStream(r.t.Context(), info.Config)
		return err
	})
}

func erasureOf(fleet string) history.Item { return history.Erasure{Batch: 1, Millis: 1}.Item(fleet) }

// Covers R3940.
func TestTotalsLeaveRoomForErasures(t *testing.T) {
	t.Parallel()
	r := openRig(t, testConfig(natstest.Start(t, 1)))
	r.leaveRoom(32 << 10)
	var err error
	for i := 0; err == nil; i++ {
		err = r.bucket.Write(t.Context(), item(fmt.Sprint(i), noise(100)))
	}
	used := r.bucketStream().CachedInfo().State.Bytes
	if !errors.Is(err, history.ErrBucketFull) || errors.Is(err, history.ErrStorageFull) || used < 29<<10 || used > 30<<10 {
		t.Fatalf("the totals have taken %d bytes; error %v", used, err)
	}
	for i := range 5 {
		r.put(erasureOf(fmt.Sprint("fleet", i)))
	}
	r.put(item("0", noise(100)), item("1", noise(50))) // neither grows
	if err := r.bucket.Write(t.Context(), item("2", noise(200))); !errors.Is(err, history.ErrBucketFull) {
		t.Errorf("an item that grows into the reserve: error %v", err)
	}
	r.leaveRoom(32 << 10)
	r.put(item("2", noise(200)))
}

// Covers R3941.
func TestAnErasureTakesTheRoomOfErasedItems(t *testing.T) {
	t.Parallel()
	for _, servers := range []int{1, 3} {
		t.Run(fmt.Sprint(servers, " servers"), func(t *testing.T) {
			t.Parallel()
			cfg := testConfig(natstest.Start(t, servers))
			a, b := openRig(t, cfg), openRig(t, cfg)
			kept, x, y := item("kept", noise(100)), item("x", noise(60)), item("y", noise(60))
			a.put(kept, x, y, item("earlier", noise(60)), item("earlier", nil))
			b.expectItems(kept, x, y)
			a.leaveRoom(1)

			// The marker of an earlier day is enough, as are the items of a small fleet.
			first, second := erasureOf("first"), erasureOf("second")
			a.put(first, item("x", nil), item("y", nil), second)
			openRig(t, cfg).expectItems(kept, first, second)
			if err := a.bucket.Write(t.Context(), erasureOf(strings.Repeat("z", 500))); !errors.Is(err, history.ErrBucketFull) {
				t.Errorf("once no marker is left: error %v", err)
			}

			// The other node has seen no marker.
			a.leaveRoom(32 << 10)
			if err := b.bucket.Write(t.Context(), x); !errors.Is(err, history.ErrBehind) {
				t.Errorf("writing over a dropped item: error %v", err)
			}
			b.expectItems(kept, first, second)
		})
	}
}

// Covers R3941.
func TestOnlyTheLastBytesOfAReplicatedBucketNeedAPurge(t *testing.T) {
	t.Parallel()
	const purge = "$JS.API.STREAM.PURGE.KV_sluice_usage"
	cfg := testConfig(natstest.Start(t, 3, fmt.Sprintf("authorization {users: [{user: u, password: p, permissions: {publish: {deny: %q}}}]}", purge)))
	cfg.User, cfg.Password = "u", "p"
	r := openRig(t, cfg)
	r.put(item("x", noise(200)))
	r.leaveRoom(1)
	if err := r.bucket.Write(t.Context(), item("x", nil)); !errors.Is(err, history.ErrBucketFull) || !strings.Contains(err.Error(), purge) {
		t.Fatalf("error %v", err)
	}
	r.leaveRoom(170) // too little for an ordinary marker
	r.put(item("x", nil), erasureOf("acme"))
	r.awaitMessages(1)
}
