package history

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"math"
	"time"
)

// CursorKind says how a cursor names its place. The values are in cursors that
// clients hold.
type CursorKind uint8

// The kinds of cursors.
const (
	// AtRecord follows the first Index records of a batch.
	AtRecord CursorKind = iota + 1
	// AtStart follows batches that were all trimmed when it was made, or none.
	AtStart
	// AtTime precedes the first batch stored at or after Time. With Time 0 it
	// precedes the oldest batch held, whatever was trimmed.
	AtTime
	// InMemory follows position Batch of one run of a relay without a history.
	InMemory
)

// Cursor names a place in a log, for all sessions at once (R830). The zero value
// names none. As text it is, in URL-safe base64:
//
//	cursor = whole:1bit kind:7bits batch:uvarint index:uvarint time:uvarint check:4 log:4
type Cursor struct {
	Batch uint64
	Time  int64  // of the batch, in Unix milliseconds
	Index uint32 // how many of the batch's records are passed
	// Check is a hash of the batch's id, or 0 if the batch is damaged. A hash of its
	// bytes would not do, because a deletion rewrites them.
	Check uint32
	// Log is a hash of the log's boot id. It is used only if Check cannot decide, as when the
	// batch is gone. A cursor whose batch has survived a restore is still valid, although the
	// boot id has changed.
	Log   uint32
	Kind  CursorKind
	Whole bool // nothing of the batch is left
}

const (
	wholeBit       = 0x80
	maxCursorBytes = 1 + 2*binary.MaxVarintLen64 + binary.MaxVarintLen32 + 8
)

// Since returns the cursor of a time.
func Since(t time.Time) Cursor { return Cursor{Kind: AtTime, Time: max(t.UnixMilli(), 1)} }

// Oldest is the cursor of the oldest event that is held when it is used.
var Oldest = Cursor{Kind: AtTime}

// Hash returns the value of Cursor.Log for a boot id. It is never 0.
func Hash(boot string) uint32 { return max(crc32.ChecksumIEEE([]byte(boot)), 1) }

func (id batchID) check() uint32 {
	var b [16]byte
	binary.BigEndian.PutUint64(b[:], id.writer)
	binary.BigEndian.PutUint64(b[8:], id.serial)
	return max(crc32.ChecksumIEEE(b[:]), 1)
}

// Before reports whether c is earlier than d. Both must be places in one log.
func (c Cursor) Before(d Cursor) bool {
	return cmp.Or(cmp.Compare(c.Batch, d.Batch), cmp.Compare(c.Index, d.Index)) < 0
}

// Back returns the place before the record that c follows.
func (c Cursor) Back() Cursor {
	if c.Kind == InMemory {
		c.Batch--
	} else {
		c.Index, c.Whole = c.Index-1, false
	}
	return c
}

// Append appends the cursor's text, which needs no escaping in JSON or a URL.
func (c Cursor) Append(dst []byte) []byte {
	var buf [maxCursorBytes]byte
	b := append(buf[:0], byte(c.Kind))
	if c.Whole {
		b[0] |= wholeBit
	}
	for _, n := range [...]uint64{c.Batch, uint64(c.Index), uint64(c.Time)} {
		b = binary.AppendUvarint(b, n)
	}
	b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, c.Check), c.Log)
	return base64.RawURLEncoding.AppendEncode(dst, b)
}

// String returns the cursor's text.
func (c Cursor) String() string { return string(c.Append(nil)) }

// ParseCursor reads a cursor's text. It returns the zero Cursor for any other.
func ParseCursor(text string) Cursor {
	if len(text) > base64.RawURLEncoding.EncodedLen(maxCursorBytes) {
		return Cursor{}
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) == 0 {
		return Cursor{}
	}
	c := Cursor{Kind: CursorKind(b[0] &^ wholeBit), Whole: b[0]&wholeBit != 0}
	var numbers [3]uint64
	b = b[1:]
	for i := range numbers {
		var n int
		if numbers[i], n = binary.Uvarint(b); n <= 0 || numbers[i] >= math.MaxInt64 {
			return Cursor{}
		}
		b = b[n:]
	}
	if len(b) != 8 || c.Kind < AtRecord || c.Kind > InMemory || numbers[1] > math.MaxUint32 {
		return Cursor{}
	}
	c.Batch = numbers[0]
	c.Index = uint32(numbers[1])
	c.Time = int64(numbers[2])
	c.Check, c.Log = binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:])
	return c
}

// Start returns the place before the oldest batch of a log in this state. Its
// time is unknown, so a reader that loses it goes on with the oldest batch.
func (s State) Start() Cursor {
	return Cursor{Kind: AtStart, Batch: max(s.First, 1) - 1, Log: Hash(s.Boot)}.whole()
}

// whole returns the place after all of c's batch.
func (c Cursor) whole() Cursor {
	c.Index, c.Whole = math.MaxUint32, true
	return c
}

// nextBatch returns the lowest number whose batch may have records after c.
func (c Cursor) nextBatch() uint64 {
	if c.Whole {
		return c.Batch + 1
	}
	return c.Batch
}

// afterHole returns the place after a dropped batch, given an earlier place.
func (c Cursor) afterHole(batch uint64) Cursor {
	return Cursor{Kind: AtRecord, Batch: batch, Time: c.Time, Log: c.Log}.whole()
}

// endOf returns the place after a whole batch, given the place before it. A
// batch without a readable header takes the earlier time.
func endOf(previous Cursor, number uint64, parts [][]byte) Cursor {
	c := Cursor{Kind: AtRecord, Batch: number, Time: previous.Time, Log: previous.Log}.whole()
	if len(parts) > 0 {
		if h, err := readHeader(parts[0]); err == nil {
			c.Time, c.Check = max(h.time.UnixMilli(), 1), h.id.check()
		}
	}
	return c
}

// place sets After in the records of the batch that ends at end, and returns the
// place after the last stored one. A transient record does not move the cursor.
func place(records []Record, previous, end Cursor) Cursor {
	last := len(records) - 1
	for last >= 0 && records[last].Kind == KindTransient {
		last--
	}
	for i := range records {
		r := &records[i]
		if r.Kind != KindTransient {
			previous = end
			previous.Index, previous.Whole = r.position+1, i == last
		}
		r.After = previous
		if r.EndCursor != nil {
			*r.EndCursor = previous
		}
	}
	return previous
}
