// Package session keeps the most recent events of each session in memory, so that a
// consumer that reconnects can replay what it has missed.
//
// # The problem
//
// The shared log holds only the latest events of all sessions together, in the order of
// arrival. A consumer may resume a quiet session long after its events have left that
// log. Publishers also resend events, and deliver them out of order. So each session
// needs its own buffer, sorted and free of duplicates. Memory is bounded, so events get
// dropped, and a consumer must be told of each gap that this leaves.
//
// # How it works
//
// The package knows no protocol and does no I/O. A session is a string, and an event is
// a stream.Entry. Two events are duplicates if their opaque 16-byte keys are equal. An
// entry has two numbers: its Sequence is the publisher's numbering within the session,
// and its Pos is its position in the log, which is the order of arrival. A Sequence has
// an epoch, and in each epoch the numbering restarts at 0.
//
//	                 +--> log (all sessions, by Pos) --> live delivery
//	event --> Put ---+
//	                 +--> its session's buffer --+--> Replay: one session, by Sequence
//	                      (by Sequence)          +--> Merge: many sessions, by Pos
//
// [Buffers.Put] does this:
//
//	if the session is new and there are too many sessions:
//		evict the least recently written one
//	with the lock of the session's shard:
//		append the entry to the log
//		unless the buffer already has its key:
//			insert it in order, and drop the lowest entry if the buffer is full
//	while all buffers together hold too many bytes:
//		drop the lowest entries of the least recently written session
//
// A consumer that resumes first notes the log's next position. It replays the buffered
// entries before that position, and gets later ones by live delivery, so it misses none
// and gets none twice. Several Buffers may share one log.
//
// # Gaps
//
// A buffer's floor is the Sequence after which it is known to be complete. Dropping an
// entry raises the floor, and a replay that starts below the floor reports a gap. So
// does a replay whose entries are dropped while it runs. The names of evicted sessions
// are remembered for a while, for the same purpose.
//
// A hole is a skip in a session's sequence numbers that may be due to events which
// never reached the buffers. See [Buffers.NoteLoss]. In a sparse session, skips are
// normal and prove nothing. See [Buffers.ExpectSkips].
//
// # More active sessions than fit
//
// If too many sessions are written in rotation, evicting the least recently written one
// always evicts the session that is needed next. Config.Gradual avoids that.
// [Buffers.Protect] names sessions that are evicted last, and [Buffers.SetApart] sessions
// that evict only each other.
//
// # Old sessions
//
// The package has no clock. A caller that gives each write a time can find the sessions
// that have been idle for long, and evict them with [Buffers.Expire]. Where their last
// entry of each kind was is remembered, for readers with filters (ending.go).
//
// # Many readers with filters
//
// Readers with filters share an inverted index of the buffered entries, so that each
// tests only the entries that may match (R3130). The index lists entries under hashes,
// their search keys. A filter is described as sets of search keys: a matching event has
// a key from each set. The package's only timer frees that index when it is unused.
//
// # Many buffered events
//
// Each garbage collection visits every entry and its text, and a full relay has millions. So an
// owner may call [Buffers.Pack], which copies the small entries that have left the log into
// blocks without pointers. A session's sorted list then has two kinds of chunks:
//
//	oldest                                                        newest
//	[ packed chunk ]       [ packed chunk ]       [ loose chunk        ]
//	  slots, records         slots, records         |    |    |    |
//	  (3 objects)            (3 objects)            e    e    e    e   (2 objects each)
//
// New entries go into a loose chunk. Once enough of its first entries have left the log, they
// become a packed chunk before it. A short session stays as it is, and so does one whose entries
// are trimmed sooner. A block's records never change. An entry that is large, or whose sequence is
// below that of a packed one, stays an object to which the block refers.
//
// A reader gets an equal copy of a packed entry, so it must compare entries by their Pos. One
// that only matches or describes them can borrow them from a [Lender] instead.
//
// # Concurrency
//
// Any goroutine may call the methods of Buffers. A Replay or a Merge belongs to one
// reader. The package calls no protocol code, except an event's AppendKeys and
// AppendKindKeys, a Packer, and the functions that it is given.
//
// Locks are taken in this order, and no more than three at a time:
//
//	Buffers.evict -> shard.mu -> log | record.mu | what Protect and Expire call
//	index.mu -> shard.mu
//	packing.mu -> shard.mu
//
// The alternatives are never held together. Creating or evicting a session needs
// Buffers.evict; all else needs one shard's lock.
//
// # Invariants
//
//   - SESSION-1: an entry is appended to the log and put into its buffer without
//     releasing its shard's lock in between. So a reader that read H = log.Next() and
//     then reads the buffers sees every buffered entry with Pos < H.
//   - SESSION-2: a buffer is ordered by (Sequence, Pos), strictly ascending.
//   - SESSION-3: a buffer drops only its lowest entry, or all of them. So while an
//     entry is held, no entry above it has been dropped. Entries that never arrived are
//     another matter: see Buffers.NoteLoss.
//   - SESSION-4: the keys of a buffer are exactly those of the entries it holds.
//   - SESSION-5: at no moment are there more than Config.Sessions sessions, besides as
//     many that are counted apart, nor a session with more than Config.EventsPerSession
//     entries.
//   - SESSION-6: a session's recency is the Pos of the last entry written to it, so
//     sessions in different shards can be compared exactly.
//   - SESSION-7: a block of the index lists every entry in its range of positions that
//     is still held, by SESSION-1. Entries are always read from the buffers, so trims
//     and deletions need not update the index.
//   - SESSION-8: a packed entry counts as many bytes as before. A new block takes no more
//     memory than its entries count, but for one record. A block keeps the records of
//     trimmed entries only up to minDeadBytes, or 1/deadShare of what its session counted then.
//
// The specification is the relay contract: sections 7 (R160 to R175) and 8 (R190, R192,
// R193), R423 for a replay that trimming overtakes, and R470, R471 and R473 for what
// things cost.
//
// # Rejected designs
//
//   - Prefetching memory within each insert, or for the next 16 entries to be dropped:
//     neither gains beyond the noise. Warm does gain, because it knows a whole batch of
//     new keys.
//   - Slots without pointers in all chunks: they take twice the memory and more CPU time, also
//     in sessions that are never packed.
//   - Blocks that several sessions share: evicting or deleting one would leave its bytes there.
//   - Counting a packed entry's real size: eviction would depend on timing, and a restart would
//     refill fewer events.
package session
