package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// bucketPermissions are the subjects that the manual lists for the bucket.
var bucketPermissions = []string{
	"$KV.sluice_usage.>", "$JS.API.STREAM.INFO.KV_sluice_usage", "$JS.API.DIRECT.GET.KV_sluice_usage",
	"$JS.API.STREAM.MSG.GET.KV_sluice_usage", "$JS.API.STREAM.CREATE.KV_sluice_usage",
}

// bucketStore is a server, and an operator who handles its bucket.
type bucketStore struct {
	t      *testing.T
	server *natstest.Server
	cfg    Config
	rigs   []rig
}

func (s *bucketStore) Open() history.Bucket {
	s.rigs = append(s.rigs, openRig(s.t, s.cfg))
	return s.rigs[len(s.rigs)-1].Bucket()
}

func (s *bucketStore) Delete() {
	r := s.rigs[0]
	poll.NoError(s.t, func() error { return r.conn.client().js.DeleteKeyValue(s.t.Context(), r.bucket.name) })
}

func (s *bucketStore) BackUp() (restore func()) {
	backup := s.t.TempDir()
	s.copyData(backup, s.server.Dir)
	return func() { s.copyData(s.server.Dir, backup) }
}

func (s *bucketStore) copyData(to, from string) {
	s.server.Stop()
	if err := errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from))); err != nil {
		s.t.Fatal(err)
	}
	s.server.Start()
	for _, r := range s.rigs {
		r.bucketStream()
	}
}

func (s *bucketStore) Damage(key history.ItemKey) {
	r := s.rigs[0]
	chunk := r.bucket.subject(chunkKey(r.bucket.known[key].write, 1))
	poll.NoError(s.t, func() error { return r.bucketStream().Purge(s.t.Context(), jetstream.WithPurgeSubject(chunk)) })
}

func (r rig) bucketStream() (stream jetstream.Stream) {
	r.t.Helper()
	poll.NoError(r.t, func() (err error) {
		stream, err = r.find(r.t.Context(), r.bucket.stream())
		return err
	})
	return stream
}

func (r rig) put(items ...history.Item) {
	r.t.Helper()
	for _, it := range items {
		poll.NoError(r.t, func() error { return r.bucket.Write(r.t.Context(), it) })
	}
}

func (r rig) expectItems(want ...history.Item) {
	r.t.Helper()
	var got []history.Item
	poll.NoError(r.t, func() (err error) {
		got, _, err = r.bucket.Read(r.t.Context())
		return err
	})
	if !reflect.DeepEqual(byKey(got), byKey(want)) {
		r.t.Fatalf("read %d items, want %d other ones", len(got), len(want))
	}
}

// awaitMessages waits until the bucket's stream has this many messages.
func (r rig) awaitMessages(want uint64) {
	r.t.Helper()
	poll.Until(r.t, fmt.Sprint(want, " messages"), func() bool { return r.bucketStream().CachedInfo().State.Msgs == want })
}

// requests returns the number of messages that an action sends, if the node has no heartbeat.
func (r rig) requests(action func()) uint64 {
	before := r.conn.client().Stats().OutMsgs
	action()
	return r.conn.client().Stats().OutMsgs - before
}

// Covers R2621, R2622 and R2623.
func TestBucketPassesTheSharedSuite(t *testing.T) {
	t.Parallel()
	for _, payload := range []string{"max_payload: 1MB", "max_payload: 8KB"} {
		t.Run(payload, func(t *testing.T) {
			t.Parallel()
			historytest.RunBucket(t, func(t *testing.T) historytest.BucketStore {
				c := natstest.Start(t, 1, payload)
				return &bucketStore{t: t, server: c.Servers[0], cfg: Config{URL: c.URL(), MaxBytes: 1 << 20}}
			})
		})
	}
}

// Covers R2620.
func TestBucketIsAKeyValueBucket(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	cfg.Name, cfg.MaxAge = "team", time.Hour
	r := openRig(t, cfg)
	kept, erased := item("kept", []byte("data")), item("erased", []byte("data"))
	r.put(kept, erased, item("erased", nil))
	kv, err := r.conn.client().js.KeyValue(t.Context(), "team_usage")
	if err != nil {
		t.Fatal(err)
	}
	status, err := kv.Status(t.Context())
	if err != nil || status.History() != 1 || status.TTL() != 0 {
		t.Errorf("its status is %+v, with error %v", status, err)
	}
	if keys, err := kv.Keys(t.Context()); err != nil || !slices.Equal(keys, []string{headKey(kept.ItemKey)}) {
		t.Errorf("it has the keys %q, with error %v", keys, err)
	}

	// What an operator does with NATS's own tools.
	r.expectItems(kept)
	_, err = kv.Put(t.Context(), "item.note", []byte("not an item"))
	if err := errors.Join(err, kv.Delete(t.Context(), headKey(kept.ItemKey))); err != nil {
		t.Fatal(err)
	}
	r.expectItems(item("kept", nil))
	r.put(kept)
	r.expectItems()
	poll.NoError(t, func() error { return r.bucketStream().Purge(t.Context()) })
	if items, whole, err := r.bucket.Read(t.Context()); len(items) > 0 || !whole || err != nil {
		t.Errorf("after a purge, read %d items (whole: %t) with error %v", len(items), whole, err)
	}
}

// Covers R2623.
func TestBucketIsReadInFewRequests(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	cfg.Heartbeat = time.Hour
	a, b := openRig(t, cfg), openRig(t, cfg)
	var items []history.Item
	for i := range maxFetchMessages + 100 {
		items = append(items, item(fmt.Sprint(i), noise(100)))
	}
	items = append(items, item("large", noise(maxFetchBytes+1<<20)))
	a.put(items...)
	if n := b.requests(func() { b.expectItems(items...) }); n > 15 {
		t.Errorf("the whole read took %d requests", n)
	}
	if n := b.requests(func() { b.expectItems() }); n != 1 {
		t.Errorf("a read without changes took %d requests", n)
	}
	changed := item("7", []byte("changed"))
	a.put(changed)
	before := b.conn.client().Stats().InBytes
	b.expectItems(changed)
	if n := b.conn.client().Stats().InBytes - before; n > 16<<10 {
		t.Errorf("the read of one change took %d bytes", n)
	}
}

// Covers R2622.
func TestBucketKeepsNothingOfReplacedItems(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	a, b := openRig(t, cfg), openRig(t, cfg)
	large := item("x", noise(3*maxChunkBytes-100))
	a.put(item("x", noise(1<<20)), large, item("y", noise(1<<20)), item("y", nil))
	const wanted = 1 + 1 + 3 + 1 // a head, a list, its chunks and a marker
	a.awaitMessages(wanted)

	// A node dies before it stores the head.
	if _, err := a.bucket.prepare(t.Context(), item("z", noise(maxChunkBytes+100)), "DEAD-1", message{}); err != nil {
		t.Fatal(err)
	}
	b.expectItems(large)
	b.awaitMessages(wanted + 3) // the write might still be under way
	b.bucket.orphanAge = 0
	b.expectItems()
	b.awaitMessages(wanted)
	openRig(t, cfg).expectItems(large)

	b.put(item("x", nil))
	b.awaitMessages(2)
	if n := b.bucketStream().CachedInfo().State.Bytes; n > 1<<10 {
		t.Errorf("without items, the bucket has %d bytes", n)
	}
}

// Covers R2622 and R2623.
func TestBucketAfterLostAnswersAndExpiredMarkers(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	a, b := openRig(t, cfg), openRig(t, cfg)
	first, second := item("x", []byte("first")), item("x", []byte("second"))
	a.put(first)
	clear(a.bucket.known) // as if the acknowledgement had not come
	a.put(second)
	b.expectItems(second)

	a.put(item("x", nil))
	marker := jetstream.WithPurgeSubject(a.bucket.subject(headKey(first.ItemKey)))
	poll.NoError(t, func() error { return a.bucketStream().Purge(t.Context(), marker) })
	b.bucket.lastRead.TimeStamp = time.Now().Add(-erasureAge)
	if b.bucket.mayContinue(b.bucketStream().CachedInfo()) {
		t.Error("a node that may have missed a marker would read only changes")
	}
	a.put(first)

	stopped, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := b.bucket.Read(stopped); err == nil {
		t.Error("a cancelled Read has succeeded")
	}
	b.expectItems(first)
}

// Covers R2620 and R2622.
func TestBucketOutlastsAFailover(t *testing.T) {
	t.Parallel()
	c := natstest.Start(t, 3)
	a, b := openRig(t, testConfig(c)), openRig(t, testConfig(c))
	b.expectItems()
	if got := a.bucketStream().CachedInfo().Config.Replicas; got != 3 {
		t.Fatalf("the bucket has %d replicas, want 3", got)
	}
	killed := make(chan struct{})
	seen, want := map[history.ItemKey][]byte{}, map[history.ItemKey][]byte{}
	for i := range 40 {
		if i == 20 {
			go func(leader *natstest.Server) {
				leader.Kill()
				close(killed)
			}(c.BucketLeader())
		}
		it := item(fmt.Sprint(i%7), noise(1+i%3*maxChunkBytes))
		want[it.ItemKey] = it.Data
		a.put(it)
		poll.NoError(t, func() error {
			items, _, err := b.bucket.Read(t.Context())
			for _, it := range items {
				seen[it.ItemKey] = it.Data
			}
			return err
		})
		if !bytes.Equal(seen[it.ItemKey], it.Data) {
			t.Fatalf("write %d was acknowledged, but the other node has %d other bytes", i, len(seen[it.ItemKey]))
		}
	}
	<-killed
	var items []history.Item
	for key, data := range want {
		items = append(items, history.Item{ItemKey: key, Data: data})
	}
	openRig(t, testConfig(c)).expectItems(items...)
}

// Covers R2620.
func TestHubAndLeafShareOneBucket(t *testing.T) {
	t.Parallel()
	link := natstest.Reserve(t)
	const payload = "max_payload: 16KB"
	hub := openRig(t, testConfig(natstest.Start(t, 1, payload, "jetstream {domain: hub}", fmt.Sprintf("leafnodes {listen: %q}", link))))
	cfg := testConfig(natstest.Start(t, 1, payload, "server_name: edge", "jetstream {domain: edge}",
		fmt.Sprintf(`leafnodes {reconnect: "1s", remotes: [{url: "nats://%s"}]}`, link)))
	cfg.Domain, cfg.Replicas = "hub", 1
	leaf := openRig(t, cfg)
	x := item("x", noise(100<<10))
	y := item("y", noise(leaf.bucket.chunkBytes(headKey(x.ItemKey))-16))
	leaf.put(x, y, y)
	hub.expectItems(x, y)
	hub.put(item("x", nil))
	leaf.expectItems(y)
}

// openLogged returns a node and its warnings so far.
func openLogged(t *testing.T, cfg Config) (rig, string) {
	lines := make(logLines, 100)
	cfg.Logger = slog.New(slog.NewTextHandler(lines, &slog.HandlerOptions{Level: slog.LevelWarn}))
	return openRig(t, cfg), lines.String()
}

// expectNoBucket checks that a node says why it has no bucket, and works all the same.
func expectNoBucket(t *testing.T, cfg Config, reason string) rig {
	t.Helper()
	r, warnings := openLogged(t, cfg)
	if r.Bucket() != nil || !strings.Contains(warnings, "no key-value bucket") || !strings.Contains(warnings, reason) {
		t.Fatalf("it has a bucket (%t), and warns %q, want %q", r.Bucket() != nil, warnings, reason)
	}
	r.add(cfg.User + "works")
	return r
}

// Covers R2624.
func TestNodeWorksWithoutPermissionForTheBucket(t *testing.T) {
	t.Parallel()
	users := []string{"{user: all, password: p}"}
	for i, subject := range bucketPermissions {
		users = append(users, fmt.Sprintf("{user: u%d, password: p, permissions: {publish: {deny: %q}}}", i, subject))
	}
	cfg := testConfig(natstest.Start(t, 1, "authorization {users: ["+strings.Join(users, ",")+"]}"))
	cfg.Password = "p"
	var cannotCreate rig
	for i, subject := range bucketPermissions {
		cfg.User = fmt.Sprint("u", i)
		cannotCreate = expectNoBucket(t, cfg, "lacks permission to publish to "+subject)
	}
	cfg.User = "all"
	openRig(t, cfg)
	poll.Until(t, "it uses the bucket that another has created", func() bool { return cannotCreate.Bucket() != nil })
	cannotCreate.put(item("x", []byte("data")))
}

// Covers R2624.
func TestNodeNoticesANewPermissionForTheBucket(t *testing.T) {
	t.Parallel()
	for _, subject := range bucketPermissions {
		c := natstest.Start(t, 1, fmt.Sprintf("authorization {users: [{user: u, password: p, permissions: {publish: {deny: %q}}}]}", subject))
		cfg := testConfig(c)
		cfg.User, cfg.Password = "u", "p"
		cfg.Heartbeat = 20 * time.Millisecond
		r := expectNoBucket(t, cfg, subject)
		refusal := r.conn.client().LastError()
		poll.Until(t, "it is refused again", func() bool { return !errors.Is(r.conn.client().LastError(), refusal) })
		if r.Bucket() != nil {
			t.Fatalf("it has a bucket without %s", subject)
		}
		c.Servers[0].Reload(subject, "unused")
		poll.Until(t, "it has a bucket", func() bool { return r.Bucket() != nil })
		r.put(item("x", []byte("data")))
	}
}

// Covers R2624.
func TestNodeWorksWithoutRoomForTheBucket(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1, "accounts {A {jetstream {max_streams: 3}, users: [{user: u, password: p}]}}"))
	cfg.User, cfg.Password = "u", "p"
	other := cfg
	other.Name = "other"
	neighbour := openRig(t, other)
	r := expectNoBucket(t, cfg, "maximum number of streams")
	poll.NoError(t, func() error { return r.conn.client().js.DeleteStream(t.Context(), neighbour.bucket.stream()) })
	poll.Until(t, "it takes the room", func() bool { return r.Bucket() != nil })
	if _, _, err := neighbour.bucket.Read(t.Context()); err == nil || neighbour.Bucket() != nil {
		t.Errorf("a bucket that cannot be made anew is still in use, and Read returned %v", err)
	}
}

// Covers R2624.
func TestNodeRefusesABucketThatExpires(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	r := openRig(t, cfg)
	config := r.bucketStream().CachedInfo().Config
	config.MaxAge = time.Hour
	if _, err := r.conn.client().js.UpdateStream(t.Context(), config); err != nil {
		t.Fatal(err)
	}
	expectNoBucket(t, cfg, "max_age")
}
