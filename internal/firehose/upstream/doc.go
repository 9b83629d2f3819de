// Package upstream follows other hosts' firehose streams. It connects, checks
// each frame, and hands the accepted ones to the producer for renumbering. It
// keeps a cursor per host and the latest state per repository (F53 to F78).
//
// It owns the host rows and a bounded cache of repository rows, and decides
// when to write them to the Store. It never numbers a frame, talks to a
// consumer or runs on a loop. Crawl requests and signature checks are not
// implemented.
//
// Decisions where the contract is silent:
//
//   - A connection makes progress (F78) when a published or dropped frame moves
//     its host's last_seq.
//   - If a new connection brings lower numbers, last_seq follows them, because
//     the host has restarted its sequence.
//   - disconnect and unban make a host offline until connect or the next start,
//     and keep its cursor. A configured host is connected at every start,
//     unless the operator banned it.
//   - A stored host without a cursor counts as followed before, although the
//     earlier run may never have reached it. Its first connection tells a gap.
//   - A refused frame is skipped, whatever is wrong with it. If its number cannot
//     be read, the cursor passes it with the next frame.
//   - Relays that share a store each follow all hosts. They read each other's
//     operator decisions before every periodic write. A revision that the other
//     relay stored does not make a commit a repeat here (state.Repo.Foreign).
//   - Redirects are not followed: the operator named another host.
//   - A frame that exceeds FIREHOSE_MAX_FRAME_BYTES after renumbering is
//     dropped (F17).
//   - The row of a repository is made by its first #commit, #sync or #account,
//     or by a takedown. #identity makes none.
//
// State is stored late on purpose. Changes are snapshotted every half interval
// and written half an interval later. Consumers have that long to receive the
// frames before a cursor reaches the disk, so that killing the process loses
// them nothing. For the same reason a lost connection triggers no write (the
// next one uses the cursor in memory), and no cursor is written just after a
// start (Config.Grace), while consumers are reconnecting.
//
// Thread rule: every method may be called by any goroutine. Each host has one
// goroutine, which reads, checks and publishes one frame after the other, and
// others that ping and look for a cursor while it is connected. One more writes
// the state. While publishing blocks, nothing is read. Publish, Gap and the
// Store's methods may block, and are called without the lock that Stats takes.
// The manager's mu guards hosts and repositories, with a striped lock per
// repository. Lock order: admin, stripe of a DID, writing, mu.
//
// Invariants:
//
//   - UPSTREAM-1: a host's last_seq is that of its last processed frame, and
//     its frames are processed in arrival order (F63, F65).
//   - UPSTREAM-2: between reading and updating a repository's state, no other
//     frame of that repository is published (F64).
//   - UPSTREAM-3: each write is a consistent snapshot of cursors and
//     repositories. Stored state always belongs to a published frame.
//   - UPSTREAM-4: unstored cache entries are never evicted. Their number is
//     limited, and readers wait at the limit.
//   - UPSTREAM-5: a failed publish is retried, never skipped.
//   - UPSTREAM-6: a gap is told before any frame that follows it, and before the
//     cursor passes it (F72).
//
// The contract's rules are cited as F<n>.
package upstream
