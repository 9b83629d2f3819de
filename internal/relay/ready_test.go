package relay

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/relay/config"
)

// startTwoLoops starts a relay for tests that reach into its loops.
func startTwoLoops(t *testing.T) *Relay {
	t.Helper()
	env := map[string]string{"AEP_HOST": "127.0.0.1", "AEP_PORT": "0", "SLUICE_SURFACES": "aep", "SLUICE_LOOPS": "2"}
	cfg, err := config.FromEnv(func(name string) (string, bool) { return env[name], env[name] != "" })
	if err != nil {
		t.Fatal(err)
	}
	r, err := New(cfg, slog.New(slog.DiscardHandler), "test")
	if err == nil {
		err = r.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return r
}

// R17: a stuck loop makes the relay unready until it turns again.
func TestStuckLoopIsNotReady(t *testing.T) {
	t.Parallel()
	r := startTwoLoops(t)
	await := func(want error) {
		t.Helper()
		for end := time.Now().Add(time.Minute); !errors.Is(r.Ready(), want); time.Sleep(10 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("Ready: %v, want %v", r.Ready(), want)
			}
		}
	}
	if _, err := r.Monitor().Snapshot(t.Context()); err != nil { // the loops run
		t.Fatal(err)
	}
	stuck, release := context.WithCancel(t.Context())
	r.host.Workers[0].Loop().Later(func() { <-stuck.Done() })
	await(errLoop)
	release()
	await(nil)
}
