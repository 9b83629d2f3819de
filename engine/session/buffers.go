package session

import (
	"hash/maphash"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/sluice-relay/sluice/engine/stream"
)

// Shards is the number of shards, each with its own lock, over which the sessions are
// spread by name. Two writers of different sessions then need the same lock only 1 time
// in 64.
const Shards = 64

// SlotBytes is the memory that a buffer needs for each entry besides the entry itself: a
// slot in the sorted list, and a key in the set that detects duplicates.
// BenchmarkRetained measured 53 bytes in a full buffer of 10,000 entries filled in order,
// 66 in one filled at random, and 76 in buffers of 100.
const SlotBytes = 64

// maxSlackBytes limits how far below the byte limit a trim goes. Trimming a little
// extra spreads the cost of finding the oldest session over dozens of entries, and this
// bound keeps each trim short.
const maxSlackBytes = 64 << 10

// Key identifies an event within its session: events with equal keys are duplicates.
// The caller must make it a hash with a random seed, because the buffer's hash table
// uses its bits without hashing them again.
type Key [16]byte

// Config bounds the buffers.
type Config struct {
	// EventsPerSession is the maximum number of entries per session (R163). With zero,
	// no entries are kept, only how far each session has got, so that replays can
	// report a gap.
	EventsPerSession int
	// Sessions is the maximum number of sessions (R164), at least one. The same
	// number of evicted names is remembered (R170).
	Sessions int
	// Bytes bounds what all buffers retain together (R175), each entry counted
	// as its SizeBytes plus SlotBytes. Zero is no bound.
	Bytes int64
	// Gradual keeps most sessions intact when more than Config.Sessions of them are
	// written in rotation, by repeatedly evicting the same few. Without it, the least
	// recently written session is always evicted. In a rotation that is the session which
	// is written next, so every session would lose its entries.
	Gradual bool
}

// Outcome is what Put did.
type Outcome struct {
	Buffered bool // the entry is in its session's buffer
	Evicted  bool // another session was evicted to make room
	Returned bool // the entry's session had been evicted before, other than by Expire
	Trimmed  int  // entries of any session that were dropped for Config.Bytes
	// Conflicts is 0 unless the session already holds the entry's deduplication key with
	// a different sequence or content. Then it is the number of such conflicting entries
	// that the session has received, including this one.
	Conflicts int
}

// Buffers holds the session buffers of one log. All methods may be called by
// any goroutine.
type Buffers struct {
	// Immutable after construction.
	cfg        Config
	slackBytes int64
	log        *stream.Log
	seed       maphash.Seed

	// Held while a session is made or dropped and while bytes are trimmed. It
	// is taken with no shard lock held.
	evict sync.Mutex

	// Guarded by evict.
	young        int                       // names in the young generation of the history
	old          int                       // names that the old one began with
	longestName  int                       // of any session so far, in bytes
	evictedAt    int64                     // see ForgetEvicted
	pressure     int                       // see thrashing
	lastReturned *buffer                   // the last session that returned, while it is held
	sparse       func(session string) bool // see ExpectSkips; may be nil
	protected    func(session string) bool // see Protect; may be nil
	isApart      func(session string) bool // see SetApart; may be nil
	apart        int                       // how many of the sessions are counted apart

	shards  [Shards]shard
	holders [Shards]holders // apart from the shards, which every insert writes to
	dropped record
	index   index
	packing packing

	// Atomic. Changed under the shard lock of the entry they count.
	sessions atomic.Int64
	events   atomic.Int64
	bytes    atomic.Int64
	packed   atomic.Int64 // see PackedBytes

	lastLoss atomic.Uint64 // a stream.Pos; changed under evict
	lastHole atomic.Uint64 // a stream.Pos; see NoteSparseLog
	rewinds  atomic.Bool   // see ExpectRewinds
}

// shard holds the sessions whose names hash to it.
type shard struct {
	mu sync.Mutex

	// Guarded by mu.
	sessions map[string]*buffer
	lists    [lists]recency
	evicted  history
	lost     stream.Pos // no session has a gap after this position
	warmed   byte       // keeps the compiler from dropping the reads of Warm

	_ [64]byte // avoids false sharing between shards
}

// New returns buffers that append what is put into them to log. A negative
// bound is taken as zero, fewer than one session as one.
func New(cfg Config, log *stream.Log) *Buffers {
	cfg.EventsPerSession = max(cfg.EventsPerSession, 0)
	cfg.Sessions = max(cfg.Sessions, 1)
	cfg.Bytes = max(cfg.Bytes, 0)
	b := &Buffers{
		cfg:        cfg,
		slackBytes: min(cfg.Bytes/64, maxSlackBytes),
		log:        log,
		seed:       maphash.MakeSeed(),
	}
	for i := range b.shards {
		sh := &b.shards[i]
		sh.sessions = make(map[string]*buffer)
		for l := range sh.lists {
			sh.lists[l].list = l
		}
	}
	b.dropped.init(cfg.Sessions)
	return b
}

// Put appends e to the log (R190), marks its session as the most recently written, and
// buffers e unless the session has an entry with the same deduplication key (R161).
// Readers see all of this as one atomic step (SESSION-1). Outcome.Buffered is false if
// e is a duplicate, it would be the lowest entry of a full buffer (R163), or
// EventsPerSession is zero.
//
// A new session may evict the least recently written one (R164). Above the byte
// limit, Put trims the lowest entries of the least recently written sessions
// (R175), and as a last resort e itself.
//
// e.Session and e.Sequence must be set and e not yet appended. Put replaces e.Session with
// an equal string that keeps no event alive. millis is the time of the write by the caller's
// clock, which only [Buffers.Idle] and [Buffers.Expire] use. Any goroutine.
func (b *Buffers) Put(e *stream.Entry, key Key, millis int64) Outcome {
	sh := b.shard(e.Session)
	o, ok := b.putHeld(sh, e, key, millis)
	if !ok {
		o = b.putNew(sh, e, key, millis)
	}
	if b.cfg.Bytes > 0 && b.bytes.Load() > b.cfg.Bytes {
		o.Trimmed = b.trimBytes()
	}
	return o
}

// Config returns the bounds. Any goroutine.
func (b *Buffers) Config() Config { return b.cfg }

// SessionLimit returns Config.Sessions. Any goroutine.
func (b *Buffers) SessionLimit() int { return b.cfg.Sessions }

// ByteLimit returns Config.Bytes. Any goroutine.
func (b *Buffers) ByteLimit() int64 { return b.cfg.Bytes }

// Sessions returns how many sessions there are. Any goroutine.
func (b *Buffers) Sessions() int { return int(b.sessions.Load()) }

// Events returns how many entries are held. Any goroutine.
func (b *Buffers) Events() int64 { return b.events.Load() }

// Bytes returns what the held entries count against Config.Bytes. Any
// goroutine.
func (b *Buffers) Bytes() int64 { return b.bytes.Load() }

func (b *Buffers) shard(session string) *shard {
	return &b.shards[b.hashOf(session)%Shards]
}

// putHeld puts e into its session, if there is one.
func (b *Buffers) putHeld(sh *shard, e *stream.Entry, key Key, millis int64) (o Outcome, ok bool) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	s := sh.sessions[e.Session]
	if s == nil {
		return o, false
	}
	return b.putLocked(sh, s, e, key, millis), true
}

// putNew creates the session that putHeld did not find, and puts e into it. It holds
// b.evict from evicting a session until e is inserted. So no other new session can take
// the freed place, and a concurrent Put to the evicted session takes effect after this
// one.
func (b *Buffers) putNew(sh *shard, e *stream.Entry, key Key, millis int64) Outcome {
	b.evict.Lock()
	defer b.evict.Unlock()
	if o, ok := b.putHeld(sh, e, key, millis); ok {
		return o
	}
	name := strings.Clone(e.Session) // do not retain the event's bytes
	b.longestName = max(b.longestName, len(name))
	s := newBuffer(name, e.Sequence)
	s.prior, s.hasPrior = b.dropped.lookup(name) // the eviction may displace this record
	past, returned := sh.evicted.lookup(name)
	if returned || e.Sequence != (stream.Sequence{}) {
		s.lost = past.written
	}
	if b.sparse != nil && b.sparse(name) {
		s.makeSparse(past, returned)
	}
	isApart := b.isApart != nil && b.isApart(name)
	displaced := !isApart && returned && !past.expired // only that is a sign of too little room
	full := !isApart && b.Sessions()-b.apart >= b.cfg.Sessions
	list := everySession
	switch {
	case full:
		b.makeRoomLocked(displaced, past.written)
	case isApart:
		b.makeRoomApartLocked()
		b.apart++
		list = apartSession
	}
	if displaced {
		b.lastReturned = s
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	b.dropped.forget(name)
	b.forgetLocked(sh, name)
	sh.sessions[name] = s
	sh.lists[list].pushBack(s)
	b.sessions.Add(1)
	o := b.putLocked(sh, s, e, key, millis)
	s.created = e.Pos()
	b.inheritLoss(s, e, past, returned)
	sh.noteLossLocked(s)
	o.Evicted, o.Returned = full, displaced
	return o
}

// putLocked appends e to the log and inserts it into s. The append comes first, because
// it assigns the log position by which entries and sessions are ordered. The caller
// holds sh.mu.
func (b *Buffers) putLocked(sh *shard, s *buffer, e *stream.Entry, key Key, millis int64) (o Outcome) {
	// The entry's own name may be a substring of its event. Subscribers keep the name in
	// their positions, and would keep the whole event with it.
	e.Session = s.name
	s.written = b.log.Append(e)
	s.millis = millis
	before := s.size()
	o.Buffered = s.put(e, key, b.cfg.EventsPerSession)
	if !o.Buffered && s.conflictsWith(e, key) {
		s.conflicts++
		o.Conflicts = s.conflicts
	}
	if s.holeBefore(pointOf(e)) {
		s.lastHole = e.Pos()
		b.NoteSparseLog(e.Pos())
	}
	if o.Buffered {
		s.noteHoleAbove(e)
	}
	sh.noteLossLocked(s)
	b.countLocked(before, s.size())
	sh.refreshLocked(s)
	return o
}

// countLocked accounts for a buffer's change from before to after. The caller
// holds the lock of the buffer's shard.
func (b *Buffers) countLocked(before, after size) {
	if d := after.events - before.events; d != 0 {
		b.events.Add(int64(d))
	}
	if d := after.bytes - before.bytes; d != 0 {
		b.bytes.Add(d)
	}
	if d := after.packed - before.packed; d != 0 {
		b.packed.Add(d)
	}
}

// refreshLocked makes s the most recently written session. The caller holds
// sh.mu.
func (sh *shard) refreshLocked(s *buffer) {
	switch {
	case s.links[everySession].listed:
		sh.lists[everySession].moveToBack(s)
	case s.links[apartSession].listed:
		sh.lists[apartSession].moveToBack(s)
	default:
		sh.lists[sparedSession].remove(s)
		sh.lists[everySession].pushBack(s)
	}
	holding := &sh.lists[holdingSession]
	switch {
	case s.links[holdingSession].listed:
		holding.moveToBack(s)
	case s.order.count > 0:
		holding.pushBack(s)
	}
}
