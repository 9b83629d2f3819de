package faults

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// F67: the last #account of the host that an account has left does not silence it.
func TestMovedAccountKeepsFlowing(t *testing.T) {
	from, to := startSource(t), startSource(t)
	p := start(t, t.TempDir(), "FIREHOSE_UPSTREAMS=ws://"+from.addr+",ws://"+to.addr)
	f, r := follow(t, p.Addr, noCursor), newRepo(0)
	poll.Until(t, "both hosts", func() bool { return from.connections()+to.connections() == 2 })
	before, active, left, identity, after := r.commit(10), r.account(), r.account(), r.identity(), r.commit(10)
	account := left.firehoseBody.(*firehose.Account)
	account.Active, account.Status = false, firehose.StatusDeactivated
	from.add(before)
	f.want(t, before)
	to.add(active)
	f.want(t, before, active)
	from.add(left, identity)
	f.want(t, before, active, identity)
	to.add(after)
	f.want(t, before, active, identity, after)
}

// F58: an oversized frame and one with bad CBOR do not stop their host.
func TestRefusedFramesDoNotStopAHost(t *testing.T) {
	host := startSource(t)
	p := start(t, t.TempDir(), "FIREHOSE_UPSTREAMS=ws://"+host.addr)
	f, r := follow(t, p.Addr, noCursor), newRepo(0)
	poll.Until(t, "the host", func() bool { return host.connections() == 1 })
	first, broken, last := r.commit(10), r.identity(), r.commit(10)
	broken.firehoseBody.(*firehose.Identity).Handle = "\xff"
	host.add(first, newRepo(1).commit(firehose.MaxFrameBytes), broken, last)
	f.want(t, first, last)
	poll.Until(t, "two log lines", func() bool { return strings.Count(p.Tail(), "upstream frame skipped") == 2 })
}

// F72: an edge relay passes on its origin's gap to live consumers, to those that
// resume from before it, and to those that do so after a clean restart.
func TestGapReachesEveryConsumer(t *testing.T) {
	originDir, port, dir := t.TempDir(), testrelay.FixedPort(t), t.TempDir()
	origin := start(t, originDir, "AEP_PORT="+port)
	edge := start(t, dir, "FIREHOSE_UPSTREAMS=ws://127.0.0.1:"+port) // origin.Addr may be a TLS listener
	poll.Until(t, "the edge", func() bool { return metric(t, origin, "sluice_firehose_consumers") > 0 })
	live, first := follow(t, edge.Addr, noCursor), newRepo(0).identity()
	pub := newPublisher(origin.Addr)
	defer pub.close()
	pub.must(t, newLedger(), first)
	live.want(t, first)
	cursor := live.last()
	told := func(who string, f *follower, at int) {
		t.Helper()
		poll.Until(t, who, func() bool { return f.count() > at })
		if got := f.got(); !got[at].isInfo() {
			t.Errorf("%s: got %v, want OutdatedCursor", who, got)
		}
	}

	origin.Kill()
	start(t, originDir, "AEP_PORT="+port)
	told("live", live, 1)
	told("resumed", follow(t, edge.Addr, cursor), 0)
	poll.Until(t, "the count", func() bool {
		n, _ := edge.Metric(`sluice_firehose_upstream_gaps_total{reason="outdated_cursor"}`)
		return n == 1
	})
	if err := edge.Stop(); err != nil {
		t.Fatal(err)
	}
	told("resumed after a restart", follow(t, start(t, dir).Addr, cursor), 0)
}
