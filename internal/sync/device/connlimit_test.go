package device

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// through returns a device whose requests go to one address.
func through(t *testing.T, key, name, network, address string) *Device {
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, address)
	}}
	t.Cleanup(transport.CloseIdleConnections)
	d := makeDevice(t, key, name, Options{Transport: transport, PushEvents: 10, PullEvents: 10})
	join(t, d, "http://relay.test")
	return d
}

// copyEverything has one device send rows and files, and another receive them, each in one Sync.
func copyEverything(t *testing.T, network, address string) {
	key := owner(t)
	a, b := through(t, key, "a", network, address), through(t, key, "b", network, address)
	writeRows(40)(t, a)
	writeFiles(12, 100)(t, a)
	writeFiles(2, chunk+1)(t, a)
	synced(t, a)
	a.forgetPeers(func(string) bool { return false })
	if _, err := b.Sync(t.Context(), SyncOptions{Blobs: true}); err != nil || len(chunkFiles(t, b)) != 16 {
		t.Errorf("%d chunks have arrived: %v", len(chunkFiles(t, b)), err)
	}
}

// Covers R4271.
func TestSyncWorksBehindNginxsLimit(t *testing.T) {
	t.Parallel()
	relaytest.EachConnLimit(t, func(t *testing.T, front func(string) string) {
		copyEverything(t, "unix", strings.TrimPrefix(front(newHouse(t).relay.Addr()), "unix:"))
	})
}

// Covers R4271.
func TestSyncWorksAtTheLimitOfAnAddress(t *testing.T) {
	t.Parallel()
	copyEverything(t, "tcp", newHouse(t, "SLUICE_MAX_CONNS_PER_IP=1").relay.Addr())
}

// Covers R4464.
func TestLongPollGivesWay(t *testing.T) {
	t.Parallel()
	h := newHouse(t, "SLUICE_MAX_CONNS_PER_IP=1")
	d := through(t, owner(t), "a", "tcp", h.relay.Addr())
	put(t, d, "first", "x")
	synced(t, d)
	rel, r, err := d.newLink(relayOf(t, d), false, nil).open()
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	wait := func() {
		_, _, err := r.wait(t.Context(), rel.Cursor, 10, patience)
		ended <- err
	}
	go wait()
	poll.Within(patience, func() bool {
		_, err = r.status(t.Context())
		return err != nil || len(ended) > 0
	})
	if end := <-ended; err != nil || !errors.Is(end, errGaveWay) {
		t.Errorf("the request: %v; the long poll: %v", err, end)
	}
	wait()
	if end := <-ended; !errors.Is(end, errGaveWay) {
		t.Errorf("the next long poll: %v", end)
	}
}
