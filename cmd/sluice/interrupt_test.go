package main

import (
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// diedOfSignal is the exit code that package os reports for such a process.
const diedOfSignal = -1

// silentRelay accepts connections and answers nothing.
type silentRelay struct {
	url    string
	called chan net.Conn // the first connections
}

func newSilentRelay(t *testing.T) *silentRelay {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	fixture.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	r := &silentRelay{url: "http://" + listener.Addr().String(), called: make(chan net.Conn, 64)}
	go func() {
		for range cap(r.called) {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			r.called <- conn
		}
	}()
	return r
}

// start starts a command, and returns once it waits for the relay.
func (r *silentRelay) start(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	fixture.NoError(t, cmd.Start())
	poll.Until(t, "the command calls the relay", func() bool { return len(r.called) > 0 })
}

func wantEnd(t *testing.T, cmd *exec.Cmd, want string) {
	t.Helper()
	_ = cmd.Wait() // the state tells
	if got := cmd.ProcessState.String(); got != want {
		t.Errorf("%s, want %s\n%s", got, want, cmd.Stderr)
	}
}

// R2435, R2436
func TestSignalWhileTheRelayIsSilent(t *testing.T) {
	f := func(line, afterINT, afterTERM string) {
		for signal, want := range map[syscall.Signal]string{syscall.SIGINT: afterINT, syscall.SIGTERM: afterTERM} {
			t.Run(line+" "+signal.String(), func(t *testing.T) {
				t.Parallel()
				relay := newSilentRelay(t)
				url := relay.url
				if strings.HasPrefix(line, "aepws") {
					url = strings.Replace(url, "http", "ws", 1)
				}
				args := append(strings.Fields(strings.ReplaceAll(line, "URL", relay.url)), "--url", url)
				cmd, _ := cmdtest.Command(t, []string{"AEP_TOKEN=" + cmdtest.Secret}, args...)
				relay.start(t, cmd)
				fixture.NoError(t, cmd.Process.Signal(signal))
				wantEnd(t, cmd, want)
			})
		}
	}
	for _, line := range []string{
		"ask Deploy?", "sessions", "usage", "timeline job", "doctor --admin URL", "control cancel --session job",
		"tail --no-follow", "forward --no-follow --to URL", "firehose tail --count 1", "aepws tail --count 1",
	} {
		f(line, "signal: interrupt", "exit status 1")
	}
	for _, line := range []string{"tail", "forward --to URL", "sessions --watch", "firehose tail", "aepws tail"} {
		f(line, "exit status 0", "exit status 0")
	}
}

// startReading starts a command, and returns once it reads its input, which stays open.
func startReading(t *testing.T, cmd *exec.Cmd) io.Closer {
	t.Helper()
	stdin, err := cmd.StdinPipe()
	fixture.NoError(t, err)
	fixture.NoError(t, cmd.Start())
	_, err = io.WriteString(stdin, strings.Repeat(strings.Repeat(" ", 1023)+"\n", 256)) // more than a pipe holds
	fixture.NoError(t, err)
	return stdin
}

// suspend stops a process until resume is called. Then the first thread that runs
// takes any signal sent meanwhile. A running process may finish its work first,
// while the one thread that the kernel has chosen for the signal waits for a core.
func suspend(t *testing.T, cmd *exec.Cmd) (resume func()) {
	t.Helper()
	fixture.NoError(t, cmd.Process.Signal(syscall.SIGSTOP))
	poll.NoError(t, func() error {
		_, err := syscall.Wait4(cmd.Process.Pid, nil, syscall.WUNTRACED, nil)
		return err // EINTR, if the test itself gets a signal
	})
	return func() { fixture.NoError(t, cmd.Process.Signal(syscall.SIGCONT)) }
}

// R2435: Ctrl-C also ends the program that writes the input.
func TestSignalWithTheEndOfTheInput(t *testing.T) {
	url := "http://" + cmdtest.Serve(t).Addr
	for _, line := range []string{"emit --url " + url, "emit --ws --url " + url, "validate -", "sync check --data -"} {
		for signal, want := range map[syscall.Signal]string{syscall.SIGINT: "signal: interrupt", syscall.SIGTERM: "exit status 1"} {
			temp := t.TempDir()
			cmd, _ := cmdtest.Command(t, []string{"TMPDIR=" + temp}, strings.Fields(line)...)
			stdin := startReading(t, cmd)
			resume := suspend(t, cmd)
			fixture.NoError(t, cmd.Process.Signal(signal))
			if strings.HasPrefix(line, "emit") {
				_ = stdin.Close()
			}
			resume()
			wantEnd(t, cmd, want)
			if left, err := os.ReadDir(temp); err != nil || len(left) > 0 {
				t.Errorf("%s leaves %v, %v", line, left, err)
			}
		}
	}
}

// underShell makes cmd run a script in a process group of its own. There, sluice is "$0".
func underShell(t *testing.T, cmd *exec.Cmd, script string) {
	t.Helper()
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip(err)
	}
	cmd.Path, cmd.Args = bash, []string{"bash", "-c", script, cmd.Path}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
}

// R2435
func TestCtrlCStopsAScript(t *testing.T) {
	source := cmdtest.File(t, "source", "")
	cmd, _ := cmdtest.Command(t, []string{"SLUICE_URL=http://" + cmdtest.Serve(t).Addr})
	cmd.Dir = filepath.Dir(source)
	underShell(t, cmd, `"$0" emit; rm source`)
	startReading(t, cmd)
	fixture.NoError(t, syscall.Kill(-cmd.Process.Pid, syscall.SIGINT))
	wantEnd(t, cmd, "signal: interrupt")
	_, err := os.Stat(source)
	fixture.NoError(t, err)
}

// R2435: a script's background job starts with SIGINT ignored.
func TestIgnoredSIGINT(t *testing.T) {
	url := "SLUICE_URL=http://" + cmdtest.Serve(t).Addr
	cmd, _ := cmdtest.Command(t, []string{url})
	underShell(t, cmd, `trap "" INT; exec "$0" emit`)
	startReading(t, cmd)
	fixture.NoError(t, cmd.Process.Signal(syscall.SIGINT))
	wantEnd(t, cmd, "exit status 130")

	cmd, _ = cmdtest.Command(t, nil)
	underShell(t, cmd, `trap "" INT; exec "$0" validate -`)
	startReading(t, cmd)
	fixture.NoError(t, cmd.Process.Signal(syscall.SIGINT))
	fixture.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	wantEnd(t, cmd, "exit status 1")
}
