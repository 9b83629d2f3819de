package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// putRecord retries as a caller does: after an unknown outcome, it reads the record again.
func (r rig) putRecord(id, data string) {
	r.t.Helper()
	poll.NoError(r.t, func() error {
		old, err := r.Records().Get(r.t.Context(), "f", id)
		if err != nil || string(old.Data) == data {
			return err
		}
		next := historytest.NewRecord("f", id, data)
		next.Revision = old.Revision
		_, err = r.Records().Swap(r.t.Context(), next)
		return err
	})
}

// followRecords returns the data of what Follow visits, and its result.
func (r rig) followRecords() (data <-chan string, result <-chan error) {
	visited, ended := make(chan string, 100), make(chan error, 1)
	ready := make(chan struct{})
	go func() {
		ended <- r.Records().Follow(r.t.Context(), func(s history.Stored) { visited <- string(s.Data) }, func() { close(ready) })
	}()
	receive(r.t, ready)
	return visited, ended
}

func receive[T any](t *testing.T, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(poll.Patience):
		t.Fatal("nothing has arrived")
	}
	return value
}

// Covers R5000 and R5002.
func TestRecordsContract(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	clusters := 0
	historytest.RunRecords(t, func(t *testing.T) func() history.Records {
		clusters++
		cfg.Name = fmt.Sprint("c", clusters)
		return func() history.Records { return openRig(t, cfg).Records() }
	})
}

// Covers R5002.
func TestRecordsArriveWithoutPolling(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	cfg.Heartbeat = time.Hour
	a, b := openRig(t, cfg), openRig(t, cfg)
	visited, _ := b.followRecords()
	if info, err := a.records.find(t.Context()); info != nil || err != nil {
		t.Fatalf("there is a bucket before the first write: %v", err)
	}
	a.putRecord("a.1", "open")
	b.putRecord("a.1", "open") // only reads
	for _, next := range []string{"answered", "taken"} {
		receive(t, visited)
		a.putRecord("a.1", next)
	}
	if got := receive(t, visited); got != "taken" {
		t.Fatalf("the follower has %q", got)
	}
}

// Covers R5002.
func TestRecordsOutlastTheirLeader(t *testing.T) {
	t.Parallel()
	c := natstest.Start(t, 3)
	r := openRig(t, testConfig(c))
	r.putRecord("a.1", "answered")
	var info *jetstream.StreamInfo
	poll.NoError(t, func() (err error) {
		info, err = r.records.find(t.Context())
		return err
	})
	for _, server := range c.Servers {
		if server.Name == info.Cluster.Leader {
			server.Kill()
		}
	}
	poll.NoError(t, func() error {
		got, err := r.Records().Get(t.Context(), "f", "a.1")
		if err == nil && string(got.Data) != "answered" {
			t.Fatalf("after the failover, the record is %+v", got)
		}
		return err
	})
	r.putRecord("a.1", "taken")
}

// Covers R5002.
func TestFollowEndsWhenTheBucketOfRecordsIsReplaced(t *testing.T) {
	t.Parallel()
	r := openRig(t, testConfig(natstest.Start(t, 1)))
	r.putRecord("a.1", "first")
	_, ended := r.followRecords()
	poll.NoError(t, func() error { return r.conn.client().js.DeleteStream(t.Context(), r.records.bucket.stream()) })
	r.putRecord("a.2", "second")
	if err := receive(t, ended); !errors.Is(err, history.ErrReplaced) {
		t.Fatalf("Follow has ended with %v", err)
	}
}

// NATS forgets a replaced message only in its index. After a crash it reads its files again, and
// keeps the last message of each key that has not expired. Covers R5002.
func TestMarkerOutlastsTheRecordThatItErases(t *testing.T) {
	t.Parallel()
	r := openRig(t, testConfig(natstest.Start(t, 1)))
	for _, left := range []time.Duration{time.Minute, 180 * 24 * time.Hour} {
		record := historytest.NewRecord("f", "a.1", "secret")
		record.Until = time.Now().Add(left)
		expiry := func() time.Time {
			m, err := r.records.bucket.getter(recordKey("f", "a.1")).askLeader(t.Context(), 1)
			lifetime, parseErr := time.ParseDuration(m.header.Get(jetstream.MsgTTLHeader))
			if err := errors.Join(err, parseErr); err != nil {
				t.Fatal(err)
			}
			return m.stored.Add(lifetime)
		}
		if _, err := r.Records().Swap(t.Context(), record); err != nil {
			t.Fatal(err)
		}
		ofRecord := expiry()
		if err := r.Records().Erase(t.Context(), "f", 1); err != nil {
			t.Fatal(err)
		}
		if longer := expiry().Sub(ofRecord); longer <= 0 || longer > 2*erasureAge {
			t.Errorf("with %v left, the marker outlasts the record by %v", left, longer)
		}
	}
}

// Covers R5004.
func TestRecordsNameAMissingPermissionAndNoticeANewOne(t *testing.T) {
	t.Parallel()
	for _, subject := range bucketPermissions {
		subject = strings.Replace(subject, bucketSuffix, recordsSuffix, 1)
		c := natstest.Start(t, 1, fmt.Sprintf("authorization {users: [{user: u, password: p, permissions: {publish: {deny: %q}}}]}", subject))
		cfg := testConfig(c)
		cfg.User, cfg.Password = "u", "p"
		r := openRig(t, cfg)
		visited, _ := r.followRecords()
		_, err := r.Records().Swap(t.Context(), historytest.NewRecord("f", "a.1", "data"))
		if !errors.Is(err, history.ErrNoRecords) || !strings.Contains(err.Error(), subject) {
			t.Fatalf("without %s, a swap returns %v", subject, err)
		}
		_, err = r.Records().Charges(t.Context())
		if err := errors.Join(err, r.Records().Erase(t.Context(), "f", 1), r.Records().OfSession(t.Context(), "f", "a", nil)); err != nil {
			t.Fatalf("without %s, an erasure or a deletion fails: %v", subject, err)
		}
		c.Servers[0].Reload(subject, "unused")
		r.putRecord("a.1", "data")
		receive(t, visited)
	}
}

// Covers R5004.
func TestNodeWarnsOnceOfThePermissionsForRecords(t *testing.T) {
	t.Parallel()
	denied := strings.ReplaceAll(strings.Join(bucketPermissions, `", "`), bucketSuffix, recordsSuffix)
	cfg := testConfig(natstest.Start(t, 1, `authorization {users: [{user: u, password: p, permissions: {publish: {deny: ["last", "`+denied+`"]}}}]}`))
	cfg.User, cfg.Password = "u", "p"
	lines := make(logLines, 100)
	cfg.Logger = slog.New(slog.NewTextHandler(lines, &slog.HandlerOptions{Level: slog.LevelWarn}))
	r := openRig(t, cfg)
	r.followRecords()
	if err := r.conn.client().Publish("last", nil); err != nil { // refusals are reported in order
		t.Fatal(err)
	}
	var text string
	poll.Until(t, "the last refusal", func() bool {
		text += lines.String()
		return strings.Contains(text, `\"last\"`)
	})
	if strings.Count(text, recordsSuffix) != 1 || !strings.Contains(text, "kept questions") {
		t.Fatalf("want one warning about kept questions:\n%s", text)
	}
}

// Covers R5004.
func TestBucketWithASizeRefusesOnlyNewRecords(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1, "accounts {A {jetstream {max_file: 400MB, max_bytes_required: true}, users: [{user: u, password: p}]}}"))
	cfg.User, cfg.Password = "u", "p"
	r := openRig(t, cfg)
	large := historytest.NewRecord("f", "a.1", "open")
	large.Charge = 100 << 20
	if _, err := r.Records().Swap(t.Context(), large); err != nil {
		t.Fatal(err)
	}
	large.ID = "a.2"
	if _, err := r.Records().Swap(t.Context(), large); !errors.Is(err, history.ErrBucketFull) {
		t.Fatalf("a record beyond the size: %v", err)
	}
	r.putRecord("a.1", "answered")
}
