package aepwsserver

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsstore"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// fromSource is the filter of one user who has the events up to a number.
func fromSource(user, last int) string {
	return fmt.Sprintf(`{"types":["task.*"],"source":"agent:%d","from_cursor":"e%d:%[2]d"}`, user, last)
}

// B73, B74: wherever the backlog is, many subscribers together read and test each event
// only a few times.
func TestACrowdSharesItsReads(t *testing.T) {
	const users, events = 200, 8000
	for name, c := range map[string]struct {
		feedConfig
		byTenant bool
	}{
		"in the tail":      {},
		"cached":           {feedConfig: feedConfig{tail: 2, cacheBytes: 64 << 20}},
		"beyond the cache": {feedConfig: feedConfig{tail: 2, cacheBytes: 1 << 20}},
		"by tenant":        {feedConfig: feedConfig{tail: 2, cacheBytes: 64 << 20}, byTenant: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newFeedRig(t, c.feedConfig)
			identify := func(user int) (tenant string, source int) {
				if c.byTenant {
					return fmt.Sprint("t", user), 0
				}
				return "", user
			}
			for i := range events {
				tenant, source := identify(i % users)
				r.publish(eventOf{tenant: tenant, source: fmt.Sprint("agent:", source)})
			}
			missed := 0
			for user := range users {
				seen := 1 + user*7%30
				missed += events/users - seen
				tenant, source := identify(user)
				r.openOf(tenant).ask(fromSource(source, seen*users))
			}
			r.run()
			replayed, tested := r.hub.counts.replayed.Load(), r.hub.counts.tested.Load()
			if replayed != int64(missed) || tested > 10*events || r.log.rows > 8*events {
				t.Errorf("%d of %d events are replayed, for %d tests and %d rows", replayed, missed, tested, r.log.rows)
			}
			if r.hub.cache.bytes > c.cacheBytes {
				t.Errorf("the cache has %d bytes", r.hub.cache.bytes)
			}
			r.passTime(2*cacheIdle + sweepInterval)
			if left := r.hub.cache.bytes + r.hub.tail.run.Load().log.PostingsBytes(); left != 0 {
				t.Errorf("%d bytes are kept for nobody", left)
			}
		})
	}
}

// B73: subscribers return at any place and pace, and get what a filter of the whole log gives.
func TestReplaysEqualAFilterOfTheLog(t *testing.T) {
	for seed := range uint64(slow.Size(3, 100)) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		r := newFeedRig(t, feedConfig{loops: 2, tail: 1024, cacheBytes: int64(seed%3) << 20})
		var log []eventOf
		publish := func(count int) {
			for range count {
				e := eventOf{tenant: fmt.Sprint("t", rnd.IntN(2)), source: fmt.Sprint("agent:", rnd.IntN(1+rnd.IntN(40)))}
				if rnd.IntN(600) == 0 {
					e.size = 300 << 10
				}
				log = append(log, e)
				r.publish(e)
			}
		}
		publish(3000)
		var users, cursors [40]int
		for i := range users {
			users[i], cursors[i] = rnd.IntN(20), 1+rnd.IntN(len(log))
			n := r.openOf(fmt.Sprint("t", rnd.IntN(2)), rnd.IntN(2))
			n.only(rnd.IntN(10_000))
			n.ask(fromSource(users[i], cursors[i]))
			r.lines[rnd.IntN(i+1)].Room(rnd.IntN(10_000))
			publish(rnd.IntN(40))
			r.jobs.hold = rnd.IntN(3) > 0
			r.run()
		}
		r.jobs.hold = false
		for _, n := range r.lines {
			n.Room(simloop.Unlimited)
		}
		r.run()
		for i, n := range r.lines {
			want := one("created sub_1 complete")
			for at, e := range log {
				if at >= cursors[i] && e.tenant == n.of && e.source == fmt.Sprint("agent:", users[i]) {
					want = append(want, fmt.Sprint(at+1))
				}
			}
			got := slices.DeleteFunc(n.got(), func(s string) bool { return strings.HasPrefix(s, "replayed") })
			if !slices.Equal(got, want) {
				t.Fatalf("seed %d, subscriber %d: got %v, want %v", seed, i, got, want)
			}
		}
	}
}

// B73
func TestRetentionReachesTheCache(t *testing.T) {
	r := newFeedRig(t, feedConfig{before: 600, cacheBytes: 64 << 20})
	n := r.open()
	n.only(10_000)
	n.subscribe(fromCursor("e1:1"))
	r.log.evictAll()
	n.Room(simloop.Unlimited)
	r.run()
	if got := n.got(); len(got) > 100 || !strings.HasPrefix(got[len(got)-1], "expired") {
		t.Errorf("got %v", got)
	}
}

// B74
func TestALongReplayStarvesNobodyAheadOfIt(t *testing.T) {
	r := newFeedRig(t, feedConfig{before: 10 * blockEvents})
	r.open().ask(fromSource(0, 1))
	r.open().ask(fromCursor("e10230:10230"))
	for range 1 + fairTurn {
		r.jobs.work()
		r.loops[0].Run(1000)
	}
	if got := r.hub.counts.replayed.Load(); got != 10 || len(r.hub.feeds[0].behind) != 1 {
		t.Errorf("%d events are replayed, and %d subscriptions behind", got, len(r.hub.feeds[0].behind))
	}
}

// panickingLog panics when it reads its second block.
type panickingLog struct{ *memoryLog }

func (l panickingLog) Page(after int64, events int, bytes int64, dst []aepwsstore.Stored) ([]aepwsstore.Stored, error) {
	if after == blockEvents {
		panic("cannot read")
	}
	return l.memoryLog.Page(after, events, bytes, dst)
}

// B74
func TestAPanicInOneReadHoldsUpNoOther(t *testing.T) {
	r := newFeedRig(t, feedConfig{before: 3000})
	r.hub.store = panickingLog{r.log}
	r.panics = 1
	r.open().ask(fromCursor("e1500:1500"))
	r.open().ask(fromCursor("e2990:2990"))
	r.run()
	if failed, replayed := r.hub.counts.failed.Load(), r.hub.counts.replayed.Load(); failed != 1 || replayed != 10 {
		t.Errorf("%d subscriptions have failed, and %d events are replayed", failed, replayed)
	}
}
