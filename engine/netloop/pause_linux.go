package netloop

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// gnet cannot pause a connection, so this file takes the socket out of gnet's
// epoll set and puts it back. Clearing its events with EPOLL_CTL_MOD would lose
// input: gnet closes a socket that reports only a hang-up, without reading it.
// TestPauseHoldsSenderBack fails if a gnet upgrade breaks this.

const (
	// readEvents is what gnet registers, level-triggered. The kernel adds the
	// last two to every entry.
	readEvents = unix.EPOLLIN | unix.EPOLLPRI | unix.EPOLLERR | unix.EPOLLHUP
	// pausedAckMillis is how long a paused peer may leave output or keep-alive
	// probes unacknowledged. It replaces the protocols' silence timeouts, which
	// cannot see the peer's input.
	pausedAckMillis = 90_000
)

// enablePausing finds each reactor's epoll set by the keeper socket in it.
func (s *Server) enablePausing() {
	sets := epollSets()
	for _, k := range s.keepers {
		set, ok := sets[k.fd]
		if !ok {
			s.log.Warn("cannot pause reads without the epoll sets in /proc/self/fdinfo: " +
				"publishers that run ahead are buffered, then disconnected")
			return
		}
		k.reactor.epoll.Store(&set)
	}
}

// epollSets maps descriptors to their epoll sets. It includes only entries that
// PauseReads would restore exactly.
func epollSets() map[int]int {
	sets := map[int]int{}
	files, _ := os.ReadDir("/proc/self/fdinfo")
	for _, f := range files {
		set, _ := strconv.Atoi(f.Name())
		info, _ := os.ReadFile("/proc/self/fdinfo/" + f.Name()) // it may be closed by now
		for line := range strings.Lines(string(info)) {
			var fd, events, data uint64
			_, err := fmt.Sscanf(line, "tfd: %d events: %x data: %x", &fd, &events, &data)
			if err == nil && events == readEvents && data == fd {
				sets[int(fd)] = set
			}
		}
	}
	return sets
}

// ReadsPaused implements loop.Pauser.
func (c *conn) ReadsPaused() bool { return c.input == inputPaused || c.input == inputEnded }

// PauseReads implements loop.Pauser.
func (c *conn) PauseReads(pause bool) {
	switch {
	case c.doomed || c.closed || c.r.epoll.Load() == nil:
	case pause && c.input == inputOpen:
		c.setInput(inputPaused, unix.EPOLL_CTL_DEL, pausedAckMillis)
		c.watchHangUp()
	case !pause && c.input == inputPaused:
		c.setInput(inputOpen, unix.EPOLL_CTL_ADD, 0)
	}
}

func (c *conn) setInput(state inputState, op, ackMillis int) {
	c.input = state
	// This fails for Unix sockets, whose peers cannot vanish silently.
	_ = unix.SetsockoptInt(c.fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, ackMillis)
	ev := unix.EpollEvent{Events: readEvents, Fd: int32(c.fd)}
	if err := unix.EpollCtl(*c.r.epoll.Load(), op, c.fd, &ev); err != nil {
		c.fail(os.NewSyscallError("epoll_ctl", err))
	}
}

// watchHangUp has the watcher report when a connection that is not being read
// breaks. Waiting for writability includes that.
func (c *conn) watchHangUp() {
	if c.ReadsPaused() && !c.armed && !c.doomed {
		c.arm()
	}
}

// checkHangUp handles an event of the watcher for a connection that is not
// being read.
func (c *conn) checkHangUp() {
	n, _ := unix.Poll([]unix.PollFd{{Fd: int32(c.fd)}}, 0)
	switch {
	case n <= 0:
		c.watchHangUp()
	case c.input == inputEnded:
		c.Close()
	default:
		c.setInput(inputBroken, unix.EPOLL_CTL_ADD, 0)
	}
}
