// Package fanout moves entries of the log to the connections of one loop, in
// batches. It owns members, groups, the selector index, lag and replay, and each
// connection's one output order. It knows no protocol and no reactor: selectors
// and frames come through interfaces, sockets are a loop.Transport.
//
// A Set is the state of one loop. It reads the log from its cursor: the index
// finds the groups that an entry touches, and each adds a record to its next
// batch, a pending. A pending is due at once, or after its subscription's delay
// (delay.go). When its turn comes it is sealed, and the same bytes are written to
// each member (send.go). Each turn matches first and then writes, urgent batches
// before routine ones, so a busy loop makes larger batches by itself. A Member is
// one connection:
//
//	Idle -> CatchUp -> Live -> CatchUp -> ... -> Ended
//
// In CatchUp it replays from the session buffers and then reads the log by
// itself, one window at a time and only as fast as its socket accepts. When it
// reaches the loop's cursor, it joins the group with the same subscriptions.
// Any change to its subscriptions sends it back to CatchUp. After a short write
// a live member lags: it keeps its offset in the batch and queues references to
// later matches. Member has a worked example.
//
// Whenever a member reads the log by itself, it skips what it cannot select (seek.go), and
// the nearest are fed first (ready.go). Package postings explains both.
//
// Bytes are "owed" when they are accepted for a peer but not yet written to the
// kernel. A member is stalled when its socket has accepted nothing for
// Limits.StallAfter. Only a stalled member has events shed, or is cut
// (disconnected) for the size of its queue. Any other member whose queue is
// full is paced: it goes back to CatchUp, and is cut if the log overtakes it.
//
// Replay and live are divided by one position H, read when a subscription is
// registered: what the buffers hold below H is replayed, what the log holds
// from H on is live (R192). A Resume moves H back in the log, or merges the
// buffers in arrival order. A Plan may replay other buffers than the Set's, and
// may hide sessions from its reader (Permit).
//
// A subscription with a Cursor has an Archive instead of a Plan: its owner supplies
// all that precedes the log, and again whenever the log overtakes it.
//
// A Mirror follows a state: a snapshot, sent in pages that equal mirrors share, and
// then the entries that change it. If its member falls behind, it lapses, and starts
// again from a new snapshot. Its batches are larger, and are written after events.
// Behind a backlog of events it reads the log by itself, and so passes them (ahead.go).
// A Table makes snapshots with postings, so that mirrors that all differ stay cheap.
//
// An Output is a sequence of whole frames: replies, urgent frames and the last
// frame go in between frames. Replies keep their own order.
//
// Members with the same Coding form groups of their own. Such a group's batch is
// encoded once, in units that each start with an empty history. A unit of one
// frame is cached in its entry for all loops. Lagging members get whole units, or
// else uncompressed frames. Other frames are never compressed, so they may go
// inside a unit; with a StreamEncoder they are stored between units instead.
//
// A group below Coding.MinMembers gets units of one frame if all loops together
// are likely to have that many such members.
//
// Doorbell: a set becomes active before it reads H, and the loop clears its
// pending flag before it reads the log's next position. So an append that is not
// in the replay sees the set active and rings.
//
// A Waker rings only the loops that have indexed one of a new entry's keys, or
// have a selector without keys. It records its findings, so matching skips other
// entries unread. One lock orders routing and index changes: an entry is either
// routed with a new group's keys, or read by that group's loop unaided. A loop
// also wakes when a member parks, and after each eighth of the log's window. So
// a sleeping loop's cursor trails by up to an eighth of the window, and
// whatever waits for that cursor must ring. The table of keys has a mutex per
// 64 loops, which is taken with no other lock.
//
// A set whose groups all have a delay dozes while it has batches waiting: routine entries do
// not ring it, and it reads them at its next beat, on which its timers also fall (doze.go).
//
// The owner may say that an entry belongs to a flood. Its batches then have no priority, and
// its publisher can wait until they are written (flood.go). A set also tells all publishers to
// wait while it is behind (behind.go). Where they do, matching goes on past a full batch,
// which is then written in pieces (surplus.go).
//
// Thread rule: everything is loop only, except Waker.Wake, Set.Active, Set.NoisyFrom,
// Set.BehindFrom and Set.Reached. If a selector or an event panics, only the members
// of the affected group are ended.
//
// Specification: the relay contract, sections 8, 12.4 (R324 to R329) and 15, and
// the contract of the delay.
//
// Invariants:
//
//   - FANOUT-1 (CORE-2): a subscription receives each selected entry once and
//     in order (session order for replay, ingest order for live and Resume), or
//     a gap, shed events or a cut is reported. A subscription whose replay is
//     interrupted receives nothing more. A member in CatchUp skips withdrawn
//     entries without a report.
//   - FANOUT-2 (CORE-4): a set checks the clock every LookWrites writes, every
//     few hundred selectors and after each compressed unit; a catch-up checks it
//     after each window. Rounds over the members that are behind copy no list.
//   - FANOUT-3 (CORE-5): a member holds at most HardBytes plus one item, one window
//     and one page; SoftBytes of other frames; one cursor per session in a Resume;
//     2,048 positions, of which it reports 1,024; and 256 ended subscriptions
//     that wait for their last events. Queueing a frame takes constant time.
//   - FANOUT-4 (CORE-7): an event that may not be shed is delivered, or the
//     member is cut and its owner notified. For each subscription and session,
//     Delivered returns the last event that was at least partly written: a
//     partly written frame is always finished.
//   - FANOUT-5: a peer receives a unit from its first frame on, with none skipped
//     and nothing compressed in between. A unit holds only frames that each of
//     its recipients may see.
//   - FANOUT-6: a group has at most one open and one sealed batch. Matching waits
//     while an open one is full and may take no surplus, or one is a quarter of the
//     window behind.
//   - FANOUT-7: a mirror's queued entries are dropped before its member is shed,
//     paced or cut, and those in the log never keep a blocked member from skimming.
//     Its frames may pass events, but never each other.
//   - FANOUT-8: a member that keeps more than OrdinaryBytes is charged to its owner's
//     account until it ends. Equal lists of subscriptions are charged once.
//   - FANOUT-9: each distance of members in CatchUp, the checks for stalls and skimming
//     each go first at least once in eight rounds of chores. Within a distance, accounts
//     take turns, and an account's members are fed in the order of their arrival.
//
// Surprises:
//
//   - A batch of one frame is the entry's own bytes, so Batch.bytes must not be
//     reused.
//   - A member that joins a group, or gets a reply, needs only the later records
//     of the group's open batch. It gets those in a batch of its own.
//   - A member that leaves goes back to the first record that it has not got. Its
//     slot is a tombstone until the sealed batch is written.
//   - A lagging member is still matched with its group; it has only left the
//     batch.
//
// Rejected designs:
//
//   - Positions per connection and delivery: 10,000 map writes for one event.
//   - Sending a whole group's waiting events for one member's reply: one client
//     could end the delay of 255 others.
//   - A cursor per subscription: two subscriptions of a connection would lose
//     ingest order (R193).
//   - Continuing an overtaken reader without a Cursor from the session buffers:
//     events without a sequence are not buffered and would vanish (CORE-7).
//   - A Bloom filter of each loop's keys: keys could not be removed, and the
//     exact table causes under 1 % of the waiting for locks.
package fanout
