package history

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/chanlock"
)

// This file fills the cache from the log, and keeps it in step with retention.

const (
	// loadAfterReads is how often readers read a range directly before it is loaded. Loading
	// costs several times as much as that, and would be wasted on a reader who is alone.
	loadAfterReads = 3
	// readCostBytes is how much text can be scanned in the time that a call of Log.Read takes.
	readCostBytes = 32 << 10
	// trimsValid is how long readers of the cache share one answer about retention.
	trimsValid = 10 * time.Millisecond
	// trimsRest makes an answer about retention valid for at least this many times as long as
	// the request took. A cluster may append more often than it can answer, and every job would
	// otherwise wait for a new answer.
	trimsRest = 4
)

// CacheStats counts the work of all Readers.
type CacheStats struct {
	Bytes        int64 // gauge: the memory of the cached blocks and segments
	BlocksLoaded int64
	BatchesRead  int64 // from the log, for a block or for one reader
	EventsParsed int64 // for blocks
	EventsTested int64 // passed to visitors
	Lookups      int64 // of one reader in one block's postings
}

type readCounters struct{ blocks, batches, parsed, tested, lookups atomic.Int64 }

// CacheStats returns the current figures.
func (j *Journal) CacheStats() CacheStats {
	return CacheStats{
		Bytes:        j.cache.heldBytes() + j.index.pagedSegments().heldBytes(),
		BlocksLoaded: j.counts.blocks.Load(),
		BatchesRead:  j.counts.batches.Load(),
		EventsParsed: j.counts.parsed.Load(),
		EventsTested: j.counts.tested.Load(),
		Lookups:      j.counts.lookups.Load(),
	}
}

// ShrinkCache empties the cache in a shortage of memory, and keeps it small for a while.
// It reports whether that freed any blocks.
func (j *Journal) ShrinkCache() (freed bool) {
	j.index.pagedSegments().expire(0)
	return j.cache.shrink()
}

// load reads and parses the block for an entry that the cache has reserved. Unlike other reads,
// it does not yield to other fleets' jobs, because their readers may be waiting for this very
// block.
func (j *Journal) load(ctx context.Context, e *cacheEntry, next uint64) error {
	var b *block
	var t trims
	defer func() { // also after a panic
		j.cache.finish(e, b, t)
		if b != nil && j.index.hidesAny(b.records) { // a deletion came during the load
			j.cache.dropBlocks(func(other *block) bool { return other == b })
		}
	}()
	// The range may have been chosen before a reset. A later reset removes the entry.
	head, applied, err := j.readable()
	if err != nil || next > applied+1 {
		return err
	}
	builder := blockBuilder{block: block{from: e.from, next: e.from}}
	// The range was estimated from an average, so it may hold much more than it should.
	maxBytes := j.cache.blockTextBytes() * 3 / 2
	for built := &builder.block; built.next < next && builder.textBytes < maxBytes; {
		slice, err := j.read(ctx, built.next, next-1, maxBytes-builder.textBytes)
		if err != nil {
			return err
		}
		j.counts.batches.Add(int64(len(slice.Batches)))
		t = t.with(slice.trims())
		built.next = min(slice.Next, next)
		for _, stored := range slice.Batches {
			if stored.Number >= next || builder.textBytes >= maxBytes {
				built.next = min(stored.Number, next)
				break
			}
			if err := builder.add(stored, head.Log, &j.index); err != nil {
				return err
			}
		}
	}
	j.counts.blocks.Add(1)
	j.counts.parsed.Add(builder.parsed)
	b = builder.finish()
	return nil
}

// trimCheck is the latest time that a reader asked the log about retention.
type trimCheck struct {
	mu chanlock.Mutex // held while asking; taken before the cache's lock
	// Guarded by mu.
	at      time.Time
	took    time.Duration
	applied uint64
}

// checkTrims brings the cache up to date with retention. A log trims when it appends, or as
// time passes, so an answer is valid until the next batch or for trimsValid.
func (j *Journal) checkTrims(ctx context.Context, applied uint64) error {
	k := &j.trimCheck
	k.mu.Lock()
	defer k.mu.Unlock()
	began := time.Now()
	age := began.Sub(k.at)
	if age < min(trimsRest*k.took, time.Second) || (k.applied >= applied && age < trimsValid) {
		return nil
	}
	if _, err := j.readTrims(ctx); err != nil {
		return err
	}
	k.at, k.applied = time.Now(), applied
	k.took = k.at.Sub(began)
	return nil
}

// readTrims asks the log what retention has removed, and tells the cache.
func (j *Journal) readTrims(ctx context.Context) (trims, error) {
	_, resets := j.cache.knownTrims()
	slice, err := j.cfg.Log.Read(ctx, 1, 0, 0)
	if err == nil {
		j.cache.trim(slice.trims(), resets)
	}
	return slice.trims(), err
}
