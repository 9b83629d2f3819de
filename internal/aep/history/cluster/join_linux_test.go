package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// wantOpen checks that Open refuses for good, or warns, with the text want. If that
// is empty, it must do neither.
func wantOpen(t *testing.T, cfg Config, refused bool, want string) {
	t.Helper()
	lines := make(logLines, 100)
	cfg.Logger = slog.New(slog.NewTextHandler(lines, &slog.HandlerOptions{Level: slog.LevelWarn}))
	l, err := Open(t.Context(), cfg)
	text := fmt.Sprint(err)
	if err == nil {
		text = lines.String()
		l.Close()
	}
	if (err != nil) != refused || errors.Is(err, ErrUnavailable) || !strings.Contains(text, want) || want == "" && text != "" {
		t.Errorf("Open said %q, want %q (refused: %t)", text, want, refused)
	}
}

// Covers R865.
func TestSettingsThatLoseEvents(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	f := func(refused bool, want string, change func(*jetstream.StreamConfig)) {
		t.Helper()
		cfg.Name += "x"
		openRig(t, cfg).edit(change)
		wantOpen(t, cfg, refused, want)
	}
	f(false, "", func(*jetstream.StreamConfig) {})
	f(true, "max_msgs", func(c *jetstream.StreamConfig) { c.MaxMsgs = 100 })
	f(true, "max_msgs_per_subject", func(c *jetstream.StreamConfig) { c.MaxMsgsPerSubject = 1 })
	f(false, "max_msgs", func(c *jetstream.StreamConfig) { c.MaxMsgs = 1e6 })
	f(false, "max_msgs_per_subject", func(c *jetstream.StreamConfig) { c.MaxMsgsPerSubject = 1e6 })
	f(false, "duplicate_window", func(c *jetstream.StreamConfig) { c.Duplicates = 1e9 })
	f(true, "no_ack", func(c *jetstream.StreamConfig) { c.NoAck = true })
}

// Covers R866.
func TestMissingPermissionsAreReported(t *testing.T) {
	t.Parallel()
	// The manual lists these.
	publish := []string{
		"sluice.sluice.log", "sluice.sluice.node.*", "sluice.sluice.leave", "_INBOX.>",
		"$JS.API.STREAM.INFO.sluice", "$JS.API.STREAM.CREATE.sluice", "$JS.API.STREAM.UPDATE.sluice",
		"$JS.API.STREAM.MSG.GET.sluice", "$JS.API.DIRECT.GET.sluice",
	}
	subscribe := []string{"sluice.sluice.live", "sluice.sluice.node.*", "sluice.sluice.leave", "_INBOX.>"}
	all := slices.Concat(publish, subscribe)
	var users []string
	for missing := range len(all) + 1 {
		allowed := slices.Clone(all)
		if missing < len(all) {
			allowed[missing] = "other"
		}
		users = append(users, fmt.Sprintf("{user: u%d, password: p, permissions: {publish: %q, subscribe: %q}}",
			missing, slices.Concat(allowed[:len(publish)], bucketPermissions), allowed[len(publish):]))
	}
	cfg := testConfig(natstest.Start(t, 1, "authorization {users: ["+strings.ReplaceAll(strings.Join(users, ","), `" "`, `","`)+"]}"))
	cfg.User, cfg.Password = fmt.Sprint("u", len(all)), "p"
	wantOpen(t, cfg, false, "")
	r := openRig(t, cfg)
	last := r.add("two parts")
	r.follow(0).expect("two parts")
	r.expectRead(1, last, 0, "two parts")
	large := item("large", noise(2*maxChunkBytes))
	r.put(large, large)
	r.expectItems(large)
	for i, subject := range all {
		want := "publish to " + subject
		if i >= len(publish) {
			want = "subscribe to " + subject
		}
		cfg.User = fmt.Sprint("u", i)
		wantOpen(t, cfg, i == 0 || i == 4 || i == len(all)-1, want)
	}
}

// Covers R863. The first server stands for one that has lost its peers: it keeps
// the connection, but no stream answers.
func TestNodeLeavesAServerThatStoresNothing(t *testing.T) {
	t.Parallel()
	a, b := testConfig(natstest.Start(t, 1)), testConfig(natstest.Start(t, 1))
	owners := map[string]rig{a.URL: openRig(t, a), b.URL: openRig(t, b)}
	a.URL += "," + b.URL
	r := openRig(t, a)
	first := r.conn.client().ConnectedUrl()
	owners[first].admin(func(jetstream.Stream) error {
		return owners[first].conn.client().js.DeleteStream(t.Context(), r.stream)
	})
	r.add("stored")
	if r.conn.client().ConnectedUrl() == first {
		t.Error("the node has not moved")
	}
}

// Covers R864.
func TestHubAndLeafShareOneStream(t *testing.T) {
	t.Parallel()
	link := natstest.Reserve(t)
	hubs := natstest.Start(t, 1, "jetstream {domain: hub}", fmt.Sprintf("leafnodes {listen: %q}", link))
	leaf := testConfig(natstest.Start(t, 1, "server_name: edge", "jetstream {domain: edge}",
		fmt.Sprintf(`leafnodes {reconnect: "1s", remotes: [{url: "nats://%s"}]}`, link)))
	leaf.Replicas = 1
	a, named := openRig(t, testConfig(hubs)), leaf
	a.follow(0)
	a.add("early")
	named.Domain = "hub"
	b := openRig(t, named)
	last := b.add("two parts")
	b.follow(0).expect("early", "two parts")
	b.expectRead(1, last, 0, "early", "two parts")
	wantOpen(t, leaf, true, "SLUICE_CLUSTER_DOMAIN")
	poll.NoError(t, a.Ready)
	b.Close()

	hubs.Servers[0].Stop()
	c := openRig(t, leaf) // it cannot know of the hub's stream
	c.follow(0)
	hubs.Servers[0].Start()
	for _, r := range []rig{a, c} {
		poll.Until(t, "the node reports the other stream", func() bool { return strings.Contains(fmt.Sprint(r.Ready()), "SLUICE_CLUSTER_DOMAIN") })
	}
	if _, err := a.Append(t.Context(), "split", []history.Group{{Data: []byte("split")}}); err == nil {
		t.Error("a batch was acknowledged beside another stream")
	}
	c.Close()
	admin := openRig(t, leaf)
	admin.admin(func(jetstream.Stream) error { return admin.conn.client().js.DeleteStream(t.Context(), a.stream) })
	poll.NoError(t, a.Ready)
}
