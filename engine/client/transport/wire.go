package transport

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/coder/websocket"
)

const (
	// A fragment has the shortest size until SetWindow knows better. A link of 4 kB/s
	// carries it in 2 s.
	shortestFragment = 8 << 10
	// bufferBytes are written together, because a system call costs more than all else in
	// publishing an event.
	bufferBytes = 64 << 10

	// The first byte of a frame (RFC 6455, section 5.2).
	opContinuation = 0x0
	opText         = 0x1
	opClose        = 0x8
	opPing         = 0x9
	opPong         = 0xa
	finalBit       = 0x80
)

// mark is the payload of a ping that follows data. Only its pong counts as progress.
var mark = []byte("mark")

// Wire lies under a WebSocket of package websocket, which then only reads and closes.
// That package sends a message as one frame, and fails the connection if it cannot answer
// a ping within 5 s, so it could never send a long message over a slow link (R4051).
type Wire struct {
	// Immutable after the upgrade.
	// Watchdog times each read, and closes the connection. It starts without a limit.
	Watchdog  *Watchdog
	onAdvance func()
	conn      io.ReadWriteCloser
	filter    *pingFilter // nil if every byte ends a silence

	// Guarded by sending, which keeps the fragments of two messages apart.
	sending sync.Mutex
	buffer  []byte // whole frames

	// Guarded by writing, which is taken after sending.
	writing  sync.Mutex
	isClosed bool // a close frame is written

	// Atomic.
	fragment atomic.Int64
	marks    atomic.Int64           // that may still be answered
	pong     atomic.Pointer[[]byte] // the payload of a pong that waits for its turn
	probing  atomic.Bool
}

// NewWire returns a wire for one connection. The reader calls onAdvance whenever the peer
// has received more of a long message. It must not block.
func NewWire(onAdvance func()) *Wire {
	w := &Wire{onAdvance: onAdvance}
	w.Watchdog = NewWatchdog(0, func() { go w.Close() })
	w.SetWindow(0)
	return w
}

// Options returns a copy of o with which websocket.Dial connects the wire.
func (w *Wire) Options(o *websocket.DialOptions) *websocket.DialOptions {
	options, client := *o, *cmp.Or(o.HTTPClient, http.DefaultClient)
	client.Transport = upgrader{cmp.Or(client.Transport, http.DefaultTransport), w}
	options.HTTPClient = &client
	options.OnPingReceived = w.onPing
	options.OnPongReceived = w.onPong
	return &options
}

// SetWindow fits the fragments to what the link carries in about a second. On a fast
// link, a ping within a message would only make it wait for the commit of earlier ones.
func (w *Wire) SetWindow(bytes int) {
	w.fragment.Store(int64(max(bytes/batchesPerWindow, shortestFragment)))
}

// Send writes text messages, which are borrowed until return. It blocks until the socket
// takes them or is closed. The end of ctx closes it.
func (w *Wire) Send(ctx context.Context, texts ...[]byte) error {
	defer context.AfterFunc(ctx, w.Close)()
	w.sending.Lock()
	defer w.sending.Unlock()
	size := int(w.fragment.Load())
	for _, text := range texts {
		if err := w.appendMessage(text, size); err != nil {
			return cmp.Or(ctx.Err(), err)
		}
	}
	if err := w.flush(); err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return nil
}

// Mark writes a ping whose pong counts as progress, for messages that get no reply.
func (w *Wire) Mark() error {
	w.marks.Add(1)
	return w.write(appendFrame(nil, finalBit|opPing, mark))
}

// Probe asks the peer for a sign of life, without waiting.
func (w *Wire) Probe() {
	if w.probing.Swap(true) {
		return
	}
	go func() {
		defer w.probing.Store(false)
		_ = w.write(appendFrame(nil, finalBit|opPing, nil)) // the reader fails too
	}()
}

// Close closes the connection, which ends all reads and writes.
func (w *Wire) Close() { _ = w.conn.Close() }

func (w *Wire) appendMessage(text []byte, fragment int) error {
	for opcode := byte(opText); ; opcode = opContinuation {
		if len(w.buffer) >= bufferBytes {
			if err := w.flush(); err != nil {
				return err
			}
		}
		if len(text) <= fragment {
			w.buffer = appendFrame(w.buffer, finalBit|opcode, text)
			return nil
		}
		w.marks.Add(1)
		w.buffer = appendFrame(w.buffer, opcode, text[:fragment])
		w.buffer = appendFrame(w.buffer, finalBit|opPing, mark)
		text = text[fragment:]
	}
}

func (w *Wire) flush() error {
	err := w.write(w.buffer)
	w.buffer = w.buffer[:0]
	if cap(w.buffer) > 4*bufferBytes {
		w.buffer = nil
	}
	return err
}

// write writes whole frames.
func (w *Wire) write(frames []byte) error {
	w.writing.Lock()
	defer w.writing.Unlock()
	return w.writeLocked(frames)
}

func (w *Wire) writeLocked(frames []byte) error {
	if w.isClosed {
		return net.ErrClosed
	}
	w.isClosed = len(frames) > 0 && frames[0] == finalBit|opClose
	_, err := w.conn.Write(frames)
	return err
}

// onPing answers in place of package websocket (TRANSPORT-1). Of the pings that come
// while a write blocks, only the last needs an answer (RFC 6455, section 5.5.3).
func (w *Wire) onPing(_ context.Context, payload []byte) bool {
	if w.pong.Swap(new(bytes.Clone(payload))) == nil {
		go func() {
			w.writing.Lock()
			defer w.writing.Unlock()
			_ = w.writeLocked(appendFrame(nil, finalBit|opPong, *w.pong.Swap(nil))) // the reader fails too
		}()
	}
	return false
}

func (w *Wire) onPong(_ context.Context, payload []byte) {
	if bytes.Equal(payload, mark) && w.marks.Load() > 0 {
		w.marks.Add(-1)
		if w.filter != nil {
			w.filter.endWait()
		}
		w.onAdvance()
	}
}

// appendFrame appends a client's frame, which is masked.
func appendFrame(dst []byte, first byte, payload []byte) []byte {
	const maskedBit = 0x80
	switch n := len(payload); {
	case n < 126:
		dst = append(dst, first, maskedBit|byte(n))
	case n < 1<<16:
		dst = binary.BigEndian.AppendUint16(append(dst, first, maskedBit|126), uint16(n))
	default:
		dst = binary.BigEndian.AppendUint64(append(dst, first, maskedBit|127), uint64(n))
	}
	key := uint64(rand.Uint32()) // from the runtime's ChaCha8, so it cannot be predicted
	dst = binary.LittleEndian.AppendUint32(dst, uint32(key))
	key |= key << 32
	dst = append(dst, payload...)
	rest := dst[len(dst)-len(payload):]
	for ; len(rest) >= 8; rest = rest[8:] {
		binary.LittleEndian.PutUint64(rest, binary.LittleEndian.Uint64(rest)^key)
	}
	for i := range rest {
		rest[i] ^= byte(key >> (8 * i))
	}
	return dst
}

// upgrader puts a wire in place of the upgraded connection.
type upgrader struct {
	base http.RoundTripper
	wire *Wire
}

// RoundTrip implements http.RoundTripper.
func (u upgrader) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := u.base.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if conn, upgraded := response.Body.(io.ReadWriteCloser); upgraded {
		u.wire.conn = conn
		response.Body = libraryConn{u.wire.watch(conn), conn, u.wire}
	}
	return response, nil
}

// watch returns a reader whose waits the watchdog times.
func (w *Wire) watch(conn io.Reader) io.Reader {
	if w.filter == nil {
		return w.Watchdog.Reader(conn)
	}
	w.filter.source = conn
	return w.filter
}

// libraryConn is the connection as package websocket sees it.
type libraryConn struct {
	io.Reader
	io.Closer
	wire *Wire
}

// Write gets only control frames, each in one call.
func (c libraryConn) Write(frame []byte) (int, error) {
	if err := c.wire.write(frame); err != nil {
		return 0, err
	}
	return len(frame), nil
}
