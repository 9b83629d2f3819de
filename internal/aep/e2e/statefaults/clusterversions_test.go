package statefaults

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/released"
)

// Covers R2300 and R2317.
func TestTotalsBesideAReleaseInCluster(t *testing.T) {
	t.Parallel()
	release := released.Program(t, released.V110)
	for name, programs := range map[string][2]string{"the release saves": {release, current}, "this version saves": {current, release}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, "")
			job := &spender{session: "job"}
			nodes := []*node{s.start(programs[0])}
			s.spend(nodes[0], job)
			s.awaitCheckpoint()
			s.turnOver()
			s.awaitCheckpoint()
			nodes = append(nodes, s.start(programs[1]))
			s.expectTokens(nodes...)

			// The second node goes first, so that the writer stays the same meanwhile.
			for _, i := range []int{1, 0, 1} {
				s.spend(nodes[i], job)
				s.awaitCheckpoint()
				s.stop(nodes[i])
				s.spend(nodes[1-i], job)
				nodes[i] = s.start(programs[i])
				s.resend(nodes[i], job)
				s.expectTokens(nodes...)
			}
			s.pause()
			s.expectTokens(s.start(current))
		})
	}
}

// Covers R2317.
func TestTotalsOnTheWayBackAndForwardInCluster(t *testing.T) {
	t.Parallel()
	release := released.Program(t, released.V110)
	for name, turnsOver := range map[string]bool{"the log has the events": false, "only the totals have them": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, "")
			job := &spender{session: "job"}
			for _, program := range []string{release, current, release, current, current} {
				n := s.start(program)
				s.expectTokens(n)
				s.spend(n, job)
				s.resend(n, job)
				if turnsOver {
					s.turnOver()
				}
				s.spend(n, job)
				s.expectTokens(n)
				s.stop(n)
			}
			s.pause()
			s.expectTokens(s.start(current))
		})
	}
}

// The release finds no checkpoint, so it saves one that lacks the bucket's days. Of the day
// that both have, nothing tells what they share, so only the heavier copy is certain.
//
// Covers R2306, R2317 and R2318.
func TestTotalsOutlastAReleaseThatKnowsLessInCluster(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	n := s.start(current)
	s.storeAt(&spender{session: "old"}, time.Now().AddDate(0, 0, -3))
	sameDay := s.spend(n, &spender{session: "before"})
	s.pause()
	paused := time.Now().Truncate(time.Millisecond)
	s.spend(s.start(released.Program(t, released.V110)), &spender{session: "meanwhile"})
	s.stopAll()
	got := s.start(current).totals(fleets[0])
	admitsLack := got.Total.Input == s.tokens-sameDay && !got.CompleteSince.Before(paused)
	if got.Total.Input != s.tokens && !admitsLack {
		t.Errorf("it has %+v of %d tokens, and the pause ended at %v", got, s.tokens, paused)
	}
}
