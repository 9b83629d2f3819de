package testrelay

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/relay"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/testrig/process"
)

// asRelay is set for a test binary that is to be a relay.
const asRelay = "TEST_BINARY_AS_RELAY"

// Main runs a relay and exits if Spawn started this test binary.
func Main() {
	if os.Getenv(asRelay) != "" {
		os.Exit(Serve())
	}
}

// Serve serves as the program does, and returns its exit code.
func Serve() int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	cfg, err := config.FromEnv(os.LookupEnv)
	if err == nil {
		log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: cfg.LogLevel}))
		err = relay.Run(ctx, cfg, log, os.Stdout, relay.Control{Version: "test"})
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "relay:", err)
		return 1
	}
	return 0
}

// Environ returns the variable, as NAME=value, that makes this test binary a
// relay when it is run.
func Environ() string { return asRelay + "=1" }

// Run is process.StartRelay for a test: it fails the test if the relay does not
// start, and kills the relay when the test ends.
func Run(tb testing.TB, cmd *exec.Cmd) *process.Relay {
	tb.Helper()
	p, err := process.StartRelay(cmd)
	must(tb, err)
	tb.Cleanup(p.Kill)
	return p
}

// SpawnKilled calls [Run] for the test binary, with settings as NAME=value.
func SpawnKilled(tb testing.TB, settings ...string) *process.Relay {
	tb.Helper()
	cmd, err := selfCommand(settings)
	must(tb, err)
	return Run(tb, cmd)
}

// Spawn is SpawnKilled for a caller that handles the error and stops the relay
// itself, such as a benchmark.
func Spawn(settings ...string) (*process.Relay, error) {
	cmd, err := selfCommand(settings)
	if err != nil {
		return nil, err
	}
	return process.StartRelay(cmd)
}

// selfCommand prepares the test binary as a relay.
func selfCommand(settings []string) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return process.RelayCommand(self, nil, append([]string{Environ()}, settings...)...), nil
}
