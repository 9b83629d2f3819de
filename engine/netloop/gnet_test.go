//go:build linux && !portable

package netloop

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"unsafe"

	"github.com/panjf2000/gnet/v2"
	gneterrors "github.com/panjf2000/gnet/v2/pkg/errors"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

func killLoop(r *reactor) error {
	return r.el.Execute(context.Background(), gnet.RunnableFunc(
		func(context.Context) error { return gneterrors.ErrEngineShutdown }))
}

func driverBuffered(c *conn) int { return c.g.OutboundBuffered() }

// wireDriver has nothing to add: gnet takes no part in a write.
func wireDriver(testing.TB, *conn) {}

// TestConnSize pins what a connection costs here at rest, besides what the
// reactor needs for it: a size class of the allocator.
func TestConnSize(t *testing.T) {
	if got, most := unsafe.Sizeof(conn{}), uintptr(96); got > most {
		t.Errorf("conn has %d bytes, at most %d", got, most)
	}
}

func TestDescriptorTableGrowsBeforeConnectionsArrive(t *testing.T) {
	s := serve(t, Config{}, echo)
	poll.Until(t, "a table for all connections", func() bool {
		status, _ := os.ReadFile("/proc/self/status")
		_, rest, _ := strings.Cut(string(status), "FDSize:")
		var size int
		if _, err := fmt.Sscan(rest, &size); err != nil {
			t.Skipf("cannot read the table's size: %v", err)
		}
		return size >= min(s.Limits().Conns, maxPresized)
	})
}

func TestReadingContinuesWithoutEpollSet(t *testing.T) {
	var got []byte
	s, c, p := pausedPeer(t, &got)
	onLoop(t, p.l, func() {
		p.pause(false)
		s.reactors[0].epoll.Store(nil)
		p.pause(true)
	})
	send(t, c, "more")
	_ = c.Close()
	if err := recv(t, "closed", p.closed); err != nil || string(got) != "more" {
		t.Errorf("read %q, closed with %v", got, err)
	}
}

func TestWatcherDropsStale(t *testing.T) {
	w := &watcher{conns: map[int32]*conn{}}
	c := &conn{gen: 8}
	w.conns[5] = c
	for _, tc := range []struct {
		fd, gen int32
		want    *conn
	}{{5, 8, c}, {5, 7, nil}, {6, 8, nil}} {
		if got := w.find(tc.fd, tc.gen); got != tc.want {
			t.Errorf("find(%d, %d) = %v", tc.fd, tc.gen, got)
		}
	}
}
