package scenario

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/demo/fleet"
)

const (
	// compressionOffers are the header fields that browsers send.
	compressionOffers = "\r\nAccept-Encoding: gzip\r\nSec-WebSocket-Extensions: permessage-deflate; client_max_window_bits\r\n"

	costTimeout  = time.Minute
	manySessions = "AEP_MAX_SESSIONS=20000"
	burstEvents  = 32
	// minBursts and maxBursts bound the length of a round.
	minBursts, maxBursts = 4, 16
)

var (
	bytesPerDelivery = results.Measure{Name: "bytes per delivery", Unit: results.Bytes}
	audienceMeasures = []results.Measure{bytesPerDelivery, results.CPUPerDelivery}
)

// demoEvents returns the same events each time. A template's would compress unrealistically well.
func demoEvents() (*fleet.Fleet, error) {
	return fleet.New(fleet.Config{Seed: 1, Agents: 20, Rate: 200, Start: time.Now()})
}

var errDemoEnded = errors.New("the demo has no more events")

// stopChecked makes a trial fail if its relay logs an error or does not shut down cleanly.
func stopChecked(t *runner.Trial) { t.Defer(t.Server.StopChecked) }

// audience is a relay with a publisher and equal consumers that offer
// compression. Only the witness decompresses: thousands of inflaters would take
// the machine from the relay. Owned by one goroutine.
type audience struct {
	kind   load.Kind
	cursor string // that all but the witness subscribe with, "" for none
	relay  *server.Server

	events    *fleet.Fleet
	publisher net.Conn
	witness   func() ([]byte, error) // returns the next message or line
	hangUp    context.CancelFunc     // disconnects the witness
	counters  []net.Conn             // the other consumers
	buf       [256 << 10]byte
}

// open connects the publisher and the witness, for the length of a trial.
func (a *audience) open(ctx context.Context, t *runner.Trial) (err error) {
	a.relay = t.Server
	ctx, a.hangUp = context.WithCancel(ctx)
	stopChecked(t)
	t.Close(a.close)
	a.events, err = demoEvents()
	if err != nil {
		return err
	}
	p := sluiceTarget{}.publisher(nil, false)
	a.publisher, err = a.dial(p.Request, p.After, p.Ready)
	if err != nil {
		return err
	}
	if a.kind == load.SSE {
		return a.watchStream(ctx)
	}
	return a.watchSocket(ctx)
}

func (a *audience) watchStream(ctx context.Context) error {
	body, err := get(ctx, "http://"+a.relay.Addr+"/stream?compress=1&capture=full")
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = body.Close() })
	lines := bufio.NewReader(body)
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
	defer time.AfterFunc(costTimeout, a.hangUp).Stop()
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
	c, err := net.DialTimeout("tcp", a.relay.Addr, costTimeout)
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
	_ = c.SetDeadline(time.Now().Add(costTimeout))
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
	before, err := a.relay.LiveHeap()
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
	after, err := a.relay.LiveHeap()
	return (after - before) / float64(added), err
}

// play returns the Play that delivers some bursts of that many events. A disturbed round is not
// repeated, because the other relays would then get other events.
func (a *audience) play(t *runner.Trial, name string, bursts, events int) runner.Play {
	return func(context.Context) error {
		defer t.Profile(name + " " + t.Spec.Name)()
		received := 0
		cpu, err := a.relay.CPUDuring(func() error {
			for range bursts {
				n, err := a.deliver(events)
				if err != nil {
					return err
				}
				received += n
			}
			return nil
		})
		if err == nil {
			sent, counters := float64(bursts*events), float64(len(a.counters))
			t.Record(name, bytesPerDelivery.Of(float64(received)/sent/counters), results.CPUPerDelivery.Of(float64(cpu)/sent/(counters+1)))
		}
		return err
	}
}

// deliver publishes events in one write, waits until the witness has them, and
// reads every other consumer once. Bytes that arrive later count for the next call.
func (a *audience) deliver(events int) (received int, err error) {
	var frames []byte
	var texts [][]byte
	for range events {
		e, ok := a.events.Next()
		if !ok {
			return 0, errDemoEnded
		}
		frames, texts = load.AppendMessage(frames, e.Text), append(texts, e.Text)
	}
	if err := errors.Join(a.exchange(a.publisher, frames, ""), a.await(texts...)); err != nil {
		return 0, err
	}
	deadline := time.Now().Add(costTimeout)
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

func (a *audience) close() {
	a.hangUp()
	for _, c := range append(a.counters, a.publisher) {
		if tcp, ok := c.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0) // leave no TIME_WAIT behind
			_ = tcp.Close()
		}
	}
}
