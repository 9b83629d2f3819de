package netloop

import (
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/sluice-relay/sluice/internal/test/poll"
)

func TestConnectionsInheritKeepAliveTimes(t *testing.T) {
	peers := make(chan *peer, 1)
	serve(t, Config{}, with(peers, nil)).dial(t)
	p := recv(t, "connection", peers)
	onLoop(t, p.l, func() {
		for _, opt := range []int{unix.TCP_KEEPIDLE, unix.TCP_KEEPINTVL} {
			if v, err := unix.GetsockoptInt(p.Transport.(*conn).fd, unix.IPPROTO_TCP, opt); v != 15 {
				t.Errorf("option %d is %d, %v, want 15", opt, v, err)
			}
		}
	})
}

func TestBacklogFollowsTheAcceptQueue(t *testing.T) {
	ln, err := listenTCP("127.0.0.1", "0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	var long atomic.Int32
	b := newBacklog(ln, &long)
	for range longBacklog {
		dialTo(t, ln.Addr())
	}
	poll.Until(t, "a long queue", func() bool { b.measure(); return long.Load() == 1 })
	nc, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_ = nc.Close()
	if b.measure(); long.Load() != 0 {
		t.Error("the queue still counts as long")
	}
}
