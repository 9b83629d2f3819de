package server

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/natstest"
)

// isolated makes the test binary isolate itself.
const isolated = "SLUICEBENCH_TEST_ISOLATED"

func atLeast(t *testing.T, what string, took, least time.Duration) {
	t.Helper()
	if took < least {
		t.Errorf("%s took %v, less than %v", what, took, least)
	}
}

func TestDistanceNamesAllItsParts(t *testing.T) {
	d := Distance{Sync: 2 * time.Millisecond}.or(Distance{Sync: time.Second, NATS: 30 * time.Millisecond, Link: Phone})
	want := "a sync takes 2ms more; the relay's history is in a NATS 30ms away; the clients have the phone link (a round trip of 120ms, 5 Mbit/s, 1 % loss)"
	if d.String() != want || (Distance{}).String() != "" {
		t.Errorf("got %q and %q", d, Distance{})
	}
}

func TestASlowSyncDelaysTheAnswer(t *testing.T) {
	if err := tryStrace(); err != nil {
		t.Skip(err)
	}
	spec := Sluice(withHistory)
	spec.Distance.Sync = 40 * time.Millisecond
	atLeast(t, "an event", publish(t, start(t, Options{}, spec)), spec.Distance.Sync)
}

func TestADistantNATS(t *testing.T) {
	o := Options{Peers: t.TempDir(), Distance: Distance{NATS: 40 * time.Millisecond}}
	nats, err := filepath.Abs(natstest.Program(t))
	must(t, err)
	must(t, os.Symlink(nats, filepath.Join(o.Peers, "nats-server")))
	f := func(name string, spec Spec, beside int) {
		t.Helper()
		s := start(t, o, spec)
		if len(s.beside) != beside {
			t.Errorf("%s: %d servers are beside it", name, len(s.beside))
		}
		atLeast(t, name, publish(t, s), o.Distance.NATS)
	}
	f("a history", Sluice(withHistory), 1)
	f("a cluster", Sluice("SLUICE_CLUSTER=nats://"+start(t, o, Spec{Program: JetStream("")}).Addr), 0)
	if s := start(t, o, Sluice()); s.Setting("SLUICE_CLUSTER") != "" {
		t.Error("a relay without a history has a cluster")
	}
}

func TestALinkQueuesAndDrops(t *testing.T) {
	const packet, takes = 1500, 24 * time.Millisecond
	d, now := direction{Link: Slow}, time.Now()
	for i := range 7 {
		due, lost := d.schedule(now, packet)
		fits := time.Duration(i)*takes <= maxQueueTime
		if lost == fits || (fits && due.Sub(now) != time.Duration(i+1)*takes+Slow.RoundTrip/2) {
			t.Errorf("packet %d: due after %v, lost %v", i, due.Sub(now), lost)
		}
	}
	d.Loss = 1
	if _, lost := d.schedule(now.Add(time.Second), packet); !lost {
		t.Error("a link that loses everything carried a packet")
	}
}

// TestALink runs itself again, in a process that isolates itself.
func TestALink(t *testing.T) {
	if os.Getenv(isolated) == "" {
		cmd := exec.Command(os.Args[0], "-test.v", "-test.timeout=2m", "-test.run=^TestALink$")
		cmd.Env = append(os.Environ(), isolated+"=1")
		out, err := cmd.CombinedOutput()
		if bytes.Contains(out, []byte("--- SKIP")) {
			t.Skipf("%s", out)
		} else if err != nil || !bytes.Contains(out, []byte("--- PASS")) {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	o := Options{Distance: Distance{Link: Slow}}
	own := start(t, o, Spec{})
	listener, err := own.Listen()
	if errors.Is(err, ErrUnavailable) {
		t.Skip(err)
	}
	must(t, err)
	const size = 12_500 // 200 ms of the link
	go func() {
		if c, err := listener.Accept(); err == nil {
			_, _ = c.Write(make([]byte, size)) // the reader counts
			_ = c.Close()
		}
	}()
	began := time.Now()
	c, err := net.Dial("tcp", listener.Addr().String())
	must(t, err)
	atLeast(t, "a handshake", time.Since(began), Slow.RoundTrip)
	_, err = io.CopyN(io.Discard, c, size)
	must(t, errors.Join(err, c.Close(), own.Close()))
	atLeast(t, "a copy", time.Since(began), 2*Slow.RoundTrip+200*time.Millisecond)

	s := start(t, o, Sluice())
	other, err := s.StartBeside(t.Context(), Sluice(), false)
	must(t, err)
	s.Shutdown(time.Minute)
	must(t, s.StartAgain(t.Context()))
	atLeast(t, "an event after a restart", publish(t, s), 2*Slow.RoundTrip)
	isRouted := func(addr string) bool {
		rules, err := exec.Command("ip", "rule").Output()
		must(t, err)
		return strings.Contains(string(rules), "port "+strings.TrimPrefix(addr, "127.0.0.1:"))
	}
	if !isRouted(s.Addr) || isRouted(s.Admin) || isRouted(other.Addr) {
		t.Error("only the server's own port must lie behind the link")
	}
	must(t, s.Close())
	if isRouted(s.Addr) {
		t.Error("the link outlasts its server")
	}
}
