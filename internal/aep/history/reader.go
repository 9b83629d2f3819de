package history

import (
	"context"
	"errors"
	"time"
)

const (
	// cachedStages is how many stages fit into a fleet's share of the cache. See Reader.Schedule.
	cachedStages = 3
	// A reader is near the head with less than nearBytes of text before it.
	nearBytes = 1 << 20
	// A reader is alone once its direct reads have cost aloneBytes since it last used the cache.
	aloneBytes = 2 << 20
	// A reader is new for its first newJobs jobs.
	newJobs = 8
	// maxIndexedSessions is how many sessions a reader looks up; with more it scans.
	maxIndexedSessions = 256
)

// Gap says why events may be missing (R832).
type Gap string

// The reasons for a gap.
const (
	Trimmed    Gap = "trimmed"
	Damaged    Gap = "damaged"
	Restored   Gap = "restored"   // the cursor is of a log that was restored or replaced
	Unreadable Gap = "unreadable" // the text is no cursor
)

// Visitor receives what a Reader reads, in the log's order.
type Visitor interface {
	// Event takes a stored event, and reports whether the page has room for more.
	// r is borrowed until return, and must not be changed. It may have its Parsed event.
	Event(r *Record) (more bool)
	// Gap says that events may be missing, and where reading goes on.
	Gap(why Gap, next Cursor)
}

// Reader reads the log from a cursor on, a page at a time, up to what the
// journal's sink has. It leaves out deleted sessions. It holds nothing between
// pages and needs no cleanup. One goroutine at a time may use it.
type Reader struct {
	j      *Journal
	hashes []uint32          // of the sessions that it looks up; nil to scan
	fleets []string          // one, or none for all
	keys   [][]uint64        // an event that concerns it has a key of each set
	enough func(Cursor) bool // or nil

	at   Cursor
	next uint64 // the batch to read; 0 until at is checked
	// While at is a time, missed is why the next batch may not be the first since.
	missed Gap
	gapped bool // nothing has followed the last gap

	// How it has read.
	shares      bool   // it has used the cache
	demandFrom  uint64 // the start of the latest range that it read directly
	demand      int    // what it has added to the demand for that
	directBytes int    // the cost since it last used the cache

	// Set by Schedule.
	turn                 string // the fleet in whose turns it reads
	jobs                 int
	stageStart, stageEnd uint64
	waited               bool // it has joined a convoy
}

// NewReader returns a reader of what follows a cursor. If sessions is not empty,
// it may skip the batches that hold none of them. A cursor from another node may
// be ahead of this one: pass a Barrier first.
func (j *Journal) NewReader(from Cursor, sessions []string) *Reader {
	r := &Reader{j: j, at: from}
	if len(sessions) > 0 && len(sessions) <= maxIndexedSessions {
		r.hashes = []uint32{everySession}
		for _, name := range sessions {
			r.hashes = append(r.hashes, hashOf(name))
		}
	}
	return r
}

// OfFleet says, before the first Read, that only one fleet's losses concern the reader.
// It may then leave out the events of others.
func (r *Reader) OfFleet(fleet string) {
	r.fleets = []string{fleet}
	r.keys = append(r.keys, []uint64{fleetKey(fleet)})
}

// OfKeys gives the reader its filter's candidates, before the first Read. It may then leave
// out the events that lack a key of each set.
func (r *Reader) OfKeys(sets [][]uint64) { r.keys = append(sets, r.keys...) }

// StopAt lets a page end with the cached blocks, at a place for which enough reports true.
// Readers that can continue from memory then do not each read the log's growing tail.
func (r *Reader) StopAt(enough func(Cursor) bool) { r.enough = enough }

// Cursor returns the place that the reader has reached.
func (r *Reader) Cursor() Cursor { return r.at }

// Schedule is [Journal.Schedule] for a job that calls Read. Among its fleet's jobs, it waits
// according to the reader's place (R3113).
//
// The reader furthest back goes first, so that readers bunch up and share cached blocks.
// But if readers overtook each other at every block, each would need a job for each block. So
// a reader keeps its rank for a stage of the log that fits well into the cache. The first few
// load that stage, and the others pass it in one job.
func (r *Reader) Schedule(fleet string, run func(context.Context)) error {
	x := &r.j.index
	_, applied, _ := r.j.readable() // Read reports the error
	next := r.next
	if next == 0 {
		next = r.firstNumber()
	}
	stageBytes := int(r.j.cache.shareBytes() / cachedStages / parsedGrowth)
	beginsStage := next >= r.stageEnd || next < r.stageStart
	if beginsStage {
		r.stageStart, r.stageEnd = next, max(x.after(next, applied, stageBytes), next+1)
	}
	r.turn = fleet
	r.jobs++
	waiting := &job{run: run, queue: queueFurthest, place: r.stageStart, isNew: r.jobs <= newJobs}
	switch {
	case x.after(next, applied, min(nearBytes, stageBytes)) > applied:
		waiting.queue = queueNear
	case r.directBytes >= aloneBytes:
		waiting.queue = queueAlone
	case r.jobs == 1:
		r.j.orderOf(fleet).convoy.arrive(next)
	case beginsStage && !r.waited && r.shares && r.j.cache.isOverfull():
		r.waited = true // before join, after which the job may run
		if r.j.orderOf(fleet).convoy.join(next, func() { r.j.enqueue(fleet, waiting) }) {
			return nil
		}
		r.waited = false
	}
	return r.j.schedule(fleet, waiting)
}

// firstNumber returns the batch with which a reader at a valid place begins.
func (r *Reader) firstNumber() uint64 {
	if r.at.Kind == AtTime {
		return max(r.j.index.seek(r.at.Time), 1)
	}
	return max(r.at.nextBatch(), 1) // reading finds out whether more than its own batch is trimmed
}

// Read reads one page and reports whether it has reached the end. It blocks, so
// call it in a job (see Schedule). After an error it may be called again.
func (r *Reader) Read(ctx context.Context, v Visitor) (end bool, err error) {
	p := page{Reader: r, ctx: ctx, visitor: v, erased: r.j.Erasures(), began: time.Now()}
	if p.head, p.applied, err = r.j.readable(); err != nil {
		return false, err
	}
	p.scratch = scratches.Get().(*scratch)
	defer func() {
		scratches.Put(p.scratch)
		r.j.counts.tested.Add(int64(p.tests))
		r.j.counts.lookups.Add(int64(p.lookups))
	}()
	if r.next == 0 {
		if err := p.begin(); err != nil {
			return false, err
		}
	}
	for r.next <= p.applied {
		if p.bytes >= pageBytes || p.reads >= pageReads || p.tests >= pageTests {
			return false, nil
		}
		if err := p.step(); err != nil || p.ended {
			return false, err
		}
	}
	if r.at.Kind == AtTime && r.missed != "" {
		p.gap(r.missed, p.head)
	}
	r.at = p.head
	return true, nil
}

// begin checks the reader's cursor and finds its first batch.
func (p *page) begin() error {
	if p.at.Kind != AtTime {
		status, err := statusOf(p.at, p.head.Log, p.applied, p.firstBatch)
		if err != nil {
			return err
		}
		if status == Lost {
			p.gap(Restored, Cursor{Kind: AtTime, Time: p.at.Time + 1})
		}
	}
	p.next = p.firstNumber()
	p.at.Log = p.head.Log
	return nil
}

// read reads the log, and tells the cache of the damage that it meets.
func (j *Journal) read(ctx context.Context, from, to uint64, maxBytes int) (Slice, error) {
	return j.readWith(ctx, j.cfg.Log.Read, from, to, maxBytes)
}

func (j *Journal) readWith(ctx context.Context, read readFunc, from, to uint64, maxBytes int) (Slice, error) {
	slice, err := readPastDamage(ctx, read, from, to, j.First(), maxBytes)
	for _, b := range slice.Batches {
		if len(b.Parts) > 0 && len(b.Parts[0]) < headerBytes {
			j.cache.noteDamage(b.Number)
		}
	}
	return slice, err
}

// readPastDamage is read, but returns what the storage cannot read as a damaged
// batch. No batch below first is held.
func readPastDamage(ctx context.Context, read readFunc, from, to, first uint64, maxBytes int) (Slice, error) {
	slice, err := read(ctx, from, to, maxBytes)
	if errors.Is(err, ErrDamaged) && from < to {
		from = max(from, first)
		to = from
		slice, err = read(ctx, from, to, maxBytes)
	}
	if errors.Is(err, ErrDamaged) {
		return Slice{Batches: []Batch{{from, [][]byte{nil}}}, Next: from + 1}, nil
	}
	return slice, err
}
