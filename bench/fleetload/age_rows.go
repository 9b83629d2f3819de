package fleetload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	relayclient "github.com/sluice-relay/sluice/internal/client"
)

const (
	// A fleet runs one session after another. The fill has the first half of them, and a burst the second.
	sessionEvents, fleetSessions = 400, 1 << 13

	idleSubscribers = 10

	// agePatience is how long a relay may take to answer.
	agePatience = time.Minute
)

// plainConn is a plain connection to a relay, which the end of its trial closes.
type plainConn struct{ net.Conn }

// openPlain sends a request, and waits until the answer contains a text.
func openPlain(ctx context.Context, t *runner.Trial, request []byte, text string) (plainConn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", t.Server.Addr)
	if err != nil {
		return plainConn{}, err
	}
	t.Close(func() { _ = conn.Close() })
	c := plainConn{conn}
	if err := c.send(request); err != nil {
		return c, err
	}
	return c, c.await(text)
}

func (c plainConn) send(data []byte) error {
	if err := c.SetDeadline(time.Now().Add(agePatience)); err != nil {
		return err
	}
	_, err := c.Write(data)
	return err
}

// await reads until a text has come. Nothing that matters may follow it before the next send.
func (c plainConn) await(text string) error {
	got := make([]byte, 0, 2<<10)
	for !bytes.Contains(got, []byte(text)) {
		n, err := c.Read(got[len(got):cap(got)])
		got = got[:len(got)+n]
		if n == 0 { // also if the buffer is full
			return errors.Join(fmt.Errorf("no %q in %.300q", text, got), err)
		}
	}
	return nil
}

// rowWriter has a publisher in each fleet. They send in lockstep, so that what one sends at once
// makes about one row of the history.
type rowWriter struct {
	sockets []plainConn
	events  *events
	random  *rand.Rand
	sent    [ageFleets]int // chooses each fleet's session
}

// newRowWriter waits until the relay is ready, and connects. Each fleet begins with that session.
func newRowWriter(ctx context.Context, t *runner.Trial, session int) (*rowWriter, error) {
	if err := awaitReady(ctx, t.Server); err != nil {
		return nil, err
	}
	e, err := newEvents(Shape{Agents: ageFleets * fleetSessions, Teams: ageFleets})
	if err != nil {
		return nil, err
	}
	w := &rowWriter{events: e, random: rand.New(rand.NewPCG(1, uint64(session)))}
	for fleet := range ageFleets {
		socket, err := openPlain(ctx, t, load.Upgrade("/socket", tokenOf(name('t', fleet))), "HTTP/1.1 101")
		if err == nil {
			err = socket.send(load.Messages(emitterHello))
		}
		if err != nil {
			return nil, err
		}
		w.sockets = append(w.sockets, socket)
		w.sent[fleet] = session * sessionEvents
	}
	return w, nil
}

// write sends rows, each with one of those numbers of events, until at least total bytes are stored.
func (w *rowWriter) write(ctx context.Context, total int64, rows ...int) (events int, size int64, _ error) {
	patterns := w.events.patterns[categoryRoutine]
	var text, frames []byte
	for size < total && ctx.Err() == nil {
		for fleet, socket := range w.sockets {
			frames = frames[:0]
			for range rows[w.random.IntN(len(rows))] {
				agent := fleet*fleetSessions + w.sent[fleet]/sessionEvents%fleetSessions
				text = w.events.appendText(text[:0], events, agent, patterns[w.random.IntN(len(patterns))], w.random.Uint64())
				frames = load.AppendMessage(frames, text)
				w.sent[fleet]++
				events++
				size += int64(len(text))
			}
			if err := socket.send(load.AppendMessage(frames, `{"type":"ping"}`)); err != nil {
				return 0, 0, err
			}
		}
		for _, socket := range w.sockets {
			if err := socket.await(`"pong"`); err != nil {
				return 0, 0, err
			}
		}
	}
	return events, size, ctx.Err()
}

func (w *rowWriter) close() {
	for _, socket := range w.sockets {
		_ = socket.Close()
	}
}

// checkStored fails unless a relay has stored that many events since it started.
func checkStored(s *server.Server, events int) error {
	stored, err := s.Metric("sluice_history_records_total")
	if err == nil && int(stored) < events {
		err = fmt.Errorf("the history got only %.0f of %d events", stored, events)
	}
	return err
}

// fillRelay makes the relay's full history.
func (a *aging) fillRelay(ctx context.Context, t *runner.Trial) error {
	w, err := newRowWriter(ctx, t, 0)
	if err != nil {
		return err
	}
	events, _, err := w.write(ctx, ageTurns*a.Bytes, 1, 2, 4, 8, 16)
	if err != nil {
		return err
	}
	w.close() // or the relay would wait for them when it stops
	if err := errors.Join(checkStored(t.Server, events), checkFullness(ctx, t.Server, true)); err != nil {
		return err
	}
	t.Logf("filled with %d events", events)
	return a.keep(t.Server)
}

// burst returns what measures emptyBurst or fullBurst.
func (a *aging) burst(name string) func(context.Context, *runner.Trial) error {
	return func(ctx context.Context, t *runner.Trial) error {
		w, err := newRowWriter(ctx, t, fleetSessions/2)
		if err != nil {
			return err
		}
		s := t.Server
		warmUp, _, err := w.write(ctx, a.Bytes/32, a.burstRow())
		if err != nil {
			return err
		}
		if err := awaitCalm(ctx, s); err != nil {
			return err
		}
		var events int
		var size int64
		defer t.Profile(name)()
		before := load.ActivityOf(s.PID())
		cpu, err := s.CPUDuring(func() (err error) {
			events, size, err = w.write(ctx, a.Bytes/4, a.burstRow())
			return err
		})
		written := load.ActivityOf(s.PID()).WrittenBytes - before.WrittenBytes
		if err := errors.Join(err, checkStored(s, warmUp+events), checkFullness(ctx, s, name == fullBurst)); err != nil {
			return err
		}
		values := []results.Value{results.CPUPerEvent.Of(float64(cpu) / float64(events))}
		if written > 0 {
			values = append(values, writtenPerByte.Of(float64(written)/float64(size)))
		} else {
			t.Note(name, "the kernel counts no bytes written: TMPDIR must be on a disk")
		}
		t.Record(name, values...)
		return nil
	}
}

// burstRow returns how many events a fleet sends at once in a burst: 100, unless one such row from
// each fleet would fill a tiny history.
func (o Age) burstRow() int { return min(100, int(o.Bytes/ageFleets/(8<<10))) }

// awaitCalm waits until a relay has ended what it does in the background after a start, such as
// refilling its replay buffers.
func awaitCalm(ctx context.Context, s *server.Server) error {
	const interval = 200 * time.Millisecond
	for range agePatience / interval {
		cpu, err := s.CPUDuring(func() error { return relayclient.Pause(ctx, interval) })
		if err != nil || cpu < interval/10 {
			return err
		}
	}
	return fmt.Errorf("the relay is still busy after %v", agePatience)
}

// idle measures idleAlone, and then idleSubscribed.
func (a *aging) idle(ctx context.Context, t *runner.Trial) error {
	if err := awaitReady(ctx, t.Server); err != nil {
		return err
	}
	if err := a.watchIdle(ctx, t, idleAlone); err != nil {
		return err
	}
	for range idleSubscribers {
		// The kernel's buffers have room for their heartbeats, so nobody reads those.
		if _, err := openPlain(ctx, t, fmt.Appendf(nil, followRequest, "", tokenOf(name('t', 0))), "\nid: "); err != nil {
			return err
		}
	}
	return a.watchIdle(ctx, t, idleSubscribed)
}

func (a *aging) watchIdle(ctx context.Context, t *runner.Trial, name string) error {
	if err := relayclient.Pause(ctx, a.Window/4); err != nil { // for it to settle
		return err
	}
	s := t.Server
	before, began := load.ActivityOf(s.PID()), time.Now()
	cpu, err := s.CPUDuring(func() error { return relayclient.Pause(ctx, a.Window) })
	if err != nil {
		return err
	}
	wakeUps, took := load.ActivityOf(s.PID()).Sleeps-before.Sleeps, time.Since(began)
	t.Record(name, stepMeasures.wakeUps.Of(float64(wakeUps)/took.Seconds()), cpuPerHour.Of(float64(cpu)/took.Hours()))
	return nil
}
