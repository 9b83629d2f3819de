//go:build linux && !portable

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

// readEvents is what gnet registers, level-triggered. The kernel adds the last
// two to every entry.
const readEvents = unix.EPOLLIN | unix.EPOLLPRI | unix.EPOLLERR | unix.EPOLLHUP

// enablePausing finds each reactor's epoll set by the wake-up socket in it.
func (s *Server) enablePausing() {
	sets := epollSets()
	for _, k := range s.wakeSockets {
		set, ok := sets[k.fd]
		if !ok {
			s.log.Warn("cannot pause reads without the epoll sets in /proc/self/fdinfo: " +
				"publishers that run ahead are buffered, then disconnected")
			return
		}
		k.reactor.epoll.Store(&set)
	}
}

// epollSets reads /proc to map each polled descriptor to the epoll set that contains it.
// It includes only entries whose event mask is readEvents and whose user data is the
// descriptor. That is what setReading registers when it resumes a paused connection, so
// resuming restores gnet's entry exactly.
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

func (r *reactor) canPause() bool { return r.epoll.Load() != nil }

// setReading stops or resumes the reads of c.
func (c *conn) setReading(on bool) {
	op := unix.EPOLL_CTL_DEL
	if on {
		op = unix.EPOLL_CTL_ADD
	}
	ev := unix.EpollEvent{Events: readEvents, Fd: int32(c.fd)}
	if err := unix.EpollCtl(*c.r.epoll.Load(), op, c.fd, &ev); err != nil {
		c.fail(os.NewSyscallError("epoll_ctl", err))
	}
}

// watchHangUp adds a connection whose reads are paused to the watcher, our own epoll set,
// so that we notice if it breaks: gnet no longer polls it. A connection that is waiting
// to become writable is in that set already.
func (c *conn) watchHangUp() {
	if c.ReadsPaused() && !c.armed && !c.closePending {
		c.arm()
	}
}
