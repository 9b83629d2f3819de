package faults

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// B62: two relays that start on an empty directory share one log.
func TestOverlap(t *testing.T) {
	const each = 300
	dir := filepath.Join(t.TempDir(), "data")
	relays := []*process.Relay{start(t, dir), start(t, dir)}
	var followers []*follower
	var publishers []*client
	for _, p := range relays {
		followers = append(followers, mustFollow(t, p.Addr, "live", filterFrom("", "")))
		publishers = append(publishers, join(t, p.Addr, "publisher"))
	}
	var wg sync.WaitGroup
	for i, a := range publishers {
		wg.Go(func() {
			if _, _, err := a.publishMany(fmt.Sprint("r", i, "-"), each, 32, 0); err != nil {
				t.Errorf("relay %d: %v", i, err)
			}
		})
	}
	if wg.Wait(); t.Failed() {
		return
	}
	last := publishers[0].mustPublish(t, plain("twice"))
	if n := publishers[1].mustPublish(t, plain("twice")); n != last {
		t.Errorf("B56: number %d on one relay and %d on the other", last, n)
	}
	if e, err := publishers[1].publish(draft{id: "twice", kind: "task.other"}); e.String() != "event.rejected invalid_envelope duplicate_id" {
		t.Errorf("B56: %v, %v", e, err)
	}
	for i, f := range followers {
		poll.Until(t, "the events of both relays", func() bool { return f.last() == last })
		f.stop()
		wantRun(t, "live", f.end(t), 1, 2*each+1)
		if _, body := testrelay.Readiness(t, relays[i]); strings.Contains(body, "aepws") {
			t.Errorf("relay %d: /readyz says %q", i, body)
		}
	}
	publishers[0].close()
	stop(t, relays[0])
	last = publishers[1].mustPublish(t, plain("alone"))
	wantRun(t, "replay", whole(t, relays[1].Addr, last), 1, 2*each+2)
	testrelay.CheckLog(t, relays[1])
}

// B51: a cursor from one relay is valid on the other at once, and events that
// one has evicted are a gap on the other. Also covers B62.
func TestOverlapCursors(t *testing.T) {
	dir := t.TempDir()
	pub := join(t, start(t, dir, "AEPWS_RETENTION_EVENTS=5").Addr, "publisher")
	pub.mustPublish(t, plain("first"))
	next := start(t, dir)
	for i := range 10 {
		a, id := join(t, next.Addr, fmt.Sprint("s", i)), fmt.Sprint("e", i)
		cursor := fmt.Sprint(id, ":", pub.mustPublish(t, plain(id)))
		if r := a.mustSubscribe(t, filterFrom(cursor, "")).Payload.Replay; r.Status != "complete" {
			t.Fatalf("from %s: %+v", cursor, r)
		}
	}
	r := join(t, next.Addr, "late").mustSubscribe(t, filterFrom("first:1", "")).Payload.Replay
	if r.Status != "gap" || r.OldestCursor != "e5:7" {
		t.Errorf("from an evicted event: %+v", r)
	}
}

// B58: a dead letter reaches the subscribers of both relays. Also covers B62.
func TestOverlapDeadLetters(t *testing.T) {
	dir := t.TempDir()
	relays := []*process.Relay{start(t, dir), start(t, dir)}
	var watchers []*client
	for _, p := range relays {
		a := join(t, p.Addr, "watcher")
		a.mustSubscribe(t, `{"types":"event.dead_lettered"}`)
		watchers = append(watchers, a)
	}
	for i, p := range relays {
		id := fmt.Sprint("e", i)
		a := join(t, p.Addr, "subscriber")
		a.mustSubscribe(t, filterFrom("", "at_least_once"))
		n := join(t, p.Addr, "publisher").mustPublish(t, plain(id))
		a.want(t, "B57", fmt.Sprint("task.progress ", id, " ", n))
		if err := a.send("event.rejected", fmt.Sprintf(`{"acknowledged_event_id":%q}`, id)); err != nil {
			t.Fatal(err)
		}
		for _, w := range watchers {
			if e := w.want(t, "B58", "event.dead_lettered"); e.Payload.Original != id {
				t.Errorf("dead letter for %s, want %s", e.Payload.Original, id)
			}
		}
	}
}

// A log that cannot be written fails /readyz, which recovers without traffic.
func TestReadinessFollowsTheLog(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	p := start(t, dir)
	join(t, p.Addr, "publisher").mustPublish(t, plain("e"))
	if err := os.Rename(dir, dir+".away"); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "unready", func() bool {
		status, body := testrelay.Readiness(t, p)
		return status == http.StatusServiceUnavailable && strings.Contains(body, "aepws")
	})
	if err := os.Rename(dir+".away", dir); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "ready", func() bool {
		status, _ := testrelay.Readiness(t, p)
		return status == http.StatusOK
	})
}
