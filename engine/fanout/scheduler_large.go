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

// letSmallPass writes small batches for at most passingTime. It returns the deadline for the
// large ones, which get their share even if other work has used up the turn.
func (s *Set) letSmallPass(deadline time.Time) time.Time {
	sc, matched := &s.scheduler, s.matcher.offset()
	began := s.lp.Now()
	until := began.Add(passingTime)
	for p := sc.nextPassing(matched); p != nil && s.send(p, until); p = sc.nextPassing(matched) {
		s.finish(p)
	}
	now := s.lp.Now()
	passed := min(now.Sub(began), loop.PassBudget) // the thread may have lost its core
	if least := now.Add(largeShare * passed); deadline.Before(least) {
		return least
	}
	return deadline
}

// exemptEntries times LargeBytes is the allowance of exemptions: 4 MiB by default, which is
// enough for the outputs of a few tools at once.
const exemptEntries = 256

// exemptions lets a few large entries into batches without counting them as a backlog. The
// allowance is the whole loop's, and is renewed only when all of them are written. So publishers
// that send large entries without a pause use it up, and are then held back. Owned by the loop.
type exemptions struct {
	used   int        // bytes of the allowance; an entry counts once, however many groups get it
	latest stream.Pos // the entry that was counted last
	unsent int        // the sum of unsentBatch.exempt
}

// exempt reports whether r, which has just been added to p, is left out of its backlog.
func (sc *scheduler) exempt(p *unsentBatch, r *Record, sub *Sub) bool {
	x, size := &sc.exemptions, int(r.size)
	if size < sc.limits.LargeBytes || sub.mirrors {
		return false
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
	x.unsent += size
	p.exempt += size
	p.inPieces = true
	return true
}

// backlog returns the bytes of an open batch that count towards BatchBytes.
func (p *unsentBatch) backlog() int { return p.size - p.exempt }
