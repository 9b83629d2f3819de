package relay

import (
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/netloop"
	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R1921.
func TestNeededDrain(t *testing.T) {
	f := func(conns int64, loops int, want time.Duration) {
		t.Helper()
		if got := neededDrain(conns, loops*closeRate); got != want {
			t.Errorf("%d connections on %d loops need %v, want %v", conns, loops, got, want)
		}
	}
	f(0, 1, 0)
	f(180_000, 1, 0)
	f(225_000, 1, 1250*time.Millisecond)
	f(720_000, 4, 0)
	f(1_080_000, 2, 10*time.Second)
}

// Covers R1921.
func TestRunningRelayWarnsOfItsDrain(t *testing.T) {
	cfg, err := config.FromMap(map[string]string{
		"AEP_PORT": "0", "AEP_HOST": "127.0.0.1", "SLUICE_SURFACES": "aep", "SLUICE_ADMIN": "off",
		"SLUICE_DATA": t.TempDir(), "SLUICE_LOOPS": "1", "SLUICE_DRAIN": "1s",
	})
	if err != nil {
		t.Fatal(err)
	}
	var log relaytest.LogBuffer
	r, err := New(cfg, slog.New(slog.NewTextHandler(&log, nil)), "test")
	if err != nil {
		t.Fatal(err)
	}
	r.closeRate = 1
	if err := r.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		r.Hurry()
		if err := r.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	}()
	for range 8 {
		c, err := net.Dial("tcp", r.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	poll.Until(t, "the warning", func() bool { return strings.Contains(log.String(), "drain=1s advised=5s") })
	poll.Until(t, "the metrics", func() bool {
		s, err := r.monitor.Snapshot(t.Context())
		return err == nil && s.Drain == admin.Drain{Window: time.Second, Needed: 3 * time.Second}
	})
}

func TestCapacityWarningsAreRare(t *testing.T) {
	var log strings.Builder
	w := capacityWarnings{log: slog.New(slog.NewTextHandler(&log, nil))}
	want := func(text string) {
		t.Helper()
		if got := log.String(); !strings.Contains(got, text) || text == "" && got != "" {
			t.Errorf("logged %q, want %q", got, text)
		}
		log.Reset()
	}
	drain := func(needed time.Duration, text string) {
		t.Helper()
		w.checkDrain(admin.Drain{Window: 2 * time.Second, Needed: needed})
		want(text)
	}
	drain(2*time.Second, "")
	drain(3*time.Second, "advised=5s")
	drain(0, "")
	drain(5*time.Second, "")
	drain(6*time.Second, "advised=10s")

	began := time.Now()
	overflow := func(after time.Duration, count int64, text string) {
		t.Helper()
		w.checkOverflows(netloop.Overflows{Count: count, QueueLimit: 4096}, began.Add(after))
		want(text)
	}
	overflow(0, 0, "")
	overflow(0, 10, "dropped=10 queue_limit=4096")
	overflow(time.Second, 25, "")
	overflow(time.Minute, 25, "dropped=15 ")
	overflow(time.Hour, 25, "")
}
