package serve

import "github.com/sluice-relay/sluice/engine/loop"

// coalesceBytes bounds what a coalescer holds. At this size, the cost of a write is
// already small compared with that of producing its bytes.
const coalesceBytes = 32 << 10

// coalescer joins the answers to the messages or requests of one read into one
// write. A read can hold thousands of pings, and a write costs a hundred times
// more than parsing one.
//
// It wraps the connection's transport during such a read, and afterwards until
// the kernel has taken all that it collected. To the output and the handlers it
// is part of the kernel's buffer, so it changes neither the order of frames nor
// who counts as lagging. Owned by the loop.
type coalescer struct {
	loop.Transport
	buf        []byte
	collecting bool
}

// Write implements loop.Transport.
func (k *coalescer) Write(p []byte) (int, error) {
	if !k.collecting || len(k.buf)+len(p) > coalesceBytes {
		if err := k.flush(); err != nil || len(k.buf) > 0 {
			return 0, err
		}
	}
	if !k.collecting || len(p) > coalesceBytes {
		return k.Transport.Write(p)
	}
	k.buf = append(k.buf, p...)
	return len(p), nil
}

// flush writes what was collected. If the kernel leaves some, collecting ends.
func (k *coalescer) flush() error {
	if len(k.buf) == 0 {
		return nil
	}
	n, err := k.Transport.Write(k.buf)
	if err != nil {
		k.buf, k.collecting = k.buf[:0], false
		return err
	}
	if k.buf = k.buf[:copy(k.buf, k.buf[n:])]; len(k.buf) > 0 {
		k.collecting = false
		k.WantWritable()
	}
	return nil
}

// coalesce collects the connection's writes until flushCoalesced, unless the
// kernel is full: then the output queues them anyway.
func (c *Conn) coalesce() {
	if _, ok := c.tr.(*coalescer); ok || c.out.UnsentBytes() > 0 {
		return
	}
	k := c.w.spareCoalescer
	if k == nil {
		k = new(coalescer)
	}
	k.Transport, k.collecting = c.tr, true
	c.tr, c.w.spareCoalescer = k, nil
}

// flushCoalesced stops collecting and writes what the kernel takes.
func (c *Conn) flushCoalesced() {
	k, ok := c.tr.(*coalescer)
	if !ok {
		return
	}
	k.collecting = false
	_ = k.flush() // a transport that fails has its loop close the connection
	switch {
	case len(k.buf) == 0:
		c.tr, k.Transport = k.Transport, nil
		c.w.spareCoalescer = k
	case c.phase != phaseGone:
		c.watchStall()
	}
}

// coalescedBytes returns the collected bytes that the kernel has declined.
func (c *Conn) coalescedBytes() int64 {
	if k, ok := c.tr.(*coalescer); ok && !k.collecting {
		return int64(len(k.buf))
	}
	return 0
}

// takenBytes returns how many bytes the kernel has taken so far.
func (c *Conn) takenBytes() int64 { return c.out.TakenBytes() - c.coalescedBytes() }
