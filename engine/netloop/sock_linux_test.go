package netloop

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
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

// needSocketCounters skips the test under an emulator that returns only the first
// four bytes of TCP_INFO and SO_MEMINFO, as QEMU 7.2 does.
func needSocketCounters(t *testing.T) {
	t.Helper()
	if len(emulator) == 0 {
		return
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if info, _ := memoryInfo(fd); info[unix.SK_MEMINFO_SNDBUF] == 0 {
		t.Skip("the emulator does not pass on a socket's counters")
	}
}

func TestBacklogFollowsTheAcceptQueue(t *testing.T) {
	needSocketCounters(t)
	ln, err := listenTCP("127.0.0.1", "0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	var all backlogs
	b := newBacklog(ln, &all)
	for range longBacklog {
		dialTo(t, ln.Addr())
	}
	poll.Until(t, "a long queue", func() bool { b.measure(); return all.long.Load() == 1 })
	nc, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_ = nc.Close()
	b.measure()
	if all.long.Load() != 0 {
		t.Error("the queue still counts as long")
	}
}

func TestOverflowsAreCountedOnce(t *testing.T) {
	needSocketCounters(t)
	ln, err := listenTCP("127.0.0.1", "0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	var all backlogs
	b := newBacklog(ln, &all)
	const limit = 2
	_ = b.raw.Control(func(fd uintptr) { err = unix.Listen(int(fd), limit) })
	if err != nil {
		t.Fatal(err)
	}
	await := func(what string, done func(fd int) bool) {
		poll.Until(t, what, func() (ok bool) {
			_ = b.raw.Control(func(fd uintptr) { ok = done(int(fd)) })
			return ok
		})
	}
	for range limit {
		dialTo(t, ln.Addr())
	}
	// Each round fills the queue, has the kernel drop some SYNs, and accepts one.
	var want uint32
	for _, dropped := range []uint32{0, 3, 0, 1} {
		dialTo(t, ln.Addr())
		await("a full queue", func(fd int) bool {
			length, _ := acceptQueue(fd)
			return length > limit
		})
		for range dropped {
			sendSYN(t, ln.Addr().(*net.TCPAddr).Port)
		}
		want += dropped
		await("the drops", func(fd int) bool {
			drops, _ := socketDrops(fd)
			want = max(want, drops) // a stalled test may have repeated a SYN
			return drops == want
		})
		nc, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		_ = nc.Close()
		b.measure()
		if got := all.overflows.Load(); got != int64(want) {
			t.Fatalf("%d overflows, want %d", got, want)
		}
	}
	if got := all.limit.Load(); got != limit {
		t.Errorf("the limit is %d, want %d", got, limit)
	}
}

// sendSYN begins to connect to a port on loopback, and gives up.
func sendSYN(t *testing.T, port int) {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if err := unix.Connect(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: port}); err != unix.EINPROGRESS {
		t.Fatal(err)
	}
}
