package aepwsserver

import (
	"hash/maphash"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/engine/postings"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsstore"
)

// entry is an event of the log as the loops see it. It implements stream.Event.
// Immutable, except for erased; any goroutine.
type entry struct {
	number     int64
	id         string
	fleet      string // empty for the default fleet
	text       []byte // the stored form
	attributes aepws.Attributes
	key        uint64 // hash of the id, for windows
	mode       aepws.Mode
	// A stale event is never delivered: it had expired when it was stored (B61),
	// or its text is unreadable.
	stale    bool
	erased   atomic.Bool // with its fleet; it then counts as expired
	expires  int64       // in milliseconds since 1970, 0 for never
	storedAt int64       // in milliseconds since 1970
}

// idSeed keeps publishers from choosing ids whose hashes collide.
var idSeed = maphash.MakeSeed()

// keyOf returns the hash of an event's id.
func keyOf[T string | []byte](id T) uint64 { return maphash.String(idSeed, string(id)) }

// newEntry returns the entry of a stored event, whose text it shares. An event
// whose text is damaged is stale.
func newEntry(s *aepws.Scanner, e *aepwsstore.Stored) *entry {
	attributes, err := s.ReadStored(e.Text, e.Tenant)
	n := &entry{
		number: e.Seq, id: e.ID, fleet: e.Fleet, text: e.Text, attributes: attributes,
		key: keyOf(e.ID), mode: aepws.Mode(e.Mode), stale: err != nil, storedAt: e.StoredAt.UnixMilli(),
	}
	n.erased.Store(e.Fleet == aepwsstore.ErasedFleet)
	if !e.ExpiresAt.IsZero() {
		n.expires = e.ExpiresAt.UnixMilli()
		n.stale = n.stale || n.expires <= n.storedAt
	}
	return n
}

// expired reports whether the event must not be delivered any more at now (B61).
func (e *entry) expired(now time.Time) bool {
	return e.erased.Load() || (e.expires != 0 && e.expires <= now.UnixMilli())
}

// AppendKeys implements stream.Event. An event of a named fleet has each key
// twice: for the readers of all fleets, and for its own.
func (e *entry) AppendKeys(dst []uint64) []uint64 {
	start := len(dst)
	dst = e.attributes.AppendKeys(dst)
	if end := len(dst); e.fleet != "" {
		dst = append(dst, dst[start:]...)
		mixFleet(dst[end:], e.fleet)
	}
	return dst
}

// Resolve implements stream.Event: there is one form, which the log keeps.
func (e *entry) Resolve(stream.Form) (form, base stream.Form) { return 0, 0 }

// AppendFrame implements stream.Event.
func (e *entry) AppendFrame(dst []byte, _ stream.Form, _ []byte) []byte {
	return append(dst, e.text...)
}

// entryBytes is an entry's size without its text and id.
const entryBytes = 320

// tail keeps the log's newest events in memory, indexed by their dense numbers
// (AEPWSSTORE-2). One goroutine appends; any goroutine may read, without locks.
type tail struct {
	// Immutable after construction.
	entries int
	bytes   int64

	scanner aepws.Scanner // owned by the goroutine that appends
	run     atomic.Pointer[tailRun]
}

// tailRun is a run of consecutive numbers: number = base + position.
type tailRun struct {
	log  *stream.Log
	base int64
}

// newTail returns an empty tail that starts after newest. Its limits are
// approximate.
func newTail(newest int64, entries int, bytes int64) *tail {
	t := &tail{entries: entries, bytes: bytes}
	t.begin(newest)
	return t
}

// begin starts a new run after newest.
func (t *tail) begin(newest int64) {
	t.run.Store(&tailRun{log: stream.NewLog(t.entries, t.bytes), base: newest})
}

// append adds a commit's events. The log leaves no gaps; if there is one
// anyway, the tail restarts after it and the loops read the missing events from
// the log.
func (t *tail) append(batch []aepwsstore.Stored) {
	for i := range batch {
		switch next := t.next(); {
		case batch[i].Seq < next:
			continue
		case batch[i].Seq > next:
			t.begin(batch[i].Seq - 1)
		}
		e := stream.NewEntry(newEntry(&t.scanner, &batch[i]), nil)
		e.SizeBytes = int32(len(batch[i].Text) + len(batch[i].ID) + entryBytes)
		t.run.Load().log.Append(e)
	}
}

// next returns the number that the next event gets.
func (t *tail) next() int64 {
	r := t.run.Load()
	return r.base + int64(r.log.Next())
}

// oldest returns the lowest number held; next when none is.
func (t *tail) oldest() int64 {
	r := t.run.Load()
	return r.base + int64(r.log.Oldest())
}

// at returns the event with a number below next, nil when it is not held.
func (t *tail) at(number int64) *entry {
	r := t.run.Load()
	if number <= r.base {
		return nil
	}
	e, err := r.log.At(stream.Pos(number - r.base))
	if err != nil {
		return nil
	}
	n, _ := e.Event.(*entry)
	return n
}

// postings implements source.
func (t *tail) postings(from, limit int64) (list *postings.List, first, end int64) {
	r := t.run.Load()
	if from <= r.base {
		return nil, from, from + 1
	}
	b := r.log.Postings(stream.Pos(from-r.base), stream.Pos(limit-r.base), false)
	return b.List, r.base + int64(b.Base), r.base + int64(b.End)
}

// sweepPostings frees unused postings, and reports whether any are left.
func (t *tail) sweepPostings() (left bool) { return t.run.Load().log.SweepPostings() }

// age returns the time since the commit of an event below next, if it is in the
// current run.
func (t *tail) age(number int64) (age time.Duration, ok bool) {
	r := t.run.Load()
	return r.log.Age(stream.Pos(number - r.base)), number > r.base
}
