package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// procStatus returns a number from /proc, in KiB for memory.
func procStatus(t *testing.T, p *cmdtest.Relay, field string) int {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	if err != nil {
		t.Skipf("no /proc here: %v", err)
	}
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, field+":"); ok {
			n, err := strconv.Atoi(strings.Fields(rest)[0])
			if err != nil {
				t.Fatal(err)
			}
			return n
		}
	}
	t.Fatalf("no %s in /proc", field)
	return 0
}

// cpuTime returns the processor time that the process has used.
func cpuTime(t *testing.T, p *cmdtest.Relay) time.Duration {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.PID()))
	if err != nil {
		t.Skipf("no /proc here: %v", err)
	}
	fields := bytes.Fields(text[bytes.LastIndexByte(text, ')')+2:])
	ticks := 0
	for _, f := range fields[11:13] { // utime, stime
		n, err := strconv.Atoi(string(f))
		if err != nil {
			t.Fatal(err)
		}
		ticks += n
	}
	return time.Duration(ticks) * 10 * time.Millisecond
}

func dialSocket(t *testing.T, addr string, recvBytes int) *relaytest.WS {
	t.Helper()
	w, err := relaytest.DialWS(addr, "/socket", relaytest.WSOptions{RecvBytes: recvBytes})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = w.Close() })
	for _, frame := range []string{
		`{"type":"hello","versions":["0.1"],"role":"consumer"}`,
		`{"type":"subscribe","id":"s"}`,
	} {
		if err := w.SendText(frame); err != nil {
			t.Fatal(err)
		}
	}
	for _, want := range []string{`"hello"`, `"subscribed"`} {
		m, err := w.Next(poll.Patience)
		if err != nil || !strings.Contains(string(m.Data), want) {
			t.Fatalf("got %q, %v, want %s", string(m.Data), err, want)
		}
	}
	return w
}

// TestSignalEndsTheProcessInOrder: SIGTERM with streams and sockets open ends the process
// in an orderly way, with status 0, in under 5 s; further signals change
// nothing.
// Covers R460, R461, R462, R463 and R464.
func TestSignalEndsTheProcessInOrder(t *testing.T) {
	p := cmdtest.Serve(t)
	var streams []*relaytest.Stream
	var sockets []*relaytest.WS
	for range 20 {
		s, err := relaytest.OpenStream(p.Addr, "/stream", relaytest.StreamOptions{})
		if err != nil {
			t.Fatal(err)
		}
		streams = append(streams, s)
		sockets = append(sockets, dialSocket(t, p.Addr, 0))
	}
	p.Post(t, relaytest.Padded("s1", 0, "info", 300).JSON()+"\n")
	for range 3 {
		if err := p.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
	}
	var wg sync.WaitGroup
	for _, s := range streams {
		wg.Go(func() { farewellOfStream(t, s) })
	}
	for _, w := range sockets {
		wg.Go(func() { farewellOfSocket(t, w) })
	}
	wg.Wait()
	if code := p.Exit(t); code != 0 {
		t.Errorf("R464: exit code %d, want 0", code)
	}
}

func farewellOfStream(t *testing.T, s *relaytest.Stream) {
	var last relaytest.Block
	for {
		b, err := s.Next(poll.Patience)
		if err == io.EOF {
			break
		}
		if err != nil {
			t.Errorf("R461: stream ended with %v", err)
			return
		}
		last = b
	}
	if len(last.Comments) != 1 || last.Comments[0] != "shutting-down" {
		t.Errorf("R461: last block %+v, want the comment shutting-down", last)
	}
}

func farewellOfSocket(t *testing.T, w *relaytest.WS) {
	var before string
	for {
		m, err := w.Next(poll.Patience)
		if err != nil {
			t.Errorf("R462: socket ended with %v", err)
			return
		}
		if m.Opcode == relaytest.OpClose {
			if m.Code != 1001 || m.Reason != "shutting down" {
				t.Errorf("R462: close %d %q, want 1001 shutting down", m.Code, m.Reason)
			}
			break
		}
		before = string(m.Data)
	}
	want := `{"type":"closing","reason":"shutting-down","delivered":[{"sub":"s","session":"s1","epoch":0,"seq":0}]}`
	if before != want {
		t.Errorf("R462: before the close came %q, want %q", before, want)
	}
	_ = w.SendClose(1001, "")
}

// TestFewDescriptors: 150 dials to a relay with 64 descriptors neither end it
// nor make it spin, and it serves again after (R14).
func TestFewDescriptors(t *testing.T) {
	p := cmdtest.ServeAfter(t, "ulimit -n 64;")
	var conns []net.Conn
	for range 150 {
		c, err := net.DialTimeout("tcp", p.Addr, poll.Patience)
		if err != nil {
			continue // refused at once is fine
		}
		conns = append(conns, c)
	}
	// What it does for those that it took may go on for a while; a relay that
	// spins never comes to rest.
	poll.NoError(t, func() error {
		before := cpuTime(t, p)
		time.Sleep(time.Second) // the span over which processor time is measured
		if used := cpuTime(t, p) - before; used > 300*time.Millisecond {
			return fmt.Errorf("uses %v of processor time in one second while full", used)
		}
		return nil
	})
	for _, c := range conns {
		_ = c.Close()
	}
	poll.NoError(t, func() error {
		res, err := relaytest.Do(p.Addr, "GET", "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n", poll.Patience)
		if err != nil || res.Status != 200 {
			return fmt.Errorf("does not serve after the flood: %v %v", res, err)
		}
		return nil
	})
	if err := p.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if code := p.Exit(t); code != 0 {
		t.Errorf("exit code %d, want 0", code)
	}
}

const (
	floodEvents = 25_000
	floodSize   = 4_000 // bytes of an event: 100 MB in all
	floodBatch  = 100
)

// flood publishes 100 MB of notice events of one session, never more than half
// of a consumer's limit of unsent bytes ahead of the healthy one.
func flood(t *testing.T, p *cmdtest.Relay, seen *atomic.Int64) {
	t.Helper()
	var b strings.Builder
	for seq := range uint64(floodEvents) {
		b.WriteString(relaytest.Padded("flood", seq, "notice", floodSize).JSON())
		b.WriteByte('\n')
		if seq%floodBatch == floodBatch-1 {
			p.Post(t, b.String())
			b.Reset()
			poll.Until(t, "the healthy consumer keeps up", func() bool { return int64(seq)-seen.Load() <= 1000 || t.Failed() })
		}
	}
}

// followStream reads a socket until it has seen all of a flood.
func followStream(t *testing.T, w *relaytest.WS, seen *atomic.Int64) {
	for want := range uint64(floodEvents) {
		m, err := nextEvent(w)
		if err != nil {
			t.Errorf("healthy consumer, at seq %d: %v", want, err)
			return
		}
		env, err := relaytest.ParseEnvelope(string(m.Data))
		if err != nil || env.SeqNumber() != want {
			t.Errorf("healthy consumer got %.100q (%v), want seq %d", string(m.Data), err, want)
			return
		}
		seen.Store(int64(want))
	}
}

// nextEvent returns the next message that is no ping.
func nextEvent(w *relaytest.WS) (relaytest.Message, error) {
	for {
		m, err := w.Next(poll.Patience)
		if err != nil || m.Opcode != relaytest.OpPing && !strings.HasPrefix(string(m.Data), `{"type":"ping"`) {
			return m, err
		}
	}
}

// peakOfFlood runs a flood past one healthy consumer, and past slow if that is
// not nil, and returns the relay's peak memory in KiB.
func peakOfFlood(t *testing.T, slow func(*cmdtest.Relay, *relaytest.WS)) int {
	t.Helper()
	p := cmdtest.Serve(t, "AEP_BUFFER=100", "GOGC=25")
	var wg sync.WaitGroup
	healthy := dialSocket(t, p.Addr, 0) // first: one socket must mean that the slow one was disconnected
	if slow != nil {
		w := dialSocket(t, p.Addr, 4<<10)
		wg.Go(func() { slow(p, w) })
	}
	var seen atomic.Int64
	wg.Go(func() { followStream(t, healthy, &seen) })
	flood(t, p, &seen)
	wg.Wait()
	return procStatus(t, p, "VmHWM")
}

// TestStalledReader: a reader with a receive buffer of 4 KiB that stalls
// under 100 MB of notice events costs the relay less than 32 MiB over the same
// flood without it, disturbs nobody, and is told its positions when it reads
// again, up to 5 s after it was disconnected (R422 to R430).
func TestStalledReader(t *testing.T) {
	slow.Only(t) // it floods two relays with 100 MB each
	without := peakOfFlood(t, nil)
	with := peakOfFlood(t, func(p *cmdtest.Relay, slow *relaytest.WS) {
		awaitDisconnect(t, p)
		readFarewell(t, slow)
	})
	t.Logf("peak memory: %d KiB without the stalled reader, %d KiB with it", without, with)
	if with-without > 32<<10 {
		t.Errorf("R426: the stalled reader cost %d KiB, want less than 32 MiB", with-without)
	}
}

// awaitDisconnect waits until the relay has ended one of two sockets.
func awaitDisconnect(t *testing.T, p *cmdtest.Relay) {
	disconnected := poll.Within(4*poll.Patience, func() bool {
		res, err := relaytest.Do(p.Addr, "GET", "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n", poll.Patience)
		if err != nil {
			t.Error(err)
			return true
		}
		return strings.Contains(string(res.Body), `"connections":1`)
	})
	if !disconnected {
		t.Error("R422: the stalled consumer was not disconnected")
	}
}

// readFarewell reads what is still on its way to a disconnected consumer.
func readFarewell(t *testing.T, slow *relaytest.WS) {
	next := uint64(0)
	for {
		m, err := nextEvent(slow)
		if err != nil {
			t.Errorf("R428: no closing after %d events: %v", next, err)
			return
		}
		if strings.HasPrefix(string(m.Data), `{"type":"closing"`) {
			checkClosing(t, string(m.Data), next-1)
			break
		}
		env, err := relaytest.ParseEnvelope(string(m.Data))
		if err != nil || env.SeqNumber() != next {
			t.Errorf("got %.100q (%v), want seq %d", string(m.Data), err, next)
			return
		}
		next++
	}
	if m, err := nextEvent(slow); err != nil || m.Opcode != relaytest.OpClose || m.Code != 1013 {
		t.Errorf("R428: after closing came %+v, %v, want Close 1013", m, err)
	}
}

// checkClosing wants a closing that names last as the position of session
// flood.
func checkClosing(t *testing.T, text string, last uint64) {
	t.Helper()
	var closing struct {
		Reason    string
		Delivered []struct {
			Sub, Session string
			Epoch, Seq   uint64
		}
	}
	if err := json.Unmarshal([]byte(text), &closing); err != nil {
		t.Error(err)
		return
	}
	if closing.Reason != "backpressure" || len(closing.Delivered) != 1 {
		t.Errorf("R430: %s, want reason backpressure and one position", text)
		return
	}
	if d := closing.Delivered[0]; d.Sub != "s" || d.Session != "flood" || d.Seq != last {
		t.Errorf("R430: delivered %+v, want sub s, session flood, seq %d", d, last)
	}
}
