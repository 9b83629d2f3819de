package server

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

const withHistory = "SLUICE_HISTORY=64MiB"

// program is this test binary, which serves as the relay.
var program = os.Args[0]

func TestMain(m *testing.M) {
	if slices.Contains(os.Args, "serve") {
		os.Exit(testrelay.Serve())
	}
	if os.Getenv(isolated) != "" {
		if err := Isolate(); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// start starts a server that ends with the test.
func start(t *testing.T, o Options, spec Spec) *Server {
	t.Helper()
	o.Relay = program
	s, err := Start(t.Context(), &o, spec)
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	return s
}

// publish posts an event, and returns how long the answer took.
func publish(t *testing.T, s *Server) time.Duration {
	t.Helper()
	request, err := http.NewRequest(http.MethodPost, "http://"+s.Addr+"/events", strings.NewReader(relaytest.Padded("s", 0, "info", 10).JSON()))
	must(t, err)
	request.Header = http.Header{"Aep-Version": {"0.1"}, "Content-Type": {"application/json"}}
	request.Close = true
	began := time.Now()
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	must(t, response.Body.Close())
	if response.StatusCode >= http.StatusMultipleChoices {
		t.Fatal(response.Status)
	}
	return time.Since(began)
}

func TestARelayKeepsItsAddressAndDataOverARestart(t *testing.T) {
	s := start(t, Options{}, Sluice(withHistory))
	publish(t, s)
	first := s.PID()
	s.Shutdown(time.Minute)
	must(t, s.StartAgain(t.Context()))
	stream, err := relaytest.OpenStream(s.Addr, "/stream?cursor=start&live=0", relaytest.StreamOptions{})
	must(t, err)
	defer stream.Close()
	for block := (relaytest.Block{}); !block.IsEvent(); {
		block, err = stream.Next(time.Minute)
		must(t, err)
	}
	if s.PID() == first {
		t.Error("the process is the same")
	}
	must(t, s.CheckLog())
}

func TestSettingsAndTLS(t *testing.T) {
	spec := Sluice("SLUICE_DELAY=1ms", "SLUICE_PUSH=on")
	spec.TLS = true
	spec.Pinned = []string{"SLUICE_PUSH=off"}
	s := start(t, Options{Env: []string{"SLUICE_DELAY=2ms", "SLUICE_PUSH=on"}}, spec)
	if delay, push := s.Setting("SLUICE_DELAY"), s.Setting("SLUICE_PUSH"); delay != "2ms" || push != "off" {
		t.Errorf("the delay is %q and push is %q", delay, push)
	}
	conn, err := tls.Dial("tcp", s.Addr, s.TLS())
	must(t, err)
	must(t, conn.Close())
}

func TestAServerBesideCountsAndEndsWithTheFirst(t *testing.T) {
	s := start(t, Options{}, Sluice())
	other, err := s.StartBeside(t.Context(), Sluice(), true)
	must(t, err)
	_, err = s.CPUTime()
	must(t, err)
	other.Kill()
	if _, err := s.CPUTime(); err == nil {
		t.Error("the CPU time leaves out the server beside it")
	}
	must(t, other.StartAgain(t.Context()))
	must(t, s.Close())
	for _, ended := range []*Server{s, other} {
		if _, err := os.Stat(ended.Dir); ended.Alive() || err == nil {
			t.Errorf("%s still runs, or has its data", ended.Addr)
		}
	}
}

func TestWhatIsMissingIsUnavailableAndLeavesNothing(t *testing.T) {
	f := func(name string, d Distance, spec Spec) {
		t.Helper()
		var dir string
		spec.Prepare = func(_ context.Context, s *Server) ([]string, error) {
			dir = s.Dir
			return nil, nil
		}
		_, err := Start(t.Context(), &Options{Relay: program, Peers: t.TempDir(), Distance: d}, spec)
		if _, gone := os.Stat(dir); !errors.Is(err, ErrUnavailable) || gone == nil {
			t.Errorf("%s: %v; the directory: %v", name, err, gone)
		}
	}
	f("a peer", Distance{}, Spec{Program: NATS("nats.conf")})
	f("a peer on a slow disk", Distance{Sync: time.Millisecond}, Spec{Program: NATS("nats.conf")})
	f("the rivals", Distance{}, Spec{Program: Rival("floor")})
	f("a distant NATS", Distance{NATS: time.Millisecond}, Sluice(withHistory))
	f("a link on the host", Distance{Link: Near}, Sluice())
}

func TestNginx(t *testing.T) {
	_, err := nginxConf("server 127.0.0.1:8787; listen 8443;", "socket", "addr", "dir")
	if err == nil || !strings.Contains(err.Error(), "listen 443") {
		t.Errorf("a configuration that has changed: %v", err)
	}
	if !BehindNginx("").IsOurs() {
		t.Error("a wrong delivery of the relay behind nginx would not fail the run")
	}
}

func TestPortsDifferAndAreNotTheKernelsOrTheTests(t *testing.T) {
	seen := map[string]bool{}
	for range ports / 2 {
		port, err := freePort()
		must(t, err)
		if n, _ := strconv.Atoi(port); seen[port] || n < 1024 || n >= 20000 {
			t.Fatalf("got %s after %d others", port, len(seen))
		}
		seen[port] = true
	}
}

// The admin port is taken at first, by a socket that does not listen, so the relay opens it late.
func TestAStartedRelayAnswersOnItsAdminListener(t *testing.T) {
	spec := Sluice()
	spec.Prepare = func(_ context.Context, s *Server) ([]string, error) {
		fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
		must(t, err)
		time.AfterFunc(time.Second, func() { _ = syscall.Close(fd) })
		admin := netip.MustParseAddrPort(s.Admin)
		return nil, syscall.Bind(fd, &syscall.SockaddrInet4{Addr: admin.Addr().As4(), Port: int(admin.Port())})
	}
	_, err := start(t, Options{}, spec).Page("/metrics")
	must(t, err)
}
