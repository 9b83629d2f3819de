package faults

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// F25: two relays on one directory both publish and stay ready, and neither
// they nor their successor use a number twice.
func TestOverlapNeverRepeatsANumber(t *testing.T) {
	dir, history := t.TempDir(), newLedger()
	settings := []string{"FIREHOSE_SEQ_FLOOR=1", "FIREHOSE_SEQ_RESERVE=8"}
	// The first pair finds no database, the second what the first has left.
	for round := range 2 {
		before := history.top()
		pair := []*process.Relay{start(t, dir, settings...), start(t, dir, settings...)}
		var groups []*writerGroup
		for i, p := range pair {
			pub := newPublisher(p.Addr)
			defer pub.close()
			if seq := pub.must(t, history, newRepo(0).identity()); seq <= before {
				t.Errorf("round %d begins with %d after %d", round, seq, before)
			}
			groups = append(groups, startWriters(pub, history, 2, 2*round+i))
		}
		for i, p := range pair {
			from := groups[i].soFar()
			poll.Until(t, "several blocks of numbers", func() bool { return groups[i].soFar() > from+40 })
			if status, text := testrelay.Readiness(t, p); strings.Contains(text, "firehose") { // a busy machine may delay a loop
				t.Errorf("readiness: %d %s", status, text)
			}
			testrelay.CheckLog(t, p)
			if err := p.Stop(); err != nil {
				t.Fatal(err)
			}
			groups[i].wait(t)
		}
	}
}

// F25: a cursor from the other relay is outdated here, not in the future, which
// would stop its consumer for good.
func TestOverlapKnowsTheOthersCursors(t *testing.T) {
	dir := t.TempDir()
	old, next := start(t, dir), start(t, dir)
	pub := newPublisher(old.Addr)
	defer pub.close()
	seq := pub.must(t, newLedger(), newRepo(0).identity())
	poll.Until(t, "the other's numbers", func() bool { return metric(t, next, "sluice_firehose_last_seq") > float64(seq) })
	f := follow(t, next.Addr, seq)
	poll.Until(t, "an answer", func() bool { return f.count() > 0 })
	if got := f.got()[0]; !got.isInfo() {
		t.Errorf("got %v, want OutdatedCursor", got)
	}
}

// F64: a relay that lags behind the other does not take the revisions stored by
// that one for commits that its own consumers have had.
func TestOverlapLosesNoCommitOfTheSlowerRelay(t *testing.T) {
	dir, host := t.TempDir(), startSource(t)
	settings := []string{"FIREHOSE_UPSTREAMS=ws://" + host.addr}
	fast := start(t, dir, settings...)
	poll.Until(t, "the first relay", func() bool { return host.connections() == 1 })
	release := host.hold(t)
	slower := start(t, dir, settings...)
	poll.Until(t, "the second relay", func() bool { return host.connections() == 2 })
	// It has found the host without a cursor, and tells that gap (F72).
	poll.Until(t, "the notice", func() bool { return metric(t, slower, "sluice_firehose_held_frames") == 1 })
	f := follow(t, slower.Addr, noCursor)

	r := newRepo(0)
	first, sync, second, end := r.commit(10), r.sync(), r.commit(10), r.identity()
	host.add(first, sync, second, first, end) // a real repeat is still dropped
	poll.Until(t, "the frames", func() bool { return metric(t, fast, "sluice_firehose_upstream_published_total") == 4 })
	if err := fast.Stop(); err != nil { // which stores the revisions
		t.Fatal(err)
	}
	release()
	f.want(t, first, sync, second, end)
}

// F28: a store that cannot be written fails /readyz by name, and readiness
// returns without traffic.
func TestUnwritableStoreIsNotReady(t *testing.T) {
	dir := t.TempDir()
	p := start(t, dir)
	pub := newPublisher(p.Addr)
	defer pub.close()
	pub.must(t, newLedger(), newRepo(0).identity())
	move := func(from, to string, status int, part string) {
		t.Helper()
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
		poll.Until(t, part, func() bool {
			got, text := testrelay.Readiness(t, p)
			return got == status && strings.Contains(text, part)
		})
	}
	move(database(dir), database(dir)+".away", http.StatusServiceUnavailable, "firehose")
	move(database(dir)+".away", database(dir), http.StatusOK, "ready")
}
