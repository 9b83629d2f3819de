package cmdline

import (
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// R2437
func TestSignalsInQuickSuccessionCountOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := &interruption{env: &Env{}, signals: make(chan os.Signal), done: make(chan struct{})}
		steps := 0
		step := func() { steps++ }
		in.setSteps([]func(){step, step})
		go in.receive()
		defer close(in.signals)
		f := func(sig os.Signal, wantSteps, wantCode int) {
			t.Helper()
			in.signals <- sig
			synctest.Wait()
			if code := in.end(); steps != wantSteps || code != wantCode {
				t.Errorf("after %v: %d steps and code %d, want %d and %d", sig, steps, code, wantSteps, wantCode)
			}
		}
		f(syscall.SIGTERM, 1, ExitFailed)
		f(syscall.SIGINT, 1, ExitInterrupted)
		time.Sleep(repeatWindow)
		f(syscall.SIGTERM, 2, ExitInterrupted)
	})
}
