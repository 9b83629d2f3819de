package usage

import (
	"cmp"
	"slices"
)

// mergeLocked keeps what is better of the book's copy of a day and a stored one. It reports
// whether the result may lack events that one of them had, or that a summary saved with the
// stored copy hides. readUpTo is the last batch that the book has been given.
//
// The heavier copy knows more, because counting only ever adds weight: a copy that is
// lighter at the same place in the log has missed something. Timed places alone cannot tell that. A
// node that restarts after a turnover of the stream has the latest timed place and the least weight.
//
// The heavier copy may be vague, though, as when version 1.1.0 has added to the outline.
// The lighter one then stays, and absorbs only the difference.
func (b *FleetTotals) mergeLocked(date Day, theirs *day, readUpTo uint64) (lacksEvents bool) {
	ours := b.days[date]
	if ours == nil {
		b.days[date] = theirs
		b.changedLocked(date, theirs)
		return false
	}
	// To compare both at the same place, theirs gets what has happened here since.
	since := b.recent.after(date, theirs.written)
	caughtUp := theirs.dayMeta
	for i := range since {
		caughtUp.version = sum(caughtUp.version, since[i].versionIncrease())
		caughtUp.written = ours.written
	}
	hasAllSince := b.recent.reaches(theirs.written) && theirs.written.compare(ours.loaded) >= 0
	theyAreEarlier := theirs.written.compare(ours.written) < 0
	theyAreUnread := theirs.written.compare(ours.written) > 0 && theirs.written.Batch > readUpTo

	higher, lower := ours, theirs
	high, low := ours.dayMeta, caughtUp
	order := cmp.Or(cmp.Compare(caughtUp.version, ours.version), caughtUp.written.compare(ours.written))
	if order > 0 {
		higher, lower = theirs, ours
		high, low = low, high
		lacksEvents = theyAreEarlier && !hasAllSince
	} else {
		lacksEvents = theyAreUnread
	}
	lowerIsFiner := sum(low.coarse, high.version-low.version) < high.coarse
	if higher == ours && !lowerIsFiner {
		return lacksEvents
	}

	for i := range since {
		theirs.apply(&since[i])
	}
	result := higher
	if lowerIsFiner {
		result = lower
		if order != 0 {
			lower.absorb(higher)
		}
	}
	b.days[date] = result
	b.changedLocked(date, result)
	return lacksEvents
}

const (
	// A node looks at the bucket every few seconds, so another's copy is seldom older than this.
	recentMillis = 45_000
	// maxRecentUpdates take about 5 MB.
	maxRecentUpdates = 1 << 15
)

// recentUpdates are a book's latest postings. With them, a node can take a copy that
// another node wrote a moment ago without losing what it has counted since.
type recentUpdates struct {
	isKept  bool // only with a bucket
	updates []update
	dropped TimedPlace // the latest that is gone
}

func (r *recentUpdates) add(p *update) {
	if !r.isKept {
		return
	}
	if len(r.updates) == maxRecentUpdates {
		r.drop(maxRecentUpdates / 4)
	}
	r.updates = append(r.updates, *p)
}

// expire drops the postings that are too old at a time.
func (r *recentUpdates) expire(now int64) {
	old := slices.IndexFunc(r.updates, func(p update) bool { return now-p.at.Millis < recentMillis })
	if old < 0 {
		old = len(r.updates)
	}
	r.drop(old)
}

func (r *recentUpdates) drop(n int) {
	if n > 0 {
		r.dropped = later(r.dropped, r.updates[n-1].at)
		r.updates = slices.Clone(r.updates[n:])
	}
}

// reaches reports whether all postings after a timed place are there.
func (r *recentUpdates) reaches(s TimedPlace) bool { return r.isKept && s.compare(r.dropped) >= 0 }

// after returns a day's postings that are later than a copy's timed place. Their batches cannot
// tell that: those of a log that has been replaced may have the higher numbers.
func (r *recentUpdates) after(date Day, s TimedPlace) (updates []update) {
	for _, p := range r.updates {
		if p.date == date && p.at.compare(s) > 0 {
			updates = append(updates, p)
		}
	}
	return updates
}
