package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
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

// modelLink is a pinger on which every answer waits behind queuedBytes.
type modelLink struct {
	roundTrip         time.Duration
	rate, queuedBytes int64
	received          uint64
}

func (k *modelLink) carry(bytes int64) time.Duration {
	took := k.roundTrip + time.Duration(bytes+k.queuedBytes)*time.Second/time.Duration(k.rate)
	time.Sleep(took)
	k.received += uint64(k.queuedBytes)
	return took
}

func (k *modelLink) FlushWithContext(ctx context.Context) error {
	k.carry(0)
	return ctx.Err()
}

func (k *modelLink) Stats() nats.Statistics { return nats.Statistics{InBytes: k.received} }

// Covers R4403.
func TestALongRoundTripIsNoLackOfBandwidth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const largest, far = 4 << 20, 1100 * time.Millisecond
		var g gauge
		f := func(name string, link modelLink, transfers int, least, most int64) {
			t.Helper()
			g.noteAnswer(link.carry(0)) // a heartbeat
			for range transfers {
				size := min(g.bytes(), largest)
				took := link.carry(size)
				g.measure(t.Context(), &link, int(size), took)
				g.note(int(size), took, true)
			}
			if got := min(g.bytes(), largest); got < least || got > most {
				t.Errorf("%s: a transfer has %d bytes, want %d to %d", name, got, least, most)
			}
		}
		f("far and fast", modelLink{roundTrip: far, rate: 100 << 20}, 3, largest, largest)
		f("far and slow", modelLink{roundTrip: far, rate: 250_000}, 20, 250_000, 300_000)
		f("near and slow", modelLink{rate: 250_000}, 1, 200_000, 250_000)
		f("a queue is no distance", modelLink{rate: 250_000, queuedBytes: 300_000}, 30, minTransferBytes, minTransferBytes)
		f("far again", modelLink{roundTrip: 2 * far, rate: 100 << 20}, 30, largest, largest)
	})
}
