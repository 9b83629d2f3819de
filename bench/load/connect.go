//go:build linux

package load

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// maxHello bounds the bytes buffered during a handshake.
	maxHello = 64 << 10

	// readsPerPace is the number of socket reads between checks of the schedule.
	readsPerPace = 64

	// maxWait bounds the delay in noticing a cancelled context.
	maxWait = 100 * time.Millisecond
)

// ConnectStats is the result of Connect.
type ConnectStats struct {
	Consumers int           // consumers that are subscribed
	Wall      time.Duration // from the first connect to the last subscription
	Latency   *Histogram    // of each consumer, from connect to subscription
}

// hello holds a connection's handshake state and any unprocessed bytes that
// followed the handshake.
type hello struct {
	begun int64 // when connect was called
	buf   []byte
	head  int // length of the answer's head, 0 until it is complete
}

// Connect adds the consumers of classes and waits until all are subscribed.
// Class indexes, as used by Load.Owners, continue across calls. Data that
// arrives before a run counts towards that run. After an error (ErrDescriptors,
// ErrRefused, ErrTimeout, or one from connect(2) or ctx) only Close may be
// called.
func (c *Client) Connect(ctx context.Context, classes []Class) (ConnectStats, error) {
	lock()
	defer c.leave()
	if err := c.admit(classes); err != nil {
		return ConnectStats{}, err
	}
	return c.connectAll(ctx, 0)
}

// Reconnect resets each consumer's connection and connects it again, at an even
// pace over the given time. No events may be due to the consumers meanwhile.
// The errors are those of Connect.
func (c *Client) Reconnect(ctx context.Context, over time.Duration) (ConnectStats, error) {
	lock()
	defer c.leave()
	if err := c.admit(nil); err != nil {
		return ConnectStats{}, err
	}
	c.dialled = 0
	c.opened = 0
	c.dialEvery = int64(over) / int64(max(len(c.consumers), 1))
	defer func() { c.dialEvery = 0 }()
	return c.connectAll(ctx, over)
}

// connectAll waits until all consumers are subscribed. The timeout begins when
// the last connect is due.
func (c *Client) connectAll(ctx context.Context, over time.Duration) (ConnectStats, error) {
	deadline := now() + int64(over+c.options.Timeout)
	for c.opened < len(c.consumers) {
		if err := c.dialMore(); err != nil {
			return c.stats, err
		}
		wait := maxWait
		if due := time.Duration(c.nextDial() - now()); due > 0 {
			wait = min(wait, due)
		} else if c.mayDial() {
			wait = 0
		}
		if err := c.turn(ctx, wait); err != nil {
			return c.stats, err
		}
		if now() > deadline {
			return c.stats, fmt.Errorf("%w: %d of %d consumers subscribed in %v", ErrTimeout, c.opened, len(c.consumers), c.options.Timeout)
		}
	}
	return c.stats, nil
}

// admit adds classes and their consumers, not dialled yet.
func (c *Client) admit(classes []Class) error {
	if c.err != nil || c.opened < len(c.consumers) {
		return errors.New("load: an earlier call failed")
	}
	count := 0
	for _, cl := range classes {
		if cl.Count < 0 || (cl.Kind != WebSocket && cl.Kind != SSE && cl.Kind != Raw) || len(cl.Request) == 0 {
			return fmt.Errorf("load: class %q: bad count, kind or request", cl.Name)
		}
		count += cl.Count
	}
	if err := checkDescriptors(count + 1); err != nil {
		return err
	}
	for _, cl := range classes {
		c.classes = append(c.classes, class{Class: cl})
		for range cl.Count {
			c.consumers = append(c.consumers, consumer{class: int32(len(c.classes) - 1)})
		}
	}
	c.stats = ConnectStats{Latency: new(Histogram)}
	c.firstDial = now()
	return nil
}

// mayDial reports whether a consumer is left to connect, within the limit on
// concurrent dials.
func (c *Client) mayDial() bool {
	return c.dialled < len(c.consumers) && (c.options.AllAtOnce || c.greeting < c.options.BatchDial)
}

// nextDial returns when the next connect is due.
func (c *Client) nextDial() int64 { return c.firstDial + int64(c.dialled)*c.dialEvery }

// dialMore starts the connections that are due.
func (c *Client) dialMore() error {
	for ; c.mayDial() && c.nextDial() <= now(); c.dialled++ {
		cn := &c.consumers[c.dialled]
		cl := &c.classes[cn.class]
		c.reset(cn)
		cn.hello, cn.parser = &hello{begun: now()}, parser{packed: cl.Packed}
		fd, err := dial(c.epoll, &c.addr, sourceOf(c.options.Subnet, c.dialled), cl.RecvBytes, int32(c.dialled))
		if err != nil {
			return fmt.Errorf("load: consumer %d (%s): %w", c.dialled, cl.Name, err)
		}
		cn.link, cn.state = newLink(fd, c.options.TLS), stateDialing
		c.greeting++
	}
	return nil
}

// turn waits for events, for at most d, and acts on them.
func (c *Client) turn(ctx context.Context, d time.Duration) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("load: %w", err)
	}
	if len(c.again) > 0 {
		d = 0
	}
	events, err := wait(c.epoll, c.events, d)
	if err != nil {
		return err
	}
	for i := range events {
		if i%readsPerPace == readsPerPace-1 || (c.run != nil && c.run.room) {
			c.pace()
		}
		c.ready(events[i].Fd, events[i].Events)
	}
	return c.readAgain()
}

// readAgain reads the sockets that were left with bytes in them (LOAD-4), once.
func (c *Client) readAgain() error {
	pending := c.again
	c.again = c.spare[:0]
	for i := range pending {
		if i%readsPerPace == readsPerPace-1 {
			c.pace()
		}
		c.ready(pending[i].Fd, pending[i].Events)
	}
	c.spare = pending
	return c.err
}

// ready acts on the events of one socket.
func (c *Client) ready(key int32, events uint32) {
	if key == publisherKey {
		c.publisherReady(events)
		return
	}
	cn := &c.consumers[key]
	switch cn.state {
	case stateOpen:
		if c.run != nil {
			c.read(cn, key, events)
		}
	case stateDialing, stateHead, stateReady:
		c.consumerGreets(cn, key)
	}
}

// consumerGreets advances a consumer's handshake.
func (c *Client) consumerGreets(cn *consumer, key int32) {
	cl := &c.classes[cn.class]
	if err := c.greet(cn, &cl.Class); err != nil {
		c.fail(fmt.Errorf("load: consumer %d (%s): %w", key, cl.Name, err))
		return
	}
	if cn.state != stateOpen {
		return
	}
	t := now()
	c.greeting--
	c.opened++
	c.stats.Consumers++
	c.stats.Wall = time.Duration(t - c.firstDial)
	c.stats.Latency.record(t - cn.hello.begun)
	switch {
	case cl.Stalled:
		cn.state, cn.hello = stateStalled, nil
		_ = unix.EpollCtl(c.epoll, unix.EPOLL_CTL_DEL, int(cn.fd), nil)
	case c.run != nil:
		c.takeHello(cn, key, t)
	}
}

// fail remembers the first error, which ends Connect or the run.
func (c *Client) fail(err error) {
	if c.err == nil {
		c.err = err
	}
}

// greet advances a handshake without blocking.
func (c *Client) greet(cn *consumer, cl *Class) error {
	h := cn.hello
	if cn.state == stateDialing {
		if done, err := cn.establish(c.sealed); !done {
			return err
		}
		if n, e := cn.send(cl.Request); e == syscall.EAGAIN && len(cl.Request) > 0 && cn.tls == nil {
			return nil // not connected yet
		} else if e != 0 || n < len(cl.Request) {
			return fmt.Errorf("%w: the request was sent as far as byte %d of %d: %w", ErrRefused, n, len(cl.Request), e)
		}
		cn.state = stateHead
		if len(cl.Request) == 0 {
			cn.state = stateOpen // a publisher without a handshake
			return nil
		}
	}
	for {
		n, _, e := cn.recv(c.buf, c.sealed)
		switch {
		case e == syscall.EAGAIN:
			return nil
		case e != 0:
			return fmt.Errorf("%w: %w after %q", ErrRefused, e, excerpt(h.buf))
		case n == 0:
			return fmt.Errorf("%w: closed after %q", ErrRefused, excerpt(h.buf))
		}
		h.buf = append(h.buf, c.buf[:n]...)
		if err := h.advance(cn, cl); err != nil || cn.state == stateOpen {
			return err
		}
		if len(h.buf) > maxHello {
			return fmt.Errorf("%w: not subscribed after %d bytes: %q", ErrRefused, len(h.buf), excerpt(h.buf))
		}
	}
}

// excerpt returns the beginning of a text for an error.
func excerpt(b []byte) []byte { return b[:min(len(b), 200)] }
