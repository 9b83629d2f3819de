package faults

import (
	"net/http"
	"os"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/smalldisk"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// untilRefused publishes until five were refused in a row, tries at most. Each
// refusal has to be 503 (F28, F52).
func untilRefused(t *testing.T, pub *publisher, history *ledger, tries int) (taken int) {
	t.Helper()
	refused := 0
	for range tries {
		m := newRepo(0).identity()
		seq, status, err := pub.publish(m)
		switch {
		case err != nil:
			t.Fatal(err)
		case status == http.StatusServiceUnavailable:
			if refused++; refused == 5 {
				return taken
			}
			continue
		case status != http.StatusOK:
			t.Fatalf("publish without room: %d", status)
		case seq <= history.top():
			t.Fatalf("FIREHOSEFAULTS-1: number %d after %d", seq, history.top())
		}
		refused = 0
		taken++
		if err := history.enter(seq, m.id); err != nil {
			t.Fatal(err)
		}
	}
	t.Fatalf("%d frames were taken: the disk did not fill up", taken)
	return 0
}

// TestFullDisk: F28 on a file system that is really full: publishing answers
// 503, consumers stay and miss nothing, and with room it goes on, after a kill
// too. No number comes twice.
func TestFullDisk(t *testing.T) {
	dir := smalldisk.Mount(t, 2<<20)
	settings := []string{"FIREHOSE_SEQ_FLOOR=1", "FIREHOSE_SEQ_RESERVE=1"}
	history := newLedger()
	p := start(t, dir, settings...)
	pub := newPublisher(p.Addr)
	f := follow(t, p.Addr, noCursor)
	pub.must(t, history, newRepo(0).identity())
	for round := range 3 {
		ballast := testrelay.FillDisk(t, dir)
		before := history.top()
		taken := untilRefused(t, pub, history, 2000)
		if err := os.Remove(ballast); err != nil {
			t.Fatal(err)
		}
		seq := pub.must(t, history, newRepo(0).identity())
		if seq != before+int64(taken)+1 {
			t.Errorf("round %d: number %d after %d and %d frames: a refused one took a number", round, seq, before, taken)
		}
	}
	poll.Until(t, "all frames", func() bool { return f.last() == history.top() })

	ballast := testrelay.FillDisk(t, dir)
	untilRefused(t, pub, history, 2000)
	p.Kill() // a full disk is often met with a restart
	pub.close()
	history.run(t, "a consumer of the full disk", f.end(t), false, 1)
	p = start(t, dir, settings...)
	pub = newPublisher(p.Addr)
	defer func() { pub.close() }()
	f = follow(t, p.Addr, noCursor)
	before := history.top()
	untilRefused(t, pub, history, 2000)
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	if seq := pub.must(t, history, newRepo(0).identity()); seq <= before {
		t.Errorf("FIREHOSEFAULTS-1: number %d after %d", seq, before)
	}
	poll.Until(t, "the frames after the start", func() bool { return f.last() == history.top() })
	if err := p.Stop(); err != nil {
		t.Error(err)
	}
	items := f.end(t)
	history.run(t, "a consumer of the next life", items, false, items[0].seq)
}

// TestFileLimit: the same where no file system can be mounted: the files of the
// process may not grow. Then it is started without the limit.
func TestFileLimit(t *testing.T) {
	dir := t.TempDir()
	// In blocks of 512 bytes (POSIX, ulimit): 256 KiB.
	p := testrelay.Exec(t, "/bin/sh", []string{"-c", `ulimit -f 512 && exec "$0" serve`, program},
		"SLUICE_SURFACES=aep,firehose", "SLUICE_DATA="+dir, "FIREHOSE_PUBLISH_TOKEN="+publishToken, "FIREHOSE_SEQ_RESERVE=1", countFromOne)
	history := newLedger()
	pub := newPublisher(p.Addr)
	defer pub.close()
	f := follow(t, p.Addr, noCursor)
	taken := untilRefused(t, pub, history, 5000)
	poll.Until(t, "all frames", func() bool { return f.last() == history.top() })
	p.Kill()
	history.run(t, "a consumer at the limit", f.end(t), false, 1)
	publishSome(t, history, dir, "auto", 20)
	t.Logf("%d frames before the limit", taken)
}
