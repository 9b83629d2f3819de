package scenario

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/demo/fleet"
)

// compressionOffers are the header fields that browsers send.
const compressionOffers = "\r\nAccept-Encoding: gzip\r\nSec-WebSocket-Extensions: permessage-deflate; client_max_window_bits\r\n"

// audience is a relay with a publisher and equal consumers that offer
// compression. Only the witness decompresses: thousands of inflaters would take
// the machine from the relay. Owned by one goroutine.
type audience struct {
	mode   string
	kind   load.Kind
	cursor string // that all but the witness subscribe with, "" for none
	relay  *harness.Relay

	events    *fleet.Fleet
	publisher net.Conn
	witness   func() ([]byte, error) // returns the next message or line
	hangUp    context.CancelFunc     // disconnects the witness
	counters  []net.Conn             // the other consumers
	buf       [256 << 10]byte
}

// open connects the publisher and the witness.
func (a *audience) open(ctx context.Context) (err error) {
	ctx, a.hangUp = context.WithCancel(ctx)
	if a.events, err = fleet.New(fleet.Config{Seed: 1, Agents: 20, Rate: 200, Start: time.Now()}); err != nil {
		return err
	}
	p := sluiceTarget{}.publisher(nil, false)
	if a.publisher, err = a.dial(p.Request, p.After, p.Ready); err != nil {
		return err
	}
	if a.kind == load.SSE {
		return a.watchStream(ctx)
	}
	return a.watchSocket(ctx)
}

func (a *audience) watchStream(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, "GET", "http://"+a.relay.Addr+"/stream?compress=1&capture=full", nil)
	if err != nil {
		return err
	}
	res, err := http.DefaultClient.Do(req) // offers and decodes gzip
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = res.Body.Close() })
	lines := bufio.NewReader(res.Body)
	a.witness = func() ([]byte, error) { return lines.ReadBytes('\n') }
	return nil
}

func (a *audience) watchSocket(ctx context.Context) error {
	c, _, err := websocket.Dial(ctx, "ws://"+a.relay.Addr+"/socket", &websocket.DialOptions{CompressionMode: websocket.CompressionContextTakeover})
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = c.CloseNow() })
	a.witness = func() ([]byte, error) {
		_, text, err := c.Read(ctx)
		return text, err
	}
	return errors.Join(
		c.Write(ctx, websocket.MessageText, []byte(`{"type":"hello","versions":["0.1"],"role":"consumer"}`)),
		c.Write(ctx, websocket.MessageText, []byte(`{"type":"subscribe","id":"a","capture":"full"}`)),
		a.await([]byte(`"subscribed"`)))
}

// await reads until the witness has received the texts, in order.
func (a *audience) await(texts ...[]byte) error {
	defer time.AfterFunc(loadTimeout, a.hangUp).Stop()
	for len(texts) > 0 {
		got, err := a.witness()
		if err != nil {
			return fmt.Errorf("waiting for %s: %w", texts[0], err)
		}
		if bytes.Contains(got, texts[0]) {
			texts = texts[1:]
		}
	}
	return nil
}

// dial performs a handshake as load.Class describes it.
func (a *audience) dial(request, after []byte, ready string) (net.Conn, error) {
	c, err := net.DialTimeout("tcp", a.relay.Addr, loadTimeout)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(a.exchange(c, request, "\r\n\r\n"), a.exchange(c, after, ready)); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// exchange sends request and reads until the reply contains want.
func (a *audience) exchange(c net.Conn, request []byte, want string) error {
	_ = c.SetDeadline(time.Now().Add(loadTimeout))
	_, err := c.Write(request)
	for have, n := 0, 0; err == nil && !bytes.Contains(a.buf[:have], []byte(want)); have += n {
		n, err = c.Read(a.buf[have:])
	}
	return err
}

// grow adds consumers until there are size, and returns the heap bytes that
// each new one takes.
func (a *audience) grow(size int) (float64, error) {
	var class load.Class
	sluiceTarget{}.consumer(&class, ask{kind: a.kind, capture: "full", cursor: a.cursor})
	request := bytes.Replace(class.Request, []byte("\r\n"), []byte(compressionOffers), 1)
	request = bytes.Replace(request, []byte("/stream?"), []byte("/stream?compress=1&"), 1)
	added := size - 1 - len(a.counters)
	before, err := heapOf(a.relay)
	if err != nil {
		return 0, err
	}
	for range added {
		c, err := a.dial(request, class.After, class.Ready)
		if err != nil {
			return 0, err
		}
		a.counters = append(a.counters, c)
	}
	if _, err := a.deliver(burstEvents); err != nil { // include what the first events allocate
		return 0, err
	}
	after, err := heapOf(a.relay)
	return (after - before) / float64(added), err
}

// heapOf returns the bytes that a relay has in use.
func heapOf(relay *harness.Relay) (float64, error) {
	if err := errors.Join(relay.Collect(), relay.Collect()); err != nil { // the second empties the pools
		return 0, err
	}
	return relay.Metric("go_memstats_heap_alloc_bytes")
}

// keepAlive sends a pong on each WebSocket that does not answer pings.
func (a *audience) keepAlive() error {
	pong := []byte("\x8a\x80\x00\x00\x00\x00")
	sockets := []net.Conn{a.publisher}
	if a.kind == load.WebSocket {
		sockets = append(sockets, a.counters...)
	}
	for _, c := range sockets {
		if err := a.exchange(c, pong, ""); err != nil {
			return err
		}
	}
	_, err := a.deliver(1) // keeps the cost of the pongs out of the next measurement
	return err
}

// measure returns the relay's CPU time and the bytes received, per delivery.
func (a *audience) measure(bursts, events int) (micros, size float64, err error) {
	received := 0
	cpu, err := harness.CPUDuring(a.relay.PID(), func() error {
		for range bursts {
			n, err := a.deliver(events)
			if err != nil {
				return err
			}
			received += n
		}
		return nil
	})
	sent, counters := float64(bursts*events), float64(len(a.counters))
	return cpu.Seconds() * 1e6 / sent / (counters + 1), float64(received) / sent / counters, err
}

// deliver publishes events in one write, waits until the witness has them, and
// reads every other consumer once. Bytes that arrive later count for the next call.
func (a *audience) deliver(events int) (received int, err error) {
	var frames []byte
	var texts [][]byte
	for range events {
		e, ok := a.events.Next()
		if !ok {
			return 0, errors.New("the demo has no more events")
		}
		frames, texts = append(frames, message(string(e.Text))...), append(texts, e.Text)
	}
	if err := errors.Join(a.exchange(a.publisher, frames, ""), a.await(texts...)); err != nil {
		return 0, err
	}
	deadline := time.Now().Add(loadTimeout)
	for _, c := range a.counters {
		_ = c.SetReadDeadline(deadline)
		n, err := c.Read(a.buf[:])
		if err != nil {
			return 0, err
		}
		received += n
	}
	return received, nil
}

func (a *audience) close() error {
	a.hangUp()
	for _, c := range append(a.counters, a.publisher) {
		if tcp, ok := c.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0) // leave no TIME_WAIT behind
			_ = tcp.Close()
		}
	}
	return a.relay.CloseChecked()
}
