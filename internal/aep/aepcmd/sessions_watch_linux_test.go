package aepcmd

import (
	"bufio"
	"context"
	"io"
	"os"
	"regexp"
	"syscall"
	"testing"
	"unsafe"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// startWatch runs "sessions --watch" until the test ends, with both outputs going
// to out. The result reads lines from in until one matches.
func startWatch(t *testing.T, addr string, in, out *os.File, args ...string) (await func(pattern string)) {
	ctx, cancel := context.WithCancel(cmdtest.Context(t))
	env, code := cmdtest.Env("SLUICE_URL=http://"+addr), make(chan int)
	env.Stdout, env.Stderr = out, out
	go func() {
		c := sluice.RunIn(ctx, env, append([]string{"sessions", "--watch"}, args...)...)
		_ = out.Close()
		code <- c
	}()
	t.Cleanup(func() {
		cancel()
		_, _ = io.Copy(io.Discard, in)
		if c := <-code; c != cmdline.ExitOK {
			t.Errorf("%q: exit %d", args, c)
		}
	})
	lines := bufio.NewScanner(in)
	return func(pattern string) {
		t.Helper()
		var seen []string
		for wanted := regexp.MustCompile(pattern); lines.Scan(); seen = append(seen, lines.Text()) {
			if wanted.MatchString(lines.Text()) {
				return
			}
		}
		t.Fatalf("%q: no line matches %q in %q", args, pattern, seen)
	}
}

func TestWatchFollowsARelayAcrossARestart(t *testing.T) {
	t.Parallel()
	port := "AEP_PORT=" + testrelay.FixedPort(t)
	p := cmdtest.Serve(t, port)
	piped := func(args ...string) func(string) {
		in, out, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = in.Close() })
		return startWatch(t, p.Addr, in, out, args...)
	}
	display, tty := cmdtest.Terminal(t)
	size := [4]uint16{5, 60} // lines and columns
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, tty.Fd(), syscall.TIOCSWINSZ, uintptr(unsafe.Pointer(&size))); errno != 0 {
		t.Fatal(errno)
	}
	screen, lines, frames := startWatch(t, p.Addr, display, tty), piped("--state", "waiting"), piped("--json", "--agent", "demo")
	screen(`^\x1b\[H\x1b\[2J.*No sessions`)
	frames(`^\{"type":"snapshot.end"`)

	asks := relaytest.Event{Type: "attention.requested", Session: "asks"}.JSON()
	p.Post(t, relaytest.NDJSON(cmdtest.Event, asks, relaytest.Event{Session: "other"}.JSON()))
	screen(`3 sessions: 1 waiting, 2 active`)
	screen(`waiting +\w+ +asks +a question`)
	screen(`and 2 more: 2 active`)
	lines(`^\d\d:\d\d:\d\d waiting asks.*: a question$`)
	frames(`^\{"type":"row","session":"demo",`)

	p.Kill()
	screen(`OUT OF DATE`)
	lines(`^sluice sessions: connection lost`)
	cmdtest.Serve(t, port)
	screen(`No sessions`)
	lines(`^sluice sessions: connected$`)
	lines(` removed asks`)
}
