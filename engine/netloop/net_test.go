//go:build unix && (!linux || portable)

package netloop

import (
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

func killLoop(r *reactor) error { return r.loop.Post(runtime.Goexit) }

// driverBuffered returns what the loop still holds of the last write.
func driverBuffered(c *conn) int { return len(c.r.out.p) }

// wireDriver lets c write to its descriptor without a server.
func wireDriver(tb testing.TB, c *conn) {
	tb.Helper()
	fd, err := duplicate(c.fd)
	if err != nil {
		tb.Fatal(err)
	}
	f := os.NewFile(uintptr(fd), "wired")
	tb.Cleanup(func() { _ = f.Close() })
	if c.raw, err = f.SyscallConn(); err != nil {
		tb.Fatal(err)
	}
	c.r.out.call = c.r.out.write
}

// A connection that waits for writability has a second goroutine, which neither
// holds up a write nor outlives the close. Covers R990.
func TestWriteDoesNotWaitForTheArmedGoroutine(t *testing.T) {
	peers := make(chan *peer, 1)
	s := serve(t, Config{}, with(peers, nil))
	s.dial(t)
	p := recv(t, "connection", peers)
	chunk := make([]byte, 1<<20)
	poll.Until(t, "a goroutine that waits for room", func() bool {
		onLoop(t, p.l, func() {
			_, _ = p.Write(chunk)
			p.WantWritable()
		})
		return slices.ContainsFunc(stacks(), func(s string) bool {
			return strings.Contains(s, "[IO wait") && strings.Contains(s, "RawWrite")
		})
	})
	onLoop(t, p.l, func() {
		if _, err := p.Write(chunk); err != nil {
			t.Errorf("Write = %v", err)
		}
		p.Close()
	})
	wantErr(t, "OnClose", recv(t, "OnClose", p.closed), nil)
}
