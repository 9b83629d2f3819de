package echo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/netloop"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// goroutines counts those that are not idle workers of the reactor library's
// process-wide pool, which stay for up to 10 s.
func goroutines() (n int) {
	buf := make([]byte, 1<<20)
	for stack := range strings.SplitSeq(string(buf[:runtime.Stack(buf, true)]), "\n\n") {
		if !strings.Contains(stack, "panjf2000/ants") {
			n++
		}
	}
	return n
}

// patience bounds every wait; nothing waits for it when all is well.
const patience = 30 * time.Second

// start serves with a limit. The end of the test checks that everything was
// given back.
func start(t *testing.T, limitBytes int64) *Server {
	t.Helper()
	before := goroutines()
	s, err := New(Config{Addr: "127.0.0.1:0", LimitBytes: limitBytes})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(func() {
		poll.Check(t, "no connection is left", func() bool { return s.Conns() == 0 })
		if err := s.Shutdown(context.Background()); err != nil {
			t.Errorf("shutdown: %v", err)
		}
		if <-s.Failed(); s.Err() != nil {
			t.Errorf("serving ended with %v", s.Err())
		}
		if n := s.HeldBytes(); n != 0 {
			t.Errorf("%d bytes are held", n)
		}
		poll.Check(t, "goroutines have ended", func() bool { return goroutines() <= before })
	})
	return s
}

func dial(t *testing.T, s *Server, o relaytest.WSOptions) *relaytest.WS {
	t.Helper()
	w, err := relaytest.DialWS(s.Addr(), "/", o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = w.Close() })
	return w
}

func wantMessage(t *testing.T, w *relaytest.WS, op byte, data string) {
	t.Helper()
	m, err := w.Next(patience)
	if err != nil || m.Opcode != op || string(m.Data) != data || m.Frames != 1 {
		t.Fatalf("got opcode %d, %d octets in %d frames, %v; want opcode %d, %d octets", m.Opcode, len(m.Data), m.Frames, err, op, len(data))
	}
}

func wantClose(t *testing.T, w *relaytest.WS, code int) {
	t.Helper()
	if m, err := w.Next(patience); err != nil || m.Opcode != relaytest.OpClose || m.Code != code {
		t.Fatalf("got %+v, %v; want Close %d", m, err, code)
	}
}

// TestEcho: text and binary come back as one frame each, in order, on any path.
func TestEcho(t *testing.T) {
	s := start(t, 0)
	w, err := relaytest.DialWS(s.Addr(), "/any/path?case=1", relaytest.WSOptions{
		Glued: relaytest.Frame{Opcode: relaytest.OpText, Payload: []byte("glued")}.Bytes(),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	wantMessage(t, w, relaytest.OpText, "glued")
	big := strings.Repeat("\xff\x00", 100_000)
	for _, f := range []relaytest.Frame{
		{Opcode: relaytest.OpBinary, Payload: []byte(big)},
		{Opcode: relaytest.OpText, NotFinal: true, Payload: []byte("two ")},
		{Opcode: relaytest.OpContinuation, Payload: []byte("parts")},
		{Opcode: relaytest.OpText},
	} {
		if err := w.SendFrame(f); err != nil {
			t.Fatal(err)
		}
	}
	wantMessage(t, w, relaytest.OpBinary, big)
	wantMessage(t, w, relaytest.OpText, "two parts")
	wantMessage(t, w, relaytest.OpText, "")
}

// TestNoHandshake: what is no handshake is answered as HTTP.
func TestNoHandshake(t *testing.T) {
	s := start(t, 0)
	for _, c := range []struct {
		method, request string
		status          int
	}{
		{"GET", "GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", 404},
		{"POST", "POST / HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: upgrade\r\nContent-Length: 0\r\n\r\n", 405},
		{"GET", "GET / HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: upgrade\r\n\r\n", 400},
	} {
		res, err := relaytest.Do(s.Addr(), c.method, c.request, patience)
		if err != nil || res.Status != c.status {
			t.Errorf("%.60q: %+v, %v; want %d", c.request, res, err, c.status)
		}
	}
}

// TestLimit: a message of the limit comes back, a longer one is 1009.
func TestLimit(t *testing.T) {
	s := start(t, 1000)
	w := dial(t, s, relaytest.WSOptions{})
	most := strings.Repeat("m", 1000)
	for _, text := range []string{most, most + "m"} {
		if err := w.SendText(text); err != nil {
			t.Fatal(err)
		}
	}
	wantMessage(t, w, relaytest.OpText, most)
	wantClose(t, w, 1009)
	for _, limit := range []int64{-1, MaxLimitBytes + 1} {
		if _, err := New(Config{Addr: "127.0.0.1:0", LimitBytes: limit}); !errors.Is(err, ErrLimit) {
			t.Errorf("limit %d: %v, want %v", limit, err, ErrLimit)
		}
	}
}

// TestAddress: a bad address and one in use are errors.
func TestAddress(t *testing.T) {
	if _, err := New(Config{Addr: "no port"}); !errors.Is(err, netloop.ErrAddress) {
		t.Errorf("got %v, want %v", err, netloop.ErrAddress)
	}
	s := start(t, 0)
	if _, err := New(Config{Addr: s.Addr()}); err == nil {
		t.Error("an address in use gives no error")
	}
	path := "unix:" + t.TempDir() + "/echo.sock"
	u, err := New(Config{Addr: path})
	if err != nil {
		t.Fatal(err)
	}
	if u.Addr() != path {
		t.Errorf("address %q, want %q", u.Addr(), path)
	}
	u.Start()
	if err := u.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestSenderIsHeldBack: a peer that sends without reading is held back, loses nothing
// and disturbs no other (ECHO-1, ECHO-2).
func TestSenderIsHeldBack(t *testing.T) {
	s := start(t, 1<<20) // a budget of 64 MiB
	w := dial(t, s, relaytest.WSOptions{})
	other := dial(t, s, relaytest.WSOptions{})
	const size = 256 << 10
	message := func(i int) string { return strings.Repeat(fmt.Sprintf("%07d,", i), size/8) }
	count := minBudget / 2 / size // twice what could be buffered
	go func() {
		for i := range count {
			_ = w.SendText(message(i)) // a failure shows as a missing echo
		}
	}()
	poll.Check(t, "input waits", func() bool { return s.HeldBytes() > 0 })
	if err := other.SendText("still here"); err != nil {
		t.Fatal(err)
	}
	wantMessage(t, other, relaytest.OpText, "still here")
	for i := range count {
		if held := s.HeldBytes(); held > 1<<20 {
			t.Fatalf("%d bytes of input are buffered", held)
		}
		wantMessage(t, w, relaytest.OpText, message(i))
	}
}

// TestShutdown: open sockets get 1001 after their unsent bytes; one that does
// not answer is disconnected in time, and idle connections end at once.
func TestShutdown(t *testing.T) {
	s, err := New(Config{Addr: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	answers := dial(t, s, relaytest.WSOptions{})
	silent := dial(t, s, relaytest.WSOptions{})
	idle, err := relaytest.Dial(s.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer idle.Close()
	if err := answers.SendText("before"); err != nil {
		t.Fatal(err)
	}
	wantMessage(t, answers, relaytest.OpText, "before")
	ended := make(chan error, 1)
	began := time.Now()
	go func() { ended <- s.Shutdown(context.Background()) }()
	wantClose(t, answers, 1001)
	if err := answers.SendClose(1001, ""); err != nil { // it has two seconds
		t.Fatal(err)
	}
	wantClose(t, silent, 1001)
	if _, err := answers.Next(patience); !errors.Is(err, io.EOF) {
		t.Errorf("after the handshake came %v", err)
	}
	if err := idle.AwaitEOF(patience); err != nil {
		t.Errorf("idle connection: %v", err)
	}
	if err := <-ended; err != nil {
		t.Errorf("shutdown: %v", err)
	}
	t.Logf("shutdown took %v", time.Since(began))
	if <-s.Failed(); s.Err() != nil {
		t.Errorf("serving ended with %v", s.Err())
	}
	if err := s.Shutdown(t.Context()); err != nil {
		t.Errorf("second shutdown: %v", err)
	}
}

// TestShutdownDisconnects: a peer that neither reads nor answers does not hold the
// shutdown up past its context, and is told of.
func TestShutdownDisconnects(t *testing.T) {
	s, err := New(Config{Addr: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	w := dial(t, s, relaytest.WSOptions{})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Shutdown(ctx); !errors.Is(err, ErrNotDrained) {
		t.Errorf("got %v, want %v", err, ErrNotDrained)
	}
	if <-s.Failed(); s.Conns() != 0 {
		t.Errorf("%d connections are left", s.Conns())
	}
	_ = w.Close()
}
