package postings

import "slices"

const (
	// MaxEvents is the most events that a block may have: offsets are 16 bits.
	MaxEvents = 1 << 16
	// MaxKeys is the most keys that are indexed for one event, which bounds a List's size
	// and the time to build it. An ordinary event has 15 to 40. An event with more than
	// MaxKeys counts as a possible match for every filter.
	MaxKeys = 256
)

// Builder makes the List of one block. The zero value is empty. It is not safe
// for concurrent use.
type Builder struct {
	keys     keyTable
	tallies  []tally // by the key's number
	postings []posting
	unkeyed  []uint16
	events   int
}

// tally counts the events that have a key.
type tally struct {
	count uint32
	last  uint16 // the offset of the latest
}

// posting says that the event at offset has the key of that number.
type posting struct {
	key    uint32
	offset uint16
}

// Reset empties the builder and keeps its memory. Lists are not affected.
func (b *Builder) Reset() {
	*b = Builder{
		keys:     keyTable{b.keys.keys[:0], b.keys.slots[:0]},
		tallies:  b.tallies[:0],
		postings: b.postings[:0],
		unkeyed:  b.unkeyed[:0],
	}
}

// Add records the keys of the event at offset within the block of events being indexed.
// Offsets must ascend and be below MaxEvents; they may skip numbers. keys is not
// retained. An event with more than MaxKeys keys counts as a possible match for every
// filter, as with AddUnkeyed.
func (b *Builder) Add(offset int, keys []uint64) {
	if len(keys) > MaxKeys {
		b.AddUnkeyed(offset)
		return
	}
	at := b.advance(offset)
	for _, key := range keys {
		n := b.keys.add(key)
		if n == len(b.tallies) {
			b.tallies = append(b.tallies, tally{})
		} else if b.tallies[n].last == at {
			continue // the event has the key twice
		}
		b.tallies[n] = tally{b.tallies[n].count + 1, at}
		b.postings = append(b.postings, posting{uint32(n), at})
	}
}

// AddUnkeyed adds an event whose keys are unknown. It is a candidate for every filter.
func (b *Builder) AddUnkeyed(offset int) {
	b.unkeyed = append(b.unkeyed, b.advance(offset))
}

func (b *Builder) advance(offset int) uint16 {
	if offset < b.events || offset >= MaxEvents {
		panic("postings: offset is out of order or too large")
	}
	b.events = offset + 1
	return uint16(offset)
}

// Build returns the List of all that was added. More may be added afterwards, for
// a longer List.
func (b *Builder) Build() *List {
	l := &List{
		keys:    b.keys.clone(),
		starts:  make([]uint32, len(b.tallies)+1),
		offsets: make([]uint16, len(b.postings)),
		unkeyed: append([]uint16(nil), b.unkeyed...),
		events:  b.events,
	}
	// Group the offsets by key with a counting sort. starts[n] first points to the end
	// of key n's range. The range is filled backwards, which leaves starts[n] pointing
	// to its beginning.
	var end uint32
	for n, t := range b.tallies {
		end += t.count
		l.starts[n] = end
	}
	l.starts[len(b.tallies)] = end
	for _, p := range slices.Backward(b.postings) {
		l.starts[p.key]--
		l.offsets[l.starts[p.key]] = p.offset
	}
	return l
}
