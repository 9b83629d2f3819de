package device

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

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

// holdLongPoll returns once a long poll has its connection. The channel gets the poll's error.
func holdLongPoll(ctx context.Context, r *remote, cursor string) <-chan error {
	connected, hasConnection := context.WithCancel(ctx)
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { hasConnection() }}
	ended := make(chan error, 1)
	go func() {
		defer hasConnection()
		_, _, err := r.wait(httptrace.WithClientTrace(ctx, trace), cursor, 10, patience)
		ended <- err
	}()
	<-connected.Done()
	return ended
}

// syncedRemote returns the relay and the cursor of a device that has nothing left to pull.
func syncedRemote(t *testing.T, d *Device) (r *remote, cursor string) {
	put(t, d, "first", "x")
	synced(t, d)
	rel, r, err := d.newLink(relayOf(t, d), false, nil).open()
	if err != nil {
		t.Fatal(err)
	}
	return r, rel.Cursor
}

// Covers R4464.
func TestLongPollGivesWay(t *testing.T) {
	t.Parallel()
	h := newHouse(t, "SLUICE_MAX_CONNS_PER_IP=1")
	r, cursor := syncedRemote(t, through(t, owner(t), "a", "tcp", h.relay.Addr()))
	r.concurrency.crowded = time.Time{} // the sync may have met the limit
	// The long poll itself may be refused, if the sync has left a second connection.
	poll.Until(t, "the long poll has kept a request out", func() bool {
		ended := holdLongPoll(t.Context(), r, cursor)
		_, err := r.status(t.Context())
		if end := <-ended; err != nil || !errors.Is(end, errGaveWay) {
			t.Fatalf("the request: %v; the long poll: %v", err, end)
		}
		return !r.concurrency.crowded.IsZero()
	})
	if end := <-holdLongPoll(t.Context(), r, cursor); !errors.Is(end, errGaveWay) {
		t.Errorf("the next long poll: %v", end)
	}
}

// Covers R4464.
func TestLongPollResumesAfterAGatewaysOutage(t *testing.T) {
	t.Parallel()
	relay := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: newHouse(t).relay.Addr()})
	relay.ErrorLog = log.New(io.Discard, "", 0)
	var isDown atomic.Bool
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if isDown.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		relay.ServeHTTP(w, request)
	}))
	t.Cleanup(gateway.Close)
	r, cursor := syncedRemote(t, through(t, owner(t), "a", "tcp", gateway.Listener.Addr().String()))

	// Once requests have overlapped, a refusal may be due to a connection that has just closed.
	ctx, cancel := context.WithCancel(t.Context())
	ended := holdLongPoll(ctx, r, cursor)
	if _, err := r.status(ctx); err != nil {
		t.Error(err)
	}
	cancel()
	<-ended

	isDown.Store(true)
	if _, _, err := r.wait(t.Context(), cursor, 10, patience); err == nil {
		t.Error("the long poll has passed a gateway without a relay")
	}
	isDown.Store(false)
	if _, _, err := r.wait(t.Context(), cursor, 10, time.Second); err != nil {
		t.Errorf("the long poll after the outage: %v", err)
	}
}
