package history

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
)

const (
	// gatherNumbers bounds the batches of one read. Gather holds less than twice as many at once.
	gatherNumbers = 64
	// coldNumbers bounds them while a read waits for the disk at each page, so that several
	// reads wait at the same time.
	coldNumbers = 8
	// maxGatherReads bounds the reads that Gather has in progress.
	maxGatherReads = 16
)

// Ranges returns the last range of batches, up to a number, that may hold a session's
// events. high is 0 if there is none.
type Ranges func(upTo uint64) (low, high uint64)

// Want asks Gather for the events of a session.
type Want struct {
	Fleet, Session string
	Ranges         Ranges
	// Take gets an event, which is borrowed until return, and reports whether it wants
	// earlier ones.
	Take func(*Record) (more bool)

	low, high uint64 // the current range; high is 0 once it is done
	dropped   uint64 // the fleet has nothing left up to here
}

// DiskLog is a Log in a file, which a start may not find in the kernel's cache.
type DiskLog interface {
	// ExpectReads announces that the start will read a share of the log, from 0 to 1.
	ExpectReads(share float64)
	// IsCold reports whether the start's reads wait for the disk. It does not block.
	IsCold() bool
}

// Need is the most that a Gather takes of one fleet.
type Need struct{ Events, Bytes int64 }

// ExpectGather lets the log prepare for a Gather with these needs, by fleet (R4490).
func (j *Journal) ExpectGather(needs map[string]Need) {
	if j.log.disk != nil {
		j.log.disk.ExpectReads(j.ledger.shareOf(needs))
	}
}

// Gather reads the events of some sessions, from the batch upTo backwards, and passes each to
// its session's Want. The work depends on how many events are taken, not on the log's size.
// damaged is called for each unreadable batch on the way. A Deriver calls Gather in Open.
func (j *Journal) Gather(ctx context.Context, upTo uint64, wants []*Want, damaged func()) error {
	byKey := make(map[sessionKey]*Want, len(wants))
	for _, w := range wants {
		w.low, w.high = w.Ranges(upTo)
		w.dropped = j.index.dropped(w.Fleet)
		byKey[sessionKey{w.Fleet, w.Session}] = w
	}
	// A quiet session's events lie far apart, and in a cluster each read takes a round trip. So
	// several reads run at once. Their number doubles each round, and goes back to 1 when a read
	// turns out to have been unnecessary.
	reads := 1
	var u unpacker
	for first := max(j.First(), 1); ; {
		wants = slices.DeleteFunc(wants, func(w *Want) bool { return w.high < first || w.high <= w.dropped })
		if len(wants) == 0 {
			return nil
		}
		low, leads := j.index.leadsFor(wants)
		for len(leads) > 0 {
			var runs []batchRun
			runs, leads = lastRuns(leads, reads, j.runNumbers())
			j.readRuns(ctx, runs)
			reads = min(2*reads, maxGatherReads)
			for _, r := range runs {
				if !slices.ContainsFunc(r.leads, lead.isWanted) {
					reads = 1
				} else if err := j.gatherRun(&u, r, byKey, damaged); err != nil {
					return err
				}
			}
		}
		for _, w := range wants {
			if w.high >= low {
				w.low, w.high = w.Ranges(low - 1)
			}
		}
	}
}

// runNumbers returns how many batches may share a read.
func (j *Journal) runNumbers() uint64 {
	if j.log.disk != nil && j.log.disk.IsCold() {
		return coldNumbers
	}
	return gatherNumbers
}

// lead is a batch that may have events for some wants.
type lead struct {
	number uint64
	wants  []*Want
}

func (l lead) isWanted() bool {
	return slices.ContainsFunc(l.wants, func(w *Want) bool { return w.high != 0 })
}

// batchRun is a range of batches that share a read.
type batchRun struct {
	from, to uint64
	leads    []lead
	// Set by readRuns.
	batches []Batch
	err     error
}

// lastRuns takes up to count runs of up to width batches, the last first.
func lastRuns(leads []lead, count int, width uint64) (runs []batchRun, _ []lead) {
	for numbers := uint64(0); len(runs) < count && numbers < gatherNumbers; {
		from, to, rest := lastRun(leads, width)
		if to == 0 {
			return runs, nil
		}
		runs = append(runs, batchRun{from: from, to: to, leads: leads[len(rest):]})
		numbers += to - from + 1
		leads = rest
	}
	return runs, leads
}

// lastRun takes the last batches that are still wanted, and close enough to share a read.
// to is 0 if there are none.
func lastRun(leads []lead, width uint64) (from, to uint64, rest []lead) {
	for i, l := range slices.Backward(leads) {
		if !l.isWanted() {
			if to != 0 && from-l.number > 2 {
				return from, to, leads[:i]
			}
			continue
		}
		if to != 0 && (from-l.number > 2 || to-l.number >= width) {
			return from, to, leads[:i+1]
		}
		from, to = l.number, max(to, l.number)
	}
	return from, to, nil
}

// readRuns reads all runs at the same time.
func (j *Journal) readRuns(ctx context.Context, runs []batchRun) {
	var reading sync.WaitGroup
	for i := range runs {
		r := &runs[i]
		reading.Go(func() {
			for from := r.from; from <= r.to && r.err == nil; {
				var slice Slice
				slice, r.err = j.read(ctx, from, r.to, 1<<20)
				r.batches = append(r.batches, slice.Batches...)
				from = slice.Next
			}
		})
	}
	reading.Wait()
}

// gatherRun visits the batches of a run, the last first.
func (j *Journal) gatherRun(u *unpacker, run batchRun, wants map[sessionKey]*Want, damaged func()) error {
	if run.err != nil {
		return run.err
	}
	log := Cursor{Log: j.placed.Log}
	for _, b := range slices.Backward(run.batches) {
		records, err := u.unpack(b.Parts)
		if errors.Is(err, ErrDamaged) {
			j.countDamage(b.Number, b.Parts)
			damaged()
		} else if err != nil {
			return err
		}
		place(records, log, endOf(log, b.Number, b.Parts))
		for i := range slices.Backward(records) {
			r := &records[i]
			w := wants[sessionKey{r.Fleet, r.Session}]
			if r.Kind == KindEvent && w != nil && w.high >= b.Number && !j.index.hides(r) && !w.Take(r) {
				w.high = 0
			}
		}
	}
	return nil
}

// leadsFor returns, in order, the batches that may hold wanted events, among those of one
// segment of the index: the one with the highest batch that is still wanted. low is where that
// segment begins.
func (x *index) leadsFor(wants []*Want) (low uint64, leads []lead) {
	var high uint64
	for _, w := range wants {
		high = max(high, w.high)
	}
	s, found := x.segmentAt(high)
	if !found || !x.page(&s) {
		low = max(high-min(high, gatherNumbers)+1, s.base)
		for number := low; number <= high; number++ {
			leads = append(leads, lead{number, wants})
		}
		return low, leads
	}
	type bounds struct {
		low, high uint64
		wants     []*Want
	}
	byHash := map[uint32]bounds{everySession: {0, high, wants}}
	for _, w := range wants {
		if w.high < s.base {
			continue
		}
		b := bounds{w.low, w.high, []*Want{w}}
		if _, earlier := w.Ranges(w.low - 1); earlier >= s.base {
			b.low = s.base
		}
		if other, ok := byHash[hashOf(w.Session)]; ok {
			b = bounds{min(b.low, other.low), max(b.high, other.high), append(other.wants, w)}
		}
		byHash[hashOf(w.Session)] = b
	}
	for _, pair := range s.pairs {
		number := s.base + uint64(uint32(pair))
		if b, ok := byHash[uint32(pair>>32)]; ok && b.low <= number && number <= b.high {
			leads = append(leads, lead{number, b.wants})
		}
	}
	slices.SortFunc(leads, func(a, b lead) int { return cmp.Compare(a.number, b.number) })
	return s.base, leads
}
