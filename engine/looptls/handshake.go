package looptls

import (
	"container/list"
	"crypto/tls"
	"errors"
	"iter"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// helloBytes bounds what a peer may send in a handshake. A ClientHello with a
	// post-quantum key has 2 KB, and no client certificate is asked for.
	helloBytes = 32 << 10
	// heldBytes bounds the input that waits for a step. Reading pauses at a quarter
	// of it.
	heldBytes = 128 << 10
)

var (
	errLongHello = errors.New("looptls: handshake too long")
	errPanic     = errors.New("looptls: panic in the handshake")
	errLeft      = errors.New("looptls: the peer left")
)

const plainHint = "This port needs TLS. Use https:// or wss://.\n"

// plainAnswer is sent, unencrypted, to a peer that does not begin with TLS.
var plainAnswer = []byte("HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\n" +
	"Connection: close\r\nContent-Length: " + strconv.Itoa(len(plainHint)) + "\r\n\r\n" + plainHint)

type state uint8

const (
	waiting state = iota // for the peer
	queued               // for a step
	running              // a step
	refused              // plainAnswer is sent; the peer is to close
)

// handshake is the state of a connection until it is established.
type handshake struct {
	// Owned by the loop.
	state      state
	started    bool // it has had a step, so it has a coroutine
	counted    bool // its result is in Stats
	inputEnded bool
	held       []byte        // input for the next step
	received   int           // bytes
	charged    int           // its part of worker.chargedBytes
	since      time.Time     // of the last change of state
	place      *list.Element // in worker.listOf; nil once it has left

	// Owned by the job while the state is running, otherwise by the loop.
	pipe   pipe
	in     []byte
	read   int // bytes that crypto/tls has been given
	resume func() (struct{}, bool)
	tls    *tls.Conn // set on success
	proto  string
	err    error

	// Guarded by mu, so that the coroutine ends even if the loop stops first.
	mu        sync.Mutex
	stop      func()
	inJob     bool
	abandoned bool
}

// shake takes input during the handshake. A peer gets a coroutine only after it
// has sent a whole record.
func (c *conn) shake(p []byte) {
	hs := c.hs
	if hs.received == 0 && len(p) > 0 && p[0] != typeHandshake {
		hs.state = refused
		c.count(&c.w.notTLS, nil)
		_, _ = c.Socket.Write(plainAnswer) // a new socket has room
		c.Socket.CloseWrite()
	}
	hs.received += len(p)
	if hs.received > helloBytes+heldBytes {
		c.failHandshake(errLongHello, nil)
		return
	}
	if hs.state == refused {
		return
	}
	hs.held = append(hs.held, p...)
	record, _, err := cutRecord(hs.held)
	switch {
	case hs.state != waiting:
		c.PauseReads(len(hs.held) >= heldBytes/4)
	case err != nil:
		c.failHandshake(err, nil)
	case record != nil:
		c.w.enqueue(c)
	}
	c.w.charge(c)
}

// step runs the handshake until it needs more input or ends. It is a job.
func (c *conn) step() {
	hs := c.hs
	hs.mu.Lock()
	if hs.inJob = !hs.abandoned; hs.inJob && hs.resume == nil {
		hs.resume, hs.stop = iter.Pull(c.run)
	}
	run := hs.inJob
	hs.mu.Unlock()
	if !run {
		return
	}
	hs.resume()
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.inJob = false
	if hs.abandoned {
		hs.stop()
	}
}

// run is the coroutine.
func (c *conn) run(yield func(struct{}) bool) {
	hs := c.hs
	defer func() {
		if value := recover(); value != nil {
			hs.err = errPanic
			c.w.loop.CountPanic(value)
		}
	}()
	hs.pipe.await = func() error { return hs.await(yield) }
	c.wire.pipe = &hs.pipe
	t := tls.Server(&c.wire, c.w.tls)
	if hs.err = t.Handshake(); hs.err == nil {
		hs.tls, hs.proto = t, t.ConnectionState().NegotiatedProtocol
	}
}

// await implements pipe.await.
func (hs *handshake) await(yield func(struct{}) bool) (err error) {
	for {
		hs.pipe.record, hs.in, err = cutRecord(hs.in)
		hs.read += len(hs.pipe.record)
		switch {
		case hs.read > helloBytes:
			return errLongHello
		case err != nil || hs.pipe.record != nil:
			return err
		case !yield(struct{}{}):
			return net.ErrClosed
		}
	}
}

// stepped continues on the loop after a step.
func (c *conn) stepped() {
	hs := c.hs
	if c.closing {
		return
	}
	out, rest := hs.pipe.out, slices.Concat(hs.in, hs.held)
	hs.pipe.out = nil
	hs.pipe.record = nil
	hs.in = nil
	hs.held = nil
	if hs.err != nil {
		c.failHandshake(hs.err, out)
		return
	}
	_ = c.send(out)
	c.PauseReads(false)
	if hs.tls == nil {
		hs.received -= len(rest) // shake counts it again
		c.w.setState(c, waiting)
	} else {
		c.establish()
	}
	c.OnData(rest)
	if hs.inputEnded && !c.OnInputEnd() {
		c.Socket.Close()
	}
}

func (c *conn) establish() {
	hs := c.hs
	c.count(&c.w.completed, nil)
	c.w.remove(c)
	c.hs = nil
	c.tls = hs.tls
	c.wire.pipe = &c.w.pipe
	if slices.Contains(c.w.cfg.ExtraProtos, hs.proto) {
		c.Close()
	}
}

func (c *conn) failHandshake(err error, alert []byte) {
	c.count(&c.w.failed, err)
	c.fail(alert)
}

// count records the result of the handshake, unless it has one.
func (c *conn) count(result *atomic.Int64, err error) {
	if c.hs.counted {
		return
	}
	c.hs.counted = true
	result.Add(1)
	if err != nil {
		c.w.cfg.Log.Debug("TLS handshake failed", "peer", c.RemoteAddr(), "error", err)
	}
}

// abandonHandshake ends the coroutine of a closed connection, now or after its
// step. A peer that sent nothing, such as a health check, has not failed.
func (c *conn) abandonHandshake() {
	hs := c.hs
	if hs.received > 0 && !c.closing {
		c.count(&c.w.failed, errLeft)
	}
	c.w.remove(c)
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.abandoned = true
	if !hs.inJob && hs.stop != nil {
		hs.stop()
	}
}
