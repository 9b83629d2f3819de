//go:build unix

package process

import (
	"errors"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const announce = `echo "aep-relay listening on 127.0.0.1:1, auth on";`

func shell(t *testing.T, script string) *Process {
	t.Helper()
	p, err := Start(Command("sh", []string{"-c", script}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return p
}

func TestStartRelayFindsTheAddresses(t *testing.T) {
	t.Setenv("AEP_TOKEN", "inherited")
	r, err := StartRelay(RelayCommand("sh", []string{"-c", announce + `
		echo "aep-relay listening with TLS on 127.0.0.1:2"
		echo "token=$AEP_TOKEN port=$AEP_PORT" >&2
		echo 'level=INFO msg="admin listener" addr=127.0.0.1:3' >&2
		exec sleep 600`}, "SLUICE_TLS_PORT=0", "AEP_PORT=1"))
	if err != nil {
		t.Fatal(err)
	}
	r.Kill()
	if r.Addr != "127.0.0.1:1" || r.TLSAddr != "127.0.0.1:2" || r.Admin != "127.0.0.1:3" {
		t.Errorf("the addresses are %q, %q and %q", r.Addr, r.TLSAddr, r.Admin)
	}
	if !strings.Contains(r.Tail(), "token= port=1") {
		t.Errorf("the relay has the wrong settings:\n%s", r.Tail())
	}
}

func TestStartRelayWaitsForNoAdminListenerThatIsOff(t *testing.T) {
	r, err := StartRelay(RelayCommand("sh", []string{"-c", announce + "exec sleep 600"}, "SLUICE_ADMIN=off"))
	if err != nil {
		t.Fatal(err)
	}
	r.Kill()
	if r.Addr != "127.0.0.1:1" || r.Admin != "" {
		t.Errorf("the addresses are %q and %q", r.Addr, r.Admin)
	}
}

func TestStartRelayNamesTheCauseOfAFailure(t *testing.T) {
	for script, want := range map[string]string{
		"printf 'port taken' >&2; exit 1": "port taken",
		"echo hello; exec sleep 600":      `"hello" does not begin with`,
		announce:                          "no admin listener",
	} {
		_, err := StartRelay(RelayCommand("sh", []string{"-c", script}))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", script, err, want)
		}
	}
}

// Covers PROCESS-2 and PROCESS-3.
func TestUnreadOutputIsBounded(t *testing.T) {
	p := shell(t, "echo level=ERROR >&2; seq 50000; head -c 200000 /dev/zero; echo; printf last")
	if err := p.AwaitExit(); err != nil {
		t.Fatal(err)
	}
	tail := strings.Split(p.Tail(), "\n")
	if len(tail) > maxLines || !slices.Contains(tail, "last") || len(p.Tail()) > 2*maxLineBytes {
		t.Errorf("the tail has %d lines and %d bytes, and ends with %.20q", len(tail), len(p.Tail()), tail[len(tail)-1])
	}
	if got := p.Problems(); !slices.Equal(got, []string{"level=ERROR"}) {
		t.Errorf("the problems are %q", got)
	}
	if line, err := p.ReadLine(); line != "1" {
		t.Errorf("the first line is %q, %v", line, err)
	}
}

func TestStop(t *testing.T) {
	f := func(trap string, stop func(*Process) error, want error, code int) {
		t.Helper()
		p := shell(t, "trap '"+trap+"' TERM; echo ready; while :; do sleep 0.01; done")
		if _, err := p.ReadLine(); err != nil {
			t.Fatal(err)
		}
		if err := stop(p); !errors.Is(err, want) || p.Alive() || p.ExitCode() != code {
			t.Errorf("trap %q: got %v and code %d, want %v and %d", trap, err, p.ExitCode(), want, code)
		}
		if _, err := p.ReadLine(); !errors.Is(err, io.EOF) {
			t.Errorf("trap %q: a read after the end gives %v", trap, err)
		}
	}
	f("exit 0", (*Process).Stop, nil, 0)
	f("exit 3", (*Process).Stop, ErrExit, 3)
	f("", func(p *Process) error { return p.StopWithin(0) }, ErrExit, -1)
}

func TestAwaitListener(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	if err := shell(t, "exec sleep 600").AwaitListener(t.Context(), "tcp", ln.Addr().String()); err != nil {
		t.Error(err)
	}
	err = shell(t, "echo bad flag").AwaitListener(t.Context(), "unix", filepath.Join(t.TempDir(), "none"))
	if err == nil || !strings.Contains(err.Error(), "ended: bad flag") {
		t.Errorf("a server that ended gives %v", err)
	}
}
