package fanout

import (
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/stream"
)

// Writing a megabyte to a thousand members takes hundreds of turns. Two things keep other
// groups' events moving meanwhile (FANOUT-10): small batches pass the large one, and a few large
// entries do not count as a backlog, so neither the matching nor the publishers wait for them.

const (
	// largeShare is how many times as long as the small batches that pass it a large one may
	// write. With 2, it ends at most 1.5 times later.
	largeShare = 2
	// passingTime is how much of a turn that leaves to the small ones.
	passingTime = loop.PassBudget / (1 + largeShare)
	// passingTurns is how many such shares in a row the small ones may use up, which is enough
	// for about 5,000 writes. Beyond that, batches keep their order until no small one is due.
	// On a saturated loop, passing would only lengthen the wait of the fuller batches.
	passingTurns = 128
)

// setLargeAside moves the large batches at the front of each due list to the list of those that
// may be passed. So all batches that are set aside became due before all others of their rank.
// They are still written one after another, which keeps only one of them sealed. An awaited
// batch is never passed.
func (sc *scheduler) setLargeAside() {
	for r := rankState; r < rankAwaited; r++ {
		for p := sc.due[r].head; p != nil && sc.isLarge(p); p = sc.due[r].head {
			sc.due[r].remove(p, byTurn)
			p.aside = true
			sc.aside[r].push(p, byTurn)
		}
	}
}

func (sc *scheduler) isLarge(p *unsentBatch) bool { return p.size >= sc.limits.LargeBytes }

// nextPassing returns the batch of the highest rank that is due and not set aside, or nil.
func (sc *scheduler) nextPassing(matched logOffset) *unsentBatch {
	sc.setLargeAside()
	lowest := sc.lowestDue(matched)
	for r := rankAwaited; r >= lowest; r-- {
		if p := sc.due[r].head; p != nil {
			return p
		}
	}
	return nil
}

// shareTurn is called before a turn's first write of a large batch, p. It lets small batches
// pass if they may, and returns the deadline for the large ones. Those get their share even if
// other work has used up the turn, because the clock is checked after each of their writes.
func (s *Set) shareTurn(p *unsentBatch, deadline time.Time) time.Time {
	began := s.lp.Now()
	now := began
	if p.aside {
		s.letSmallPass(began.Add(passingTime))
		now = s.lp.Now()
	}
	// The small ones check the clock less often, and may have overrun.
	share := min(largeShare*max(now.Sub(began), passingTime), loop.PassBudget)
	if least := now.Add(share); deadline.Before(least) {
		return least
	}
	return deadline
}

// letSmallPass writes the batches that are not set aside, until the deadline.
func (s *Set) letSmallPass(deadline time.Time) {
	for {
		p := s.scheduler.nextPassing(s.matcher.offset())
		if p == nil {
			s.turn.passingTurns = 0
			return
		}
		if s.turn.passingTurns >= passingTurns {
			return
		}
		if !s.send(p, deadline) {
			s.turn.passingTurns++
			return
		}
		s.finish(p)
	}
}

// exemptEntries times LargeBytes is the allowance of exemptions: 4 MiB by default.
const exemptEntries = 256

// exemptions lets a few large entries into batches without counting them as a backlog. The
// allowance is the whole loop's, and is renewed only when all of them are written. So publishers
// that send large entries without a pause use it up, and are then held back. The first entry
// always fits.
//
// If its publisher can be held back, an entry is charged for each member, because a question for
// those members waits for all that is admitted. Otherwise it is charged once, because a backlog
// would stop the matching. Owned by the loop.
type exemptions struct {
	used   int        // bytes of the allowance
	latest stream.Pos // the entry that was counted last
	unsent int        // the sum of unsentBatch.exempt
}

// exempt reports whether r, which has just been added to p, is left out of its backlog.
func (sc *scheduler) exempt(p *unsentBatch, r *Record, sub *Sub, step *step) bool {
	x, size := &sc.exemptions, int(r.size)
	if size < sc.limits.LargeBytes || sub.mirrors {
		return false
	}
	p.inPieces = true
	holdsNoisy := step.noisy && sc.noisyIsDue(p, r.entry, sub)
	if p.backlog() < sc.limits.BatchBytes && !holdsNoisy {
		return false // the allowance is kept for an entry that needs it
	}
	if x.unsent == 0 {
		x.used = 0
	}
	if pos := r.entry.Pos(); pos != x.latest {
		if x.used >= exemptEntries*sc.limits.LargeBytes {
			return false
		}
		x.used += size
		x.latest = pos
	}
	if step.noisy || step.publishersWait {
		x.used += size * len(p.group.members)
	}
	x.unsent += size
	p.exempt += size
	return true
}

// backlog returns the bytes of an open batch that count towards BatchBytes.
func (p *unsentBatch) backlog() int { return p.size - p.exempt }
