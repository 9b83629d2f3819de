package fanout

import (
	"sort"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/stream"
)

const (
	// spareUnsent bounds a loop's free list of unsent batches, about 300 bytes each.
	spareUnsent = 4096
	// spareRecords bounds the total capacity of its free slices of records.
	spareRecords = 32 << 10
)

// rank is the priority of an unsent batch. It only rises.
type rank uint8

const (
	rankHeld    rank = iota // when its timer fires
	rankState               // when no events are due: its group has only a mirror
	rankRoutine             // in its turn
	rankUrgent              // before the routine ones
	rankAwaited             // first: a person or an agent waits for it, or it blocks the matching
	ranks
)

// unsentBatch is a group's batch from its first match to its last write. While it is open, it
// collects records. When its turn comes it is sealed: the records move into a Batch, which
// holds the bytes to write, and later matches open another unsentBatch. Owned by the loop.
type unsentBatch struct {
	group    *Group
	rank     rank
	aside    bool // it is in scheduler.aside instead of scheduler.due
	full     bool // counted in scheduler.full
	holdsAll bool // counted in overflow.batches: all publishers wait until it is written
	inPieces bool // it has a large entry or has overflowed; see splitPiece
	links    [3]link

	first      stream.Pos // of its first record
	firstBytes int64      // the log's bytes before that entry

	// The batch became due when the entry at cause had waited for planned. Any further wait is
	// recorded as latency.
	cause    stream.Pos
	planned  time.Duration
	noisyAt  stream.Pos // of the noisy publisher's entry that made it due, or 0
	overflow int        // how many records it has taken beyond BatchBytes
	exempt   int        // its bytes that are no backlog; see exemptions

	// While it is open.
	recs    []Record
	size    int       // of their frames
	few     [2]Record // the first memory of recs
	delay   uint16    // the shortest Sub.DelayMillis so far, if it is held
	charged bool      // its writes are counted in the promptBudget
	arrival time.Time // of the entry that last set delay
	due     time.Time // of timer
	timer   loop.Timer

	// Once it is sealed.
	batch *Batch
	next  int // the member to serve
}

// link is an unsent batch's place in one list.
type link struct{ prev, next *unsentBatch }

// The lists that an unsent batch is in, as indexes of its links.
const (
	byAge   = 0
	byTurn  = 1
	byNoisy = 2
)

// batchList is a FIFO of unsent batches, from which any element is removed in constant time.
type batchList struct {
	head, tail *unsentBatch
	count      int
}

func (l *batchList) push(p *unsentBatch, by int) {
	p.links[by] = link{prev: l.tail}
	if l.tail != nil {
		l.tail.links[by].next = p
	} else {
		l.head = p
	}
	l.tail = p
	l.count++
}

// insertAfter puts p behind an element of l.
func (l *batchList) insertAfter(prev, p *unsentBatch, by int) {
	next := prev.links[by].next
	if next == nil {
		l.push(p, by)
		return
	}
	p.links[by] = link{prev, next}
	prev.links[by].next = p
	next.links[by].prev = p
	l.count++
}

// remove does nothing unless p is in a list of that kind, which must be l.
func (l *batchList) remove(p *unsentBatch, by int) {
	at := p.links[by]
	switch {
	case at.prev != nil:
		at.prev.links[by].next = at.next
	case l.head == p:
		l.head = at.next
	default:
		return
	}
	if at.next != nil {
		at.next.links[by].prev = at.prev
	} else {
		l.tail = at.prev
	}
	p.links[by] = link{}
	l.count--
}

// open begins the next batch of g with the entry at first.
func (sc *scheduler) open(g *Group, first stream.Pos, firstBytes int64) *unsentBatch {
	p := sc.newUnsent()
	p.group = g
	p.first = first
	p.firstBytes = firstBytes
	p.recs = p.few[:0]
	g.open = p
	sc.unsent.push(p, byAge)
	if sc.firstRecent == nil {
		sc.firstRecent = p
	}
	return p
}

func (sc *scheduler) newUnsent() *unsentBatch {
	p := popSpare(&sc.spare)
	if p == nil {
		p = new(unsentBatch)
		p.timer.Fire = func() { sc.raise(p, p.group.leastRank()) }
	}
	return p
}

// push appends r to an open batch. When the batch outgrows its built-in records, it takes a
// slice from the free list.
func (sc *scheduler) push(p *unsentBatch, r Record) {
	if len(p.recs) == len(p.few) {
		more := popSpare(&sc.records)
		sc.recordRoom -= cap(more)
		p.recs = append(more, p.recs...)
	}
	p.recs = append(p.recs, r)
	p.size += int(r.size)
}

// closeOpen ends the time in which p collects records. It stops the batch's timer and recycles
// its records, which the caller must have copied if it needs them.
func (sc *scheduler) closeOpen(p *unsentBatch) {
	// Pieces share one array, so a spare piece would keep the entries of the others in memory.
	ownsRecords := !p.inPieces && len(p.recs) > len(p.few)
	if ownsRecords && sc.recordRoom+cap(p.recs) <= spareRecords {
		clear(p.recs)
		sc.records, sc.recordRoom = append(sc.records, p.recs[:0]), sc.recordRoom+cap(p.recs)
	}
	if p.full {
		sc.full--
	}
	sc.lp.Cancel(&p.timer)
	p.group.open = nil
	p.recs = nil
	p.full = false
}

// retire removes a batch that was written or dropped from all lists, and recycles it. cursor is
// the position up to which the log has been matched. It reports whether publishers that were
// held back may be able to continue.
func (sc *scheduler) retire(p *unsentBatch, cursor stream.Pos) (progressed bool) {
	if sc.firstRecent == p {
		sc.firstRecent = p.links[byAge].next
	}
	sc.unsent.remove(p, byAge)
	sc.dequeue(p)
	sc.exemptions.unsent -= p.exempt
	sc.endOverflow(p)
	progressed = sc.noteWritten(cursor)
	if p.noisyAt != 0 {
		sc.endNoisy(p)
		progressed = true
	}
	*p = unsentBatch{timer: loop.Timer{Fire: p.timer.Fire}}
	if len(sc.spare) < spareUnsent {
		sc.spare = append(sc.spare, p)
	}
	return progressed
}

// popSpare takes the last element of a free list, or returns the zero value.
func popSpare[T any](list *[]T) (v T) {
	if last := len(*list) - 1; last >= 0 {
		v, (*list)[last] = (*list)[last], v
		*list = (*list)[:last]
	}
	return v
}

// recordsFrom returns the records of a batch whose entries are at position p or later. Records
// are in order of position, except that a trailer (the extra frame of Cursor.Trailer) comes
// last and may belong to any earlier entry.
func recordsFrom(recs []Record, p stream.Pos) []Record {
	if len(recs) == 0 || recs[0].entry.Pos() >= p {
		return recs
	}
	if last := &recs[len(recs)-1]; last.trailer && last.entry.Pos() < p {
		recs = recs[:len(recs)-1]
	}
	return recs[sort.Search(len(recs), func(i int) bool { return recs[i].entry.Pos() >= p }):]
}
