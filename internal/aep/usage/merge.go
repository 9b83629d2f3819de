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
	caughtUp := theirs.version
	for i := range since {
		caughtUp.weight = sum(caughtUp.weight, since[i].weight())
		caughtUp.written = ours.written
	}
	hasAllSince := b.recent.reaches(theirs.written) && theirs.written.compare(ours.loaded) >= 0
	theyAreEarlier := theirs.written.compare(ours.written) < 0
	theyAreUnread := theirs.written.compare(ours.written) > 0 && theirs.written.Batch > readUpTo

	heavier, lighter := ours, theirs
	heavy, light := ours.version, caughtUp
	order := cmp.Or(cmp.Compare(caughtUp.weight, ours.weight), caughtUp.written.compare(ours.written))
	if order > 0 {
		heavier, lighter = theirs, ours
		heavy, light = light, heavy
		lacksEvents = theyAreEarlier && !hasAllSince
	} else {
		lacksEvents = theyAreUnread
	}
	lighterIsFiner := sum(light.vague, heavy.weight-light.weight) < heavy.vague
	if heavier == ours && !lighterIsFiner {
		return lacksEvents
	}

	for i := range since {
		theirs.post(&since[i])
	}
	result := heavier
	if lighterIsFiner {
		result = lighter
		if order != 0 {
			lighter.absorb(heavier)
		}
	}
	b.days[date] = result
	b.changedLocked(date, result)
	return lacksEvents
}

const (
	// A node looks at the bucket every few seconds, so another's copy is seldom older than this.
	recentMillis = 45_000
	// maxRecentPostings take about 5 MB.
	maxRecentPostings = 1 << 15
)

// recentPostings are a book's latest postings. With them, a node can take a copy that
// another node wrote a moment ago without losing what it has counted since.
type recentPostings struct {
	isKept   bool // only with a bucket
	postings []posting
	dropped  TimedPlace // the latest that is gone
}

func (r *recentPostings) add(p *posting) {
	if !r.isKept {
		return
	}
	if len(r.postings) == maxRecentPostings {
		r.drop(maxRecentPostings / 4)
	}
	r.postings = append(r.postings, *p)
}

// expire drops the postings that are too old at a time.
func (r *recentPostings) expire(now int64) {
	old := slices.IndexFunc(r.postings, func(p posting) bool { return now-p.at.Millis < recentMillis })
	if old < 0 {
		old = len(r.postings)
	}
	r.drop(old)
}

func (r *recentPostings) drop(n int) {
	if n > 0 {
		r.dropped = later(r.dropped, r.postings[n-1].at)
		r.postings = slices.Clone(r.postings[n:])
	}
}

// reaches reports whether all postings after a timed place are there.
func (r *recentPostings) reaches(s TimedPlace) bool { return r.isKept && s.compare(r.dropped) >= 0 }

// after returns a day's postings that are later than a copy's timed place. Their batches cannot
// tell that: those of a log that has been replaced may have the higher numbers.
func (r *recentPostings) after(date Day, s TimedPlace) (postings []posting) {
	for _, p := range r.postings {
		if p.date == date && p.at.compare(s) > 0 {
			postings = append(postings, p)
		}
	}
	return postings
}
