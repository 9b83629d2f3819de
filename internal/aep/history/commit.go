package history

import (
	"cmp"
	"slices"
	"time"
)

// These count unpacked bytes. A single submission may be larger.
const (
	// maxBatchBytes bounds a batch; typical events pack to about 64 KiB. Readers, their
	// cache and NATS's max_payload rely on it, so a larger commit has more batches.
	maxBatchBytes = 160 << 10
	// maxCommitBytes bounds a commit. At 80,000 events of the usual size a second, it
	// covers a wait of 100 ms.
	maxCommitBytes = 4 << 20
)

// A commit takes at most these fractions of the live window (the recent events in memory) and
// of the log's size. A commit's events all arrive at once, and must not push out events that
// readers have not read yet.
const (
	liveWindowShare = 8
	logShare        = 16
)

// commitSize is what a commit holds, or may hold.
type commitSize struct{ records, bytes int }

func (s *commitSize) add(w *waiter) {
	s.records += len(w.records)
	s.bytes += w.bytes
}

// fits reports whether s is within a limit. One batch always is.
func (s commitSize) fits(limit commitSize) bool {
	return s.bytes <= maxBatchBytes || (s.records <= limit.records && s.bytes <= limit.bytes)
}

// fractionOf returns how much of a limit s takes, where 1 is all of it.
func (s commitSize) fractionOf(limit commitSize) float64 {
	ofBatch := float64(s.bytes) / maxBatchBytes
	if limit.records == 0 || limit.bytes == 0 {
		return ofBatch
	}
	return min(ofBatch, max(float64(s.records)/float64(limit.records), float64(s.bytes)/float64(limit.bytes)))
}

// CommitReport says what a successful commit held, and where its time went.
type CommitReport struct {
	// Wait is the time for which it waited for the disk or for NATS. That hardly depends on its size.
	Wait time.Duration
	// Work is the rest of its time: packing, writing and applying its events.
	Work time.Duration
	// LogWork is the part of Work that was NATS's.
	LogWork time.Duration
	// FleetRecords and FleetBytes are those of the fleet that had most in it.
	FleetRecords, FleetBytes int
	Bytes                    int // of all fleets
	// Fullness is the fraction of the largest commit that it took.
	Fullness float64
}

// commit is the submissions that share one append, from when they leave the queue until
// their submitters are told.
type commit struct {
	// Immutable.
	began      time.Time
	firstBegan time.Time // that of the commit which first had its submissions
	before     Stats     // when it began

	// Changed only by the writer, under the journal's lock, until stored or err is set.
	waiters []*waiter
	size    commitSize

	// Owned by the writer until stored or err is set.
	order    []*waiter  // waiters, as the batches have them
	unstored [][]Record // transient records of fleets that have no batch in it
	report   CommitReport

	// Guarded by the journal's lock.
	batches []*batch // in the order of their serials
	stored  bool     // the log has all of them
	last    uint64   // the number of the last, if the log has told it
	resets  int64    // Stats.Resets before that append
	final   bool     // the writer will not repeat it
	err     error
}

// batch is a part of a commit that gets a number of its own.
type batch struct {
	id      batchID
	records []Record
	// holdsBack says that little follows it in its commit, so the loops need no wake-up for it.
	holdsBack bool

	// Guarded by the journal's lock.
	received, applied bool // by the follower
}

// isAppliedLocked reports whether the follower has applied the commit, or passed its numbers
// because its batches had expired.
func (c *commit) isAppliedLocked(now *Stats) bool {
	if len(c.batches) == 0 || c.batches[len(c.batches)-1].applied {
		return true
	}
	// If the follower had passed the commit's batch number before the commit began, the log has
	// been replaced and numbers its batches anew. The follower is about to notice that.
	sameLog := c.resets != c.before.Resets || c.last > c.before.Applied
	return c.stored && c.resets == now.Resets && sameLog && now.Applied >= c.last
}

// erases reports whether the commit is an erasure, which has a commit to itself.
func (c *commit) erases() bool { return len(c.waiters) > 0 && c.waiters[0].erases() }

// batchLocked returns the batch with that id, unless the follower has applied it already.
func (c *commit) batchLocked(id batchID) *batch {
	if len(c.batches) == 0 {
		return nil
	}
	i := id.serial - c.batches[0].id.serial
	if i >= uint64(len(c.batches)) || c.batches[i].id != id || c.batches[i].applied {
		return nil
	}
	return c.batches[i]
}

// fleetPart is one fleet's submissions in a commit.
type fleetPart struct {
	waiters []*waiter
	size    commitSize
}

// groupByFleet returns each fleet's submissions, in the order of the fleets' first ones.
func groupByFleet(waiters []*waiter) (parts []fleetPart) {
	places := map[string]int{}
	for len(waiters) > 0 {
		fleet := waiters[0].fleet
		i, known := places[fleet]
		if !known {
			i = len(parts)
			places[fleet] = i
			parts = append(parts, fleetPart{})
		}
		// A socket's events come in runs, which saves most lookups.
		run := 0
		for run < len(waiters) && waiters[run].fleet == fleet {
			parts[i].size.add(waiters[run])
			run++
		}
		parts[i].waiters = append(parts[i].waiters, waiters[:run]...)
		waiters = waiters[run:]
	}
	return parts
}

func bySize(a, b fleetPart) int { return cmp.Compare(a.size.bytes, b.size.bytes) }

// arrange returns the records of each of the commit's batches.
//
// Applying and matching a large commit takes milliseconds. So in a large commit, the fleets
// with the fewest bytes go first, and within a fleet its questions. Those then wait only for
// the append, and not for the other events.
func (c *commit) arrange(byFleet bool, state State) [][]Record {
	parts := groupByFleet(c.waiters)
	most := slices.MaxFunc(parts, bySize).size
	c.report.FleetRecords, c.report.FleetBytes = most.records, most.bytes
	c.report.Bytes = c.size.bytes
	c.order = c.waiters
	if len(c.waiters) == 1 {
		return [][]Record{c.waiters[0].records}
	}
	order := c.waiters
	isLarge := c.size.bytes > maxBatchBytes
	if isLarge {
		slices.SortStableFunc(parts, bySize)
	}
	if isLarge || byFleet {
		order = make([]*waiter, 0, len(c.waiters))
		for _, part := range parts {
			if part.size.bytes > maxBatchBytes {
				ahead, rest := splitOffQuestions(part.waiters)
				order = append(order, ahead...)
				part.waiters = rest
			}
			order = append(order, part.waiters...)
		}
	}
	c.order = order
	return cutIntoBatches(order, c.size.records, byFleet, state.CarriesTransient)
}

// cutIntoBatches joins the records of submissions, in order, and never divides one.
//
// Transient records count as size 0 if the log does not store them. So they never start a new
// batch in the middle of a fleet's records: such a batch might have nothing to store, and could
// not be applied in order.
func cutIntoBatches(waiters []*waiter, count int, byFleet, carriesTransient bool) (batches [][]Record) {
	room := make([]Record, 0, count)
	bytes := 0
	for i, w := range waiters {
		size := w.durableBytes
		if carriesTransient {
			size = w.bytes
		}
		isFull := bytes > 0 && size > 0 && bytes+size > maxBatchBytes
		isOtherFleet := byFleet && i > 0 && w.fleet != waiters[i-1].fleet
		if isFull || isOtherFleet {
			batches = append(batches, slices.Clip(room))
			room, bytes = room[len(room):], 0
		}
		room = append(room, w.records...)
		bytes += size
	}
	return append(batches, room)
}
