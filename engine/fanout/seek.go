package fanout

import (
	"math/bits"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/postings"
	"github.com/sluice-relay/sluice/engine/stream"
)

const (
	// minSeekEntries is the fewest entries to read for which it pays to ask selectors for
	// their keys.
	minSeekEntries = 8
	// maxSeekKeys is the most index keys that a member's filters may have for it to search the
	// log through the inverted index. Looking up more in each block of the log would take as
	// long as testing the block's entries.
	maxSeekKeys = 8 * stream.BlockEntries
	// sweepEvery is the time between sweeps, which free the unused parts of the log's inverted
	// index. A part is freed at most two sweeps after its last use, so consumers that reconnect
	// at about the same time share it.
	sweepEvery = 10 * time.Second
)

// seeker uses the postings of the log or of a snapshot to find the entries that a member may
// select, so that the member need not test the others. Package postings explains the design. A
// set has one seeker, which serves one member at a time, so a member that waits for its turn
// uses no memory for keys. Owned by the loop.
type seeker struct {
	lp         *loop.Loop
	log        *stream.Log
	sweepTimer loop.Timer // see planSweep
	tested     int64      // see Stats.Tested
	lookups    int64      // see Stats.Lookups

	subs  []*Sub // those that may select something
	eager bool   // see stream.Log.Postings
	work  int    // selectors tested or looked up since the clock was last checked

	keys  [][][]uint64 // the Candidates of each of subs, once they were needed
	scans bool         // one of subs has none

	// For from <= p < end, bit p-base of marks is set if the entry at p is a candidate.
	base, from, end stream.Pos
	marks           [stream.BlockEntries / 64]uint64

	spare   []*Sub   // scratch
	offsets []uint16 // scratch
}

func (k *seeker) init(lp *loop.Loop, log *stream.Log) {
	k.lp, k.log = lp, log
	k.sweepTimer.Fire = k.sweep
}

// begin prepares the seeker for one step of searching the log or a snapshot for entries that
// subs select, and returns it. If they are the subscriptions of the previous step, it keeps
// their index keys and the candidate entries found so far.
func (k *seeker) begin(eager bool, subs ...*Sub) *seeker {
	reading := k.spare[:0]
	for _, sub := range subs {
		if sub.from != never {
			reading = append(reading, sub)
		}
	}
	if !slices.Equal(reading, k.subs) {
		k.reset()
		k.subs = append(k.subs, reading...)
	}
	clear(reading)
	k.spare = reading
	k.eager = eager
	k.work = 0
	return k
}

// reset lets go of the subscriptions and their keys.
func (k *seeker) reset() {
	clear(k.subs)
	clear(k.keys)
	k.subs = k.subs[:0]
	k.keys = k.keys[:0]
	k.scans = false
	k.end = 0
}

// spent reports whether the step has done its share of work (FANOUT-2).
func (k *seeker) spent() bool { return k.work >= feedEntries }

// late reports whether the deadline has passed. It reads the clock only once for every
// feedEntries units of work (about one tested entry each), and returns false in between.
func (k *seeker) late(deadline time.Time) bool {
	if !k.spent() {
		return false
	}
	k.work = 0
	return !k.lp.Now().Before(deadline)
}

// after returns the next log position to test against the subscriptions' filters after p, which
// the caller has just tested. selected is the result of that test. No entry in between can
// match. It never skips the last entry before limit, because a Cursor needs that entry to
// record how far it has read.
//
// As long as every entry is selected, it neither uses nor builds the inverted index.
func (k *seeker) after(p, limit stream.Pos, selected bool) stream.Pos {
	k.tested++
	k.work += max(len(k.subs), 1)
	p++
	last := limit - 1
	if p >= last || k.scans {
		return p
	}
	if len(k.subs) == 0 {
		return last
	}
	for p < last {
		known := k.from <= p && p < k.end
		if !known && (selected || !k.markBlock(p, limit)) {
			return p
		}
		p = k.firstMark(p)
		if p < k.end || k.spent() {
			break
		}
	}
	return min(p, last)
}

// firstMark returns the first candidate from p on, or the block's end.
func (k *seeker) firstMark(p stream.Pos) stream.Pos {
	for p < k.end {
		offset := p - k.base
		if word := k.marks[offset/64] >> (offset % 64); word != 0 {
			return p + stream.Pos(bits.TrailingZeros64(word))
		}
		p += 64 - offset%64
	}
	return k.end
}

// markBlock uses the log's inverted index to set a bit in k.marks for each entry that may
// match, from p to the end of its block. It returns false if testing every entry is cheaper for
// these subscriptions.
func (k *seeker) markBlock(p, limit stream.Pos) bool {
	if len(k.keys) == 0 && !k.loadKeys(int(limit-p)) {
		return false
	}
	b := k.log.Postings(p, limit, k.eager)
	k.base = b.Base
	k.from, k.end = p, b.End
	if b.Built {
		k.work += feedEntries
		k.planSweep()
	}
	if b.List == nil || !k.markCandidates(b) {
		for i := range k.marks {
			k.marks[i] = ^uint64(0)
		}
	}
	return true
}

// markCandidates returns false if the postings do not serve some subscription.
func (k *seeker) markCandidates(b stream.Block) (served bool) {
	clear(k.marks[:])
	for _, sets := range k.keys {
		if !k.lookUp(b.List, sets, int(k.from-b.Base)) {
			return false
		}
		for _, offset := range k.offsets {
			k.marks[offset/64] |= 1 << (offset % 64)
		}
	}
	return true
}

// lookUp sets k.offsets to one selector's candidates, as [postings.List.Select] does.
func (k *seeker) lookUp(list *postings.List, sets [][]uint64, from int) (served bool) {
	k.lookups++
	k.offsets, served = list.Select(k.offsets[:0], sets, from)
	if served {
		for _, keys := range sets {
			k.work += 1 + len(keys)/16
		}
	}
	return served
}

// loadKeys asks the selectors for their keys in the inverted index, and reports whether using
// the keys is cheaper than testing the given number of entries. Making a key costs about as
// much as one test.
func (k *seeker) loadKeys(entries int) bool {
	if entries < minSeekEntries {
		return false
	}
	count := 0
	for _, sub := range k.subs {
		if sized, ok := sub.Selector.(Sized); ok {
			_, keys := sized.Size()
			count += keys
		}
	}
	k.scans = count > min(entries*len(k.subs), maxSeekKeys)
	for i := 0; i < len(k.subs) && !k.scans; i++ {
		sets := k.subs[i].Selector.Candidates()
		k.keys = append(k.keys, sets)
		k.scans = len(sets) == 0
	}
	return !k.scans
}

// planSweep schedules a sweep, which frees the parts of the log's inverted index that nobody
// uses any more. A set that has built some keeps sweeping until all are freed.
func (k *seeker) planSweep() {
	if !k.sweepTimer.Scheduled() {
		k.lp.Schedule(&k.sweepTimer, k.lp.Now().Add(sweepEvery))
	}
}

func (k *seeker) sweep() {
	if k.log.SweepPostings() {
		k.planSweep()
	}
}
