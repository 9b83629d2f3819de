package serve

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"iter"
	"sync"

	"github.com/sluice-relay/sluice/engine/share"
)

const (
	// One step of the decoder reads at most inflateInBytes and writes at most
	// inflateOutBytes, so that no step overshoots inflateShare by much.
	inflateInBytes  = 4 << 10
	inflateOutBytes = 32 << 10
	// inflateShare is how much decompression work a request body may cause before the
	// loop serves other connections. A byte of output counts 1. A byte of input counts
	// inflateInCost, because input may describe Huffman tables, which take time and
	// produce no output.
	inflateShare  = 128 << 10
	inflateInCost = 16
	// decoderBytes is what a decoder takes from the budget: its window, tables,
	// output buffer and stack.
	decoderBytes = 96 << 10
	// maxGzipOverhead bounds the input beyond twice the output. Endless empty
	// blocks would never reach the body's own limit.
	maxGzipOverhead = 128 << 10
)

// decodeBody applies the request's Content-Encoding to x.body.
func (x *Exchange) decodeBody() {
	w := x.conn.w
	switch coding := x.Head.ContentCoding(); {
	case coding == "":
	case coding != "gzip":
		x.refuse(415, fmt.Sprintf("Content-Encoding %+.40q is not supported: use gzip or none", coding))
	case x.length == 0:
	case !x.TakeBudget(decoderBytes):
		x.refuse(503, w.BudgetReason())
	default:
		z := &inflater{x: x, w: w, account: x.account(), body: x.body, takenBytes: decoderBytes, decoder: decoders.Get().(*decoder)}
		z.step, z.stop = iter.Pull(z.decode)
		x.body = z
	}
}

// decoder is the reusable memory of an inflater.
type decoder struct {
	gzip gzip.Reader
	out  [inflateOutBytes]byte
}

var decoders = sync.Pool{New: func() any { return new(decoder) }}

// inflater is a Body that inflates gzip for another Body, piece by piece, so
// that the other's limits stop it early. compress/gzip pulls its input and
// cannot resume after running out, so it runs as a coroutine of the loop. Owned
// by the loop.
type inflater struct {
	x       *Exchange // nil after Done
	w       *Worker
	account *share.Account
	body    Body
	decoder *decoder
	step    func() (out []byte, ok bool) // resumes decode
	stop    func()
	yield   func(out []byte) bool // suspends decode

	queue      [][]byte // input that waits, in pieces of at most inflateInBytes
	in         []byte   // the rest of the piece being decoded
	takenBytes int64    // of account: decoderBytes and the queue
	overhead   int64    // input less twice the output, in bytes
	err        error    // why decode ended
	starved    bool     // decode waits for input
	paused     bool     // resume is scheduled
	ended      bool     // no more input will arrive
}

// Data implements Body.
func (z *inflater) Data(x *Exchange, p []byte) {
	if !x.TakeBudget(int64(len(p))) {
		x.refuse(503, z.w.BudgetReason())
		return
	}
	z.takenBytes += int64(len(p))
	z.queue = appendPieces(z.queue, p, inflateInBytes)
	z.run()
}

// End implements Body.
func (z *inflater) End(*Exchange) {
	z.ended = true
	z.run()
}

// Done implements Body. It can be called while the inner body still reads the
// decoder's output, so only finish recycles the decoder.
func (z *inflater) Done() {
	z.stop()
	z.account.Give(z.takenBytes)
	z.x, z.queue = nil, nil
	z.body.Done()
}

// run decodes until the input runs out, the request is answered or the body has
// had its share of the loop.
func (z *inflater) run() {
	for z.x != nil && z.x.Alive() && !z.paused {
		if z.w.inflateWork >= inflateShare {
			z.paused = true
			z.w.yield(z.resume)
			return
		}
		if z.starved && !z.nextPiece() && !z.ended {
			return
		}
		out, ok := z.step()
		z.w.inflateWork += len(out)
		z.overhead -= 2 * int64(len(out))
		switch {
		case !ok:
			z.finish()
			return
		case len(out) > 0:
			z.body.Data(z.x, out)
		case z.overhead > maxGzipOverhead:
			z.x.refuse(400, fmt.Sprintf("gzip overhead is larger than %d bytes (fixed limit)", maxGzipOverhead))
		}
	}
}

func (z *inflater) resume() {
	if z.x == nil {
		return
	}
	defer z.x.conn.contain()
	defer z.x.conn.updateReadPause()
	z.paused, z.w.inflateWork = false, 0
	z.run()
}

// nextPiece moves a piece from the queue to in and reports whether there was one.
func (z *inflater) nextPiece() bool {
	if len(z.queue) == 0 {
		return false
	}
	z.in, z.queue[0] = z.queue[0], nil
	z.queue = z.queue[1:]
	n := int64(len(z.in))
	z.account.Give(n)
	z.takenBytes -= n
	z.overhead += n
	z.w.inflateWork += len(z.in) * inflateInCost
	return true
}

// finish ends the body after decode has returned.
func (z *inflater) finish() {
	decoders.Put(z.decoder)
	z.decoder = nil
	if errors.Is(z.err, io.EOF) {
		z.body.End(z.x)
		return
	}
	z.x.refuse(400, "request body is not valid gzip: "+z.err.Error())
}

// decode is the coroutine. It yields output, or nothing when it needs input.
func (z *inflater) decode(yield func([]byte) bool) {
	z.yield = yield
	d := z.decoder
	for z.err = d.gzip.Reset(z); z.err == nil; {
		var n int
		n, z.err = d.gzip.Read(d.out[:])
		if z.yield == nil || (n > 0 && !yield(d.out[:n])) {
			return
		}
	}
}

// Read implements io.Reader for the coroutine.
func (z *inflater) Read(p []byte) (int, error) {
	if len(z.in) == 0 && !z.awaitInput() {
		return 0, io.EOF
	}
	n := copy(p, z.in)
	z.in = z.in[n:]
	return n, nil
}

// ReadByte implements io.ByteReader, which keeps gzip from adding a buffer.
func (z *inflater) ReadByte() (byte, error) {
	if len(z.in) == 0 && !z.awaitInput() {
		return 0, io.EOF
	}
	b := z.in[0]
	z.in = z.in[1:]
	return b, nil
}

// awaitInput suspends the coroutine and reports whether input has arrived.
func (z *inflater) awaitInput() bool {
	z.starved = true
	if z.yield != nil && !z.yield(nil) {
		z.yield = nil // stopped
	}
	z.starved = false
	return len(z.in) > 0
}
