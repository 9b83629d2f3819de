package testrelay

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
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

// Spawn starts a relay process with settings as NAME=value, like process.StartRelay.
// The caller must stop it.
func Spawn(settings ...string) (*process.Relay, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return process.StartRelay(self, nil, append([]string{Environ()}, settings...)...)
}

// SpawnKilled is Spawn for a relay that is killed when the test ends.
func SpawnKilled(tb testing.TB, settings ...string) *process.Relay {
	tb.Helper()
	p, err := Spawn(settings...)
	must(tb, err)
	tb.Cleanup(p.Kill)
	return p
}

// Start starts an in-process relay that discards its log. Unless settings
// (NAME=value) say otherwise, it uses a free port on 127.0.0.1 and has no admin
// listener. The caller must Stop it.
func Start(tb testing.TB, settings ...string) *relay.Relay {
	tb.Helper()
	env := map[string]string{"AEP_PORT": "0", "AEP_HOST": "127.0.0.1", "SLUICE_ADMIN": "off"}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		env[name] = value
	}
	cfg, err := config.FromMap(env)
	must(tb, err)
	r, err := relay.New(cfg, slog.New(slog.DiscardHandler), "test")
	must(tb, err)
	if err := r.Start(); err != nil {
		tb.Fatal(err)
	}
	return r
}

// Stop shuts a relay down gracefully, or fails the test. A second call does
// nothing (R464).
func Stop(tb testing.TB, r *relay.Relay) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if err := r.Shutdown(ctx); err != nil {
		tb.Errorf("R464: Shutdown: %v", err)
	}
}
