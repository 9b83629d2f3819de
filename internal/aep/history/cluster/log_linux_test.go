package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

func TestLogPassesTheSharedSuite(t *testing.T) {
	t.Parallel()
	historytest.Run(t, func(t *testing.T) func() history.Log {
		cfg := testConfig(natstest.Start(t, 1))
		return func() history.Log { return openRig(t, cfg).Log }
	})
}

// logLines keeps as many lines as it has room for.
type logLines chan string

func (l logLines) Write(p []byte) (int, error) {
	select {
	case l <- string(p):
	default:
	}
	return len(p), nil
}

func (l logLines) String() (text string) {
	for range len(l) {
		text += <-l
	}
	return text
}

// Covers R806, R811.
func TestOpenWarnsOfSettingsThatItCannotApply(t *testing.T) {
	t.Parallel()
	cfg, lines := testConfig(natstest.Start(t, 1)), make(logLines, 100)
	openRig(t, cfg)
	cfg.MaxBytes, cfg.Sync, cfg.Logger = 2<<20, true, slog.New(slog.NewTextHandler(lines, nil))
	if got := openRig(t, cfg).state().MaxBytes; got != 1<<20 {
		t.Errorf("the second start changed the size to %d", got)
	}
	text := lines.String()
	for _, want := range []string{"SLUICE_HISTORY configured=2097152 actual=1048576", "sync_interval: always", "setting="} {
		if strings.Count(text, want) != 1 {
			t.Errorf("want %q once in the log:\n%s", want, text)
		}
	}
}

// Covers R811.
func TestOpenExplainsFailuresWithoutCredentials(t *testing.T) {
	t.Parallel()
	c := natstest.Start(t, 1, "authorization {user: relay, password: hunter2}")
	good := testConfig(c)
	good.User, good.Password = "relay", "hunter2"
	r := openRig(t, good)
	r.disableDirectGet()
	f := func(want string, temporary bool, change func(*Config)) {
		t.Helper()
		cfg := good
		change(&cfg)
		_, err := Open(t.Context(), cfg)
		if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "hunter") || errors.Is(err, ErrUnavailable) != temporary {
			t.Errorf("Open returned %v, want %q (temporary: %t)", err, want, temporary)
		}
	}
	f("allow_direct", false, func(*Config) {})
	f("Authorization", false, func(cfg *Config) { cfg.Password = "hunter3" })
	f("SLUICE_CLUSTER_PASSWORD", false, func(cfg *Config) { cfg.URL = "nats://relay:hunter2@" + c.Servers[0].Addr })
	f("secure connection", false, func(cfg *Config) { cfg.URL = "tls://" + c.Servers[0].Addr })
	f("SLUICE_CLUSTER_REPLICAS", false, func(cfg *Config) { cfg.Name, cfg.Replicas = "other", 3 })
	f("SLUICE_HISTORY", false, func(cfg *Config) { cfg.Name, cfg.MaxBytes = "other", 1<<60 })
	f("no servers", true, func(*Config) { c.Servers[0].Kill() })
}

// Covers R812.
func TestAppendKeepsToTheServersLimits(t *testing.T) {
	t.Parallel()
	r := openRig(t, testConfig(natstest.Start(t, 1, "max_payload: 65536")))
	live := r.follow(0)
	for _, parts := range [][]history.Group{{{Data: []byte("head")}, {Data: make([]byte, 65536)}}, make([]history.Group, maxParts+1)} {
		if _, err := r.Append(t.Context(), "large", parts); !errors.Is(err, history.ErrRejected) {
			t.Errorf("Append of %d parts returned %v, want ErrRejected", len(parts), err)
		}
	}
	largest := strings.Repeat("~", r.state().MaxPartBytes) + strings.Repeat(" x", maxParts-1)
	r.add(largest)
	live.expect(largest)
	r.follow(0).expect(largest)
}

// Covers R812.
func TestAppendRefusesABatchThatTheStreamCannotKeep(t *testing.T) {
	t.Parallel()
	r := openRig(t, testConfig(natstest.Start(t, 1)))
	r.add("kept")
	part := history.Group{Data: make([]byte, maxPartBytes)}
	_, err := r.Append(t.Context(), "large", []history.Group{part, part, part})
	if !errors.Is(err, history.ErrTooLarge) || !strings.Contains(err.Error(), "SLUICE_HISTORY") {
		t.Errorf("Append returned %v, want a refusal that names the setting", err)
	}
	r.follow(0).expect("kept")
}

// Covers R812.
func TestPartsFitTheStreamsMessageSize(t *testing.T) {
	t.Parallel()
	r := openRig(t, testConfig(natstest.Start(t, 1)))
	r.edit(func(c *jetstream.StreamConfig) { c.MaxMsgSize = 64 << 10 })
	size := r.state().MaxPartBytes
	if size > 64<<10 {
		t.Fatalf("a part may have %d bytes, more than the stream accepts", size)
	}
	largest := strings.Repeat("x", size) + " tail"
	r.add(largest)
	r.follow(0).expect(largest)
}

// Covers R812, R814.
func TestNodeOutlastsAServerCrash(t *testing.T) {
	t.Parallel()
	c := natstest.Start(t, 1)
	r := openRig(t, testConfig(c))
	live, number := r.follow(0), r.add("~a b ~c")
	poll.NoError(t, r.Ready)
	c.Servers[0].Kill()
	poll.Until(t, "the node is unready", func() bool { return r.Ready() != nil })
	c.Servers[0].Start()
	poll.NoError(t, r.Ready)
	if again := r.add("~a b ~c"); again != number {
		t.Errorf("the repeat of batch %d returned %d", number, again)
	}
	live.expect("~a b ~c")
}

// Covers R811, R812, R813.
func TestFailoverKeepsEveryBatchOnceAndInOrder(t *testing.T) {
	t.Parallel()
	c := natstest.Start(t, 3)
	a, b := openRig(t, testConfig(c)), openRig(t, testConfig(c))
	a.admin(func(s jetstream.Stream) error {
		if got := s.CachedInfo().Config.Replicas; got != 3 {
			t.Fatalf("the stream has %d replicas, want 3", got)
		}
		return nil
	})
	readers, killed := []*reader{a.follow(0), b.follow(0)}, make(chan struct{})
	var want []string
	for i := range 200 {
		if i == 100 {
			go func(leader *natstest.Server) {
				leader.Kill()
				close(killed)
			}(c.Leader())
		}
		want = append(want, fmt.Sprint(i, strings.Repeat(" part", i%3)))
		a.add(want[i])
	}
	<-killed
	for _, r := range append(readers, openRig(t, testConfig(c)).follow(0)) {
		r.expect(want...)
	}
}
