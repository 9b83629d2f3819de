package cmdline

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// stalledEnv returns an environment with two lines that nobody has read yet.
func stalledEnv() (*Env, *gatedWriter) {
	out := &gatedWriter{open: make(chan struct{})}
	e := &Env{Stderr: out, log: newCommandLog(out)}
	e.log.used.Store(true) // leaves the standard logger alone
	fmt.Fprintln(e.Log(), "first")
	fmt.Fprintln(e.Notices(), "last")
	return e, out
}

// Covers R4691.
func TestFinalErrorFollowsTheQueuedLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, out := stalledEnv()
		_, stop := context.WithCancel(t.Context())
		e.NoteSignal(t.Context(), stop)()
		time.AfterFunc(time.Hour, func() { close(out.open) })
		e.endLog(false, func() { fmt.Fprintln(out, "error") })
		if got := out.String(); got != "first\nlast\nerror\n" {
			t.Errorf("got %q", got)
		}
	})
}

// Covers R4691.
func TestSignalLimitsTheWaitForTheReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, out := stalledEnv()
		defer close(out.open)
		ctx, stop := context.WithCancel(t.Context())
		stop()
		e.NoteSignal(ctx, stop)()
		began := time.Now()
		e.endLog(false, func() {})
		if waited := time.Since(began); waited != logExitWait {
			t.Errorf("waited %v", waited)
		}
	})
}

// Covers R4690.
func TestNoticesBesideResultsAreNotQueued(t *testing.T) {
	path := filepath.Join(t.TempDir(), "both")
	open := func() *os.File {
		f, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Close() })
		return f
	}
	e := &Env{Stdout: open(), Stderr: open()}
	e.log = newCommandLog(e.Stderr)
	if e.Notices() != e.Stderr {
		t.Error("a notice can land in the middle of a result")
	}
}
