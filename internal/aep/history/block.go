package history

import (
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"sort"
	"unsafe"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/postings"
)

// blockOverheadBytes is about what an empty block takes in the cache.
const blockOverheadBytes = 1 << 10

// block holds the unpacked batches of a range of batch numbers. A Reader reads only through
// blocks. A block in the cache is parsed, shared and immutable. A block that is read directly
// from the log has a single batch, and belongs to one reader.
type block struct {
	from, next uint64 // it has every stored batch with from <= number < next
	batches    []blockBatch
	records    []Record // placed, and none is transient

	// Set by a blockBuilder.
	postings *postings.List    // of records; nil if there are too many
	sessions []uint32          // the sorted hashes of its sessions' names
	fleets   map[string]uint64 // each fleet's first batch
	bytes    int64
}

// blockBatch is a batch in a block. Its indexes let a reader pass many batches in one step.
type blockBatch struct {
	end    Cursor
	gap    Gap   // why it cannot be read, or ""
	latest int64 // the highest time in the block up to here
	record int   // the index of its first record

	nextDamaged int // the index of the first later batch with a gap
	nextHole    int // the index of the first later batch that follows a missing number
}

// add appends a batch of the log with that hash. Call link after the last.
func (b *block) add(stored Batch, log uint32, unpack func([][]byte) ([]Record, error)) error {
	batch := blockBatch{end: endOf(Cursor{Log: log}, stored.Number, stored.Parts), record: len(b.records)}
	records, err := unpack(stored.Parts)
	switch {
	case errors.Is(err, ErrDamaged) && stored.IsLoss():
		batch.gap = Restored
	case errors.Is(err, ErrDamaged):
		batch.gap = Damaged
	case err != nil:
		return fmt.Errorf("batch %d: %w", stored.Number, err)
	}
	place(records, Cursor{}, batch.end)
	for i := range records {
		if records[i].Kind != KindTransient {
			b.records = append(b.records, records[i])
		}
	}
	b.batches = append(b.batches, batch)
	return nil
}

// link sets what each batch knows of its neighbours.
func (b *block) link() {
	var latest int64
	for i := range b.batches {
		latest = max(latest, b.batches[i].end.Time)
		b.batches[i].latest = latest
	}
	damaged, hole := len(b.batches), len(b.batches)
	for i := range slices.Backward(b.batches) {
		batch := &b.batches[i]
		batch.nextDamaged, batch.nextHole = damaged, hole
		if batch.gap != "" {
			damaged = i
		}
		if i > 0 && b.batches[i-1].end.Batch+1 < batch.end.Batch {
			hole = i
		}
	}
}

// search returns the index of the first batch from a number on.
func (b *block) search(number uint64) int {
	switch {
	case number <= b.from:
		return 0
	case number >= b.next:
		return len(b.batches)
	}
	return sort.Search(len(b.batches), func(i int) bool { return b.batches[i].end.Batch >= number })
}

// searchTime returns the index of the first batch that was stored at or after a time.
func (b *block) searchTime(millis int64) int {
	return sort.Search(len(b.batches), func(i int) bool { return b.batches[i].latest >= millis })
}

// recordsBefore returns how many records precede the batch with that index.
func (b *block) recordsBefore(i int) int {
	if i == len(b.batches) {
		return len(b.records)
	}
	return b.batches[i].record
}

// hasSession reports whether a parsed block may have events of a session.
func (b *block) hasSession(hash uint32) bool {
	_, found := slices.BinarySearch(b.sessions, hash)
	return found
}

// isTrimmed reports whether retention has removed any event of a parsed block.
func (b *block) isTrimmed(t trims) bool {
	if len(b.batches) > 0 && b.batches[0].end.Batch < t.first {
		return true
	}
	for fleet, first := range b.fleets {
		if first <= t.drops.Through(t.first, fleet) {
			return true
		}
	}
	return false
}

var fleetSeed = maphash.MakeSeed()

// fleetKey is the key under which postings list all events of a fleet.
func fleetKey(fleet string) uint64 { return maphash.String(fleetSeed, fleet) }

// blockBuilder makes a block for the cache.
type blockBuilder struct {
	block     block
	textBytes int
	parsed    int64

	unpacker unpacker
	scanner  aep.Scanner
}

// add parses a batch. Of the events that x hides, it keeps only the place.
func (bb *blockBuilder) add(stored Batch, log uint32, x *index) error {
	b := &bb.block
	start := len(b.records)
	if err := b.add(stored, log, bb.unpacker.unpack); err != nil {
		return err
	}
	for i := start; i < len(b.records); i++ {
		r := &b.records[i]
		bb.textBytes += r.size()
		if r.Kind != KindEvent || x.hides(r) {
			*r = Record{Kind: KindDelete, After: r.After}
			continue
		}
		b.bytes += int64(bb.parse(r) + len(r.Session))
	}
	return nil
}

// parse gives a record its event, if that is valid, and a text that outlasts the unpacker.
// It returns their memory.
func (bb *blockBuilder) parse(r *Record) (bytes int) {
	bb.parsed++
	if bb.scanner.Scan(r.Text) == nil {
		if ev, err := bb.scanner.Event(); err == nil {
			r.Parsed, r.Text = ev, ev.Text()
			return ev.SizeBytes()
		}
	}
	r.Text = slices.Clone(r.Text)
	return len(r.Text)
}

// finish indexes the block, and returns it.
func (bb *blockBuilder) finish() *block {
	b := new(bb.block) // a copy, which does not keep the builder alive
	b.records = slices.Clone(b.records)
	b.link()
	b.fleets = map[string]uint64{}
	for i := range slices.Backward(b.records) {
		if r := &b.records[i]; r.Kind == KindEvent {
			b.fleets[r.Fleet] = r.After.Batch
			b.sessions = append(b.sessions, hashOf(r.Session))
		}
	}
	slices.Sort(b.sessions)
	b.sessions = slices.Clone(slices.Compact(b.sessions))
	if len(b.records) <= postings.MaxEvents {
		b.postings = postingsOf(b.records)
		b.bytes += int64(b.postings.Bytes())
	}
	const fleetBytes = 64
	b.bytes += int64(cap(b.records)*int(unsafe.Sizeof(Record{})) + cap(b.batches)*int(unsafe.Sizeof(blockBatch{})))
	b.bytes += int64(4*cap(b.sessions) + fleetBytes*len(b.fleets) + blockOverheadBytes)
	return b
}

func postingsOf(records []Record) *postings.List {
	var builder postings.Builder
	var keys []uint64
	for i := range records {
		r := &records[i]
		if ev, ok := r.Parsed.(*aep.Event); ok {
			keys = append(ev.AppendKeys(keys[:0]), fleetKey(r.Fleet))
			builder.Add(i, keys)
		} else if r.Kind == KindEvent { // it is invalid, which its readers must learn
			builder.AddUnkeyed(i)
		}
	}
	return builder.Build()
}
