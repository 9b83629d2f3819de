package cluster

import (
	"testing"
	"time"
)

// Covers R4403. A busy writer makes each commit as large as it may, up to 4 MiB.
func TestCommitsFollowTheLink(t *testing.T) {
	const largest = 4 << 20
	var g gauge
	f := func(name string, wait time.Duration, rate, commits int, least, most int64) {
		t.Helper()
		for range commits {
			size := min(g.bytes(), largest)
			g.note(int(size), wait+time.Duration(size)*time.Second/time.Duration(rate), true)
		}
		if got := min(g.bytes(), largest); got < least || got > most {
			t.Errorf("%s: a commit has %d bytes, want %d to %d", name, got, least, most)
		}
	}
	f("distance costs one commit", 200*time.Millisecond, 100<<20, 1, largest, largest)
	g.note(500, 200*time.Millisecond, true)
	f("a small commit says nothing", 0, 1, 0, largest, largest)
	f("one commit shows a slow link", 20*time.Millisecond, 250_000, 1, 200_000, 250_000)
	g.note(200_000, time.Millisecond, false)
	f("a quick failure says nothing", 0, 1, 0, 200_000, 250_000)
	f("the link stays slow", 20*time.Millisecond, 250_000, 20, 200_000, 250_000)
	g.note(500, 5*time.Second, false)
	f("a failover costs two commits", 50*time.Millisecond, 100<<20, 2, largest, largest)
}
