package main

import (
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// askFromScript returns a shell whose script runs "sluice ask" as "$@".
func (w *askWorld) askFromScript(script string) *exec.Cmd {
	ask, _ := cmdtest.Command(w.t, w.as(w.ada.AdapterToken), "ask", "--timeout", "1m", "Deploy?")
	shell := exec.Command("sh", append([]string{"-c", script, "sh"}, ask.Args...)...)
	shell.Env = ask.Env
	return shell
}

func (w *askWorld) awaitWithdrawal(r askRow) {
	w.t.Helper()
	w.row(func(now askRow) bool {
		return now.Session == r.Session && now.State == "ended" && len(now.Questions) == 0
	})
}

// R2547
func TestAskWithdrawsOnHangup(t *testing.T) {
	w := newAskWorld(t, "")
	// A child inherits an ignored signal, but not a caught one, so this also works under nohup.
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, syscall.SIGHUP)
	defer signal.Stop(caught)
	a := w.ask("Deploy?")
	row := w.question()
	fixture.NoError(t, a.Process.Signal(syscall.SIGHUP))
	a.exits(t, 1, "")
	w.awaitWithdrawal(row)

	a = w.start(w.askFromScript(`trap "" HUP; exec "$@"`))
	row = w.question()
	fixture.NoError(t, a.Process.Signal(syscall.SIGHUP))
	w.respond(row, 0, "--option", "allow")
	a.exits(t, 0, "Allowed by ada")
}

// R2547
func TestAskWithdrawsWhenItsCallerIsGone(t *testing.T) {
	w := newAskWorld(t, "")
	socketPair := func() (r, w *os.File, err error) {
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
		fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
		if err != nil {
			return nil, nil, err
		}
		syscall.CloseOnExec(fds[0])
		syscall.CloseOnExec(fds[1])
		return os.NewFile(uintptr(fds[0]), "reader"), os.NewFile(uintptr(fds[1]), "writer"), nil
	}
	type caller struct {
		kill   func()
		output *os.File
		row    askRow
	}
	known := map[string]bool{}
	start := func(pipe func() (r, w *os.File, err error)) caller {
		output, writer, err := pipe()
		fixture.NoError(t, err)
		shell := w.askFromScript(`"$@"; exit`)
		shell.Stdout = writer
		fixture.NoError(t, shell.Start())
		fixture.NoError(t, writer.Close())
		kill := func() {
			fixture.NoError(t, shell.Process.Kill())
			_ = shell.Wait() // it was killed
		}
		row := w.row(func(r askRow) bool { return !known[r.Session] && len(r.Questions) > r.Stale })
		known[row.Session] = true
		return caller{kill, output, row}
	}

	unread := []caller{start(os.Pipe), start(socketPair)}
	for _, c := range unread {
		fixture.NoError(t, c.output.Close())
	}
	orphan := start(os.Pipe)
	orphan.kill()

	// A check that finds nothing leaves no trace. But this command starts later and checks
	// at the same interval, so once it has withdrawn, the others have checked too.
	last := start(os.Pipe)
	fixture.NoError(t, last.output.Close())
	last.kill()
	w.awaitWithdrawal(last.row)

	for _, c := range unread {
		w.row(func(r askRow) bool { return r.Session == c.row.Session && len(r.Questions) > r.Stale }) // its parent still waits
	}
	for _, c := range unread {
		c.kill()
		w.awaitWithdrawal(c.row)
	}

	w.respond(orphan.row, 0, "--option", "allow") // somebody still reads
	if text, err := io.ReadAll(orphan.output); err != nil || !strings.Contains(string(text), "Allowed by ada") {
		t.Errorf("%q, %v", text, err)
	}
	fixture.NoError(t, orphan.output.Close())
}
