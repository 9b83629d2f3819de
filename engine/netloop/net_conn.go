//go:build unix && (!linux || portable)

package netloop

import (
	"errors"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// connDriver is the net driver's part of a conn. Only the loop closes nc, so
// conn.fd stays valid until then.
type connDriver struct {
	// Immutable once registered.
	nc  net.Conn
	raw syscall.RawConn

	// Guarded by the reactor's readyMu.
	queued bool
}

// writeCall holds the argument and results of one write, which a closure would
// allocate each time.
type writeCall struct {
	call func(fd uintptr) // write, bound once
	p    []byte
	n    int
	err  error
}

func (w *writeCall) write(fd uintptr) { w.n, w.err = writeSocket(int(fd), w.p) }

// send writes without blocking. It uses RawConn.Control, because RawConn.Write
// would wait for the lock that the goroutine of arm holds.
func (c *conn) send(p []byte) (int, error) {
	w := &c.r.out
	w.p = p
	err := c.raw.Control(w.call)
	w.p = nil
	if err != nil {
		return 0, err
	}
	return w.n, w.err
}

// arm starts a goroutine that reports once that c is writable, broken or closed.
func (c *conn) arm() {
	go func() {
		_ = c.raw.Write(isWritable) // it fails only after the close
		c.r.noteWritable(c)
	}()
}

func (c *conn) open() {
	c.r.meter.enter()
	defer c.r.meter.leave()
	c.opened = true
	c.r.open[c] = struct{}{}
	if !c.callAccept() {
		c.Abort()
	}
	go c.watch()
}

// watch notifies the loop whenever the socket gets input, a FIN or an error, until it
// is closed. It reads nothing itself, so a connection needs no buffer, and pausing
// reads need not interrupt it. The runtime's poller is edge-triggered: it reports each
// change once, so the loop must keep reading until a read would block.
func (c *conn) watch() {
	err := c.raw.Read(func(uintptr) (done bool) {
		c.r.notify(c)
		return false
	})
	if !errors.Is(err, net.ErrClosed) {
		c.r.loop.PostOrLater(func() { c.fail(err) })
	}
}

// examine reads from c once, or checks whether c has broken if its reads are paused.
func (c *conn) examine() {
	c.r.meter.enter()
	defer c.r.meter.leave()
	switch {
	case c.closePending || c.closed:
	case c.ReadsPaused():
		c.checkHangUp()
	default:
		c.read()
	}
}

func (c *conn) read() {
	n, err := unix.Read(c.fd, c.r.buf)
	switch {
	case err == unix.EAGAIN:
		return
	case err == unix.EINTR:
	case err != nil:
		c.fail(os.NewSyscallError("read", err))
	case n > 0:
		c.deliver(c.r.buf[:n])
	case c.outlivesInput():
		c.input = inputEnded
	default:
		c.Close()
	}
	c.r.notify(c) // more input, a FIN or a reset may have come with the same edge
}

// setReading stops or resumes the reads of c. Stopping needs no action, because the loop
// checks for a pause before each read (see examine). Resuming queues c for the loop to
// read, because the runtime's poller will not report input again that arrived during the
// pause.
func (c *conn) setReading(on bool) {
	if on {
		c.r.notify(c)
	}
}

// watchHangUp has nothing to start: watch also reports while c is not being read.
func (c *conn) watchHangUp() {}

// closeNow ends c and closes its socket, which ends its goroutines.
func (c *conn) closeNow() {
	c.end(nil)
	_ = c.nc.Close()
}

// unwatch forgets c, whose end has begun.
func (c *conn) unwatch() { delete(c.r.open, c) }
