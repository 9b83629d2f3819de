package store_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// traffic returns how many events arrive in a millisecond.
type traffic func(millisecond int) int

// bursts is n events at once, with a fixed period in milliseconds.
func bursts(n, period int) traffic {
	return func(millisecond int) int {
		if millisecond%period != 0 {
			return 0
		}
		return n
	}
}

// randomBursts is n events at once, at random times, and on average rate events a second.
func randomBursts(n, rate int) traffic {
	random := rand.New(rand.NewPCG(1, 2))
	return func(int) int {
		if random.IntN(1000*n) >= rate {
			return 0
		}
		return n
	}
}

// player publishes routine events on a socket.
type player struct {
	*aeptest.Rig
	socket *aeptest.Wire
	sent   int64
}

func newPlayer(r *aeptest.Rig) *player {
	p := &player{Rig: r, socket: r.JoinAs("blue")}
	p.Elapse(0) // a writer that is only starting would take a part of the first burst
	return p
}

// play publishes for d. It returns the number of commits, and of bursts that had to wait for one.
func (p *player) play(arrivals traffic, d time.Duration) (commits, waits int64) {
	before, _ := p.Committed()
	for millisecond := range int(d.Milliseconds()) {
		var frames strings.Builder
		for range arrivals(millisecond) {
			p.sent++
			frames.WriteString(aeptest.ClientFrame(relaytest.OpText, aeptest.Routine(uint64(p.sent))))
		}
		if frames.Len() > 0 {
			p.socket.Send(frames.String())
			p.Elapse(0)
			if _, stored := p.Committed(); stored < p.sent {
				waits++
			}
		}
		p.Elapse(time.Millisecond)
	}
	after, _ := p.Committed()
	return after - before, waits
}

// Covers R1910.
func TestAQuietRelayCommitsAtOnce(t *testing.T) {
	for name, arrivals := range map[string]traffic{
		"one a second":             bursts(1, 1000),
		"200 a second":             bursts(1, 5),
		"200 a second, 20 at once": bursts(20, 100),
		"180 a second at random":   randomBursts(1, 180),
		"120 a second, 4 at once":  randomBursts(4, 120),
	} {
		t.Run(name, func(t *testing.T) {
			aeptest.WithDefaultDelay(t, func(t *testing.T, r *aeptest.Rig) {
				if _, waits := newPlayer(r).play(arrivals, 5*time.Second); waits != 0 {
					t.Errorf("%d bursts have waited", waits)
				}
			})
		})
	}
}

// Covers R1910.
func TestAQuietRelaySharesCommitsOnlyUnderALongMinimumDelay(t *testing.T) {
	for minDelay, want := range map[time.Duration]int64{
		2 * history.SharedWait:                  20,
		2*history.SharedWait - time.Millisecond: 60,
	} {
		aeptest.WithDefaultDelay(t, func(t *testing.T, r *aeptest.Rig) {
			r.Config.MinDelay = minDelay
			r.Surface.ShareCommits()
			threeInARow := func(millisecond int) int {
				return bursts(1, 5)(min(millisecond%50, 11))
			}
			if commits, _ := newPlayer(r).play(threeInARow, time.Second); commits != want {
				t.Errorf("minimum %v: %d commits for 20 bursts of 3, want %d", minDelay, commits, want)
			}
		})
	}
}

// Covers R1910.
func TestABurstAtAQuietRelayIsOneCommit(t *testing.T) {
	aeptest.WithDefaultDelay(t, func(t *testing.T, r *aeptest.Rig) {
		if commits, _ := newPlayer(r).play(bursts(20, 100), time.Second); commits != 10 {
			t.Errorf("%d commits for 10 bursts", commits)
		}
	})
}

// Covers R1910.
func TestABusyRelayMakesNoPromptCommits(t *testing.T) {
	for name, arrivals := range map[string]traffic{
		"250 a second":             bursts(1, 4),
		"1,000 a second":           bursts(1, 1),
		"400 a second at random":   randomBursts(1, 400),
		"1,000 a second, in waves": func(millisecond int) int { return 2 * (millisecond / 500 % 2) },
	} {
		t.Run(name, func(t *testing.T) {
			aeptest.WithDefaultDelay(t, func(t *testing.T, r *aeptest.Rig) {
				p := newPlayer(r)
				p.play(arrivals, 3*time.Second)
				const length = 3 * time.Second
				most := int64(length/history.SharedWait) + 1
				if commits, _ := p.play(arrivals, length); commits > most {
					t.Errorf("%d commits, want at most %d", commits, most)
				}
			})
		})
	}
}

// Covers R1910.
func TestCommitsArePromptAgainAfterARush(t *testing.T) {
	for name, arrivals := range map[string]traffic{
		"silence":                bursts(0, 1),
		"200 a second":           bursts(1, 5),
		"150 a second at random": randomBursts(1, 150),
	} {
		t.Run(name, func(t *testing.T) {
			aeptest.WithDefaultDelay(t, func(t *testing.T, r *aeptest.Rig) {
				p := newPlayer(r)
				// The rush is 100 events ahead of the rate after 125 ms.
				if commits, waits := p.play(bursts(1, 1), 2*time.Second); waits < 1870 {
					t.Errorf("the rush has %d commits, and %d waits", commits, waits)
				}
				p.play(arrivals, 2*time.Second)
				if _, waits := p.play(bursts(1, 10), time.Second); waits != 0 {
					t.Errorf("%d events have waited", waits)
				}
			})
		})
	}
}

// Covers R1910.
func TestAPromptEventTakesWaitingOnesAlong(t *testing.T) {
	aeptest.WithSharedCommits(t, func(t *testing.T, r *aeptest.Rig) {
		w := r.JoinAs("blue")
		r.Elapse(time.Second - time.Millisecond)
		w.Say(aeptest.Routine(1))
		r.Elapse(2 * time.Millisecond)
		_, before := r.Committed()
		w.Say(aeptest.Routine(2))
		r.Elapse(0)
		if commits, events := r.Committed(); before != 0 || commits != 1 || events != 2 {
			t.Errorf("%d events were stored before, and then %d in %d commits", before, events, commits)
		}
	})
}
