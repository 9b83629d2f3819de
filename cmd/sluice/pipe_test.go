package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// programCommand prepares a run of the real program with no inherited settings.
func programCommand(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	cmd, _ := cmdtest.Command(t, nil, args...)
	cmd.Dir, cmd.Stderr = t.TempDir(), nil
	cmd.Env = []string{cmdtest.AsProgram, "AEP_PORT=0", "SLUICE_ADMIN=off", "GORACE=atexit_sleep_ms=0", "GOCOVERDIR=" + cmd.Dir}
	return cmd
}

// brokenPipe returns a pipe whose reader is gone.
func brokenPipe(t *testing.T) *os.File {
	t.Helper()
	// No child that is being started may hold a copy of the reading end.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	_ = r.Close()
	t.Cleanup(func() { _ = w.Close() })
	return w
}

// getStatus requests a URL over a new connection to addr.
func getStatus(addr net.Addr, url string) (int, error) {
	c := http.Client{Timeout: poll.Patience, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, addr.Network(), addr.String())
		},
	}}
	res, err := c.Get(url)
	if err != nil {
		return 0, err
	}
	return res.StatusCode, res.Body.Close()
}

// awaitHealthy waits until a relay answers on a Unix socket.
func awaitHealthy(t *testing.T, path string) {
	t.Helper()
	poll.NoError(t, func() error {
		if status, err := getStatus(&net.UnixAddr{Net: "unix", Name: path}, "http://localhost/healthz"); status != http.StatusOK {
			return fmt.Errorf("GET /healthz: %d, %v", status, err)
		}
		return nil
	})
}

// terminate stops a relay and wants exit code 0.
func terminate(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Fatalf("after SIGTERM: %v", err)
	}
}

// socketPath returns a path that is short enough for a Unix socket.
func socketPath(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "s")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return filepath.Join(dir, "s")
}

// fullPipe returns a pipe whose reader has stopped reading.
func fullPipe(t *testing.T) *os.File {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = r.Close(), w.Close() })
	raw, err := w.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	_ = raw.Control(func(fd uintptr) {
		for err == nil {
			_, err = syscall.Write(int(fd), make([]byte, os.Getpagesize()))
		}
	})
	if err != syscall.EAGAIN {
		t.Fatalf("filling a pipe: %v", err)
	}
	return w
}

// Covers R14.
func TestRelaySurvivesItsLogReader(t *testing.T) {
	for name, pipe := range map[string]func(*testing.T) *os.File{"gone": brokenPipe, "stalled": fullPipe} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := socketPath(t)
			cmd := programCommand(t, "serve", "--host", "unix:"+path, "--access-log", "on")
			cmd.Stdout, cmd.Stderr = brokenPipe(t), pipe(t)
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			awaitHealthy(t, path)
			terminate(t, cmd)
		})
	}
}

func TestCommandsSurviveClosedStderr(t *testing.T) {
	f := func(want int, args ...string) {
		t.Helper()
		cmd := programCommand(t, args...)
		cmd.Stdin, cmd.Stderr = strings.NewReader(exampleEvent+"\n"), brokenPipe(t)
		if err := cmd.Run(); cmd.ProcessState.ExitCode() != want {
			t.Errorf("%q: %v, want exit code %d", args, err, want)
		}
	}
	f(cmdline.ExitOK, "emit", "--url", "http://"+cmdtest.Serve(t).Addr)
	f(cmdline.ExitOK, "validate", "-")
	f(cmdline.ExitFailed, "sync", "status")
	f(cmdline.ExitUsage, "no-such-command")
}

// As in "sluice tail | head".
func TestClosedStdoutEndsCommandsQuietly(t *testing.T) {
	f := func(want string, args ...string) {
		t.Helper()
		var stderr strings.Builder
		cmd := programCommand(t, args...)
		cmd.Stdout, cmd.Stderr = brokenPipe(t), &stderr
		if err := cmd.Run(); cmd.ProcessState.String() != want || strings.Contains(stderr.String(), "pipe") {
			t.Errorf("%q: %v, want %s; stderr %q", args, err, want, &stderr)
		}
	}
	p := cmdtest.Serve(t)
	p.Post(t, exampleEvent+"\n")
	f("exit status 0", "tail", "--url", "http://"+p.Addr, "--since", "all")
	f("signal: broken pipe", "serve", "--print-config")
}
