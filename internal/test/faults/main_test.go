package faults_test

import (
	"fmt"
	"os"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/test/faults"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

var seedFlag = testrelay.SeedFlag("faults.seed")

// patience is how long a test waits for what must come. It is only used up when
// a test fails.
const patience = 60 * time.Second

func TestMain(m *testing.M) {
	testrelay.Main()
	if runtime.GOOS != "linux" {
		fmt.Println("faults: skipped, needs /proc and 127.0.0.0/8")
		return
	}
	os.Exit(m.Run())
}

// startRelay starts a relay. When the test ends it is stopped, which must
// succeed, and its log must not hold an error (R14).
func startRelay(tb testing.TB, env ...string) *process.Relay {
	tb.Helper()
	p, err := testrelay.Spawn(env...)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { endRelay(tb, p) })
	return p
}

func endRelay(tb testing.TB, p *process.Relay) {
	tb.Helper()
	if err := p.Stop(); err != nil {
		tb.Errorf("R464: %v", err)
	}
	checkLog(tb, p)
}

func checkLog(tb testing.TB, p *process.Relay) {
	tb.Helper()
	for _, line := range p.Problems() {
		tb.Errorf("R14: log of the relay: %s", line)
	}
}

// must ends the test on an error of the driver.
func must(tb testing.TB, what string, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatalf("%s: %v", what, err)
	}
}

// gauges reads the baseline.
func gauges(tb testing.TB, p *process.Relay) faults.Gauges {
	tb.Helper()
	g, err := faults.GaugesOf(p)
	must(tb, "gauges", err)
	return g
}

// failure keeps the first error of many goroutines.
type failure struct {
	mu  sync.Mutex
	err error
}

func (f *failure) set(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err == nil {
		f.err = err
	}
}

func (f *failure) get() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}
