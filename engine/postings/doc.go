// Package postings lets a reader who is behind skip the events that cannot match
// its filter. It does no I/O and knows no protocol. This page also explains how the
// packages that use it serve a crowd: thousands of readers who return at once.
//
// Live delivery looks up each event in an index of filters. A reader who is behind
// has its own place and pace, so it does the reverse. Events are divided into
// blocks, and a block's List says which of them have each key. The keys are those
// of the index of filters: hashes of an attribute and its value. A filter gives
// sets of keys, and a matching event has a key from each set. For example:
//
//	type=question   0 2 3 5 6
//	user=a          3 4
//	user=b          6
//
// A reader of the questions of a and b takes the rarer set, the users, and tests
// events 3, 4 and 6. So a crowd costs one build for each block, and then each reader
// a lookup for each block and a test for each candidate. One level of Lists is enough
// because the live window and the cache have fixed bounds: 128 blocks, and about 20.
//
// # The live window
//
// A block is 512 positions of the log (engine/stream/block.go), shared by all loops.
// The first returning reader to pass it builds its List. A reader who finds another
// one building tests each event instead of waiting. The last block is still growing,
// so its List covers a prefix, and is built again once readers have together tested
// as many events beyond it as the block has. Slow readers count an eighth as much, so
// one stalled socket does not make a loop index a flood. A connection with several
// subscriptions tests the union of their candidates (engine/fanout/seek.go).
//
// # The history
//
// Reading and parsing cost more than testing, so a block holds the parsed events of a
// range of batches beside its List (internal/aep/history/cache.go). It is loaded once
// readers have read that range about three times. A lone scan therefore pushes nothing
// out; it searches each text for its filter's strings before it parses. A load holds no
// lock, and others who need the block wait for it, off the loops. The fleet that holds
// most of the cache loses its least recently used block.
//
// The replay buffers (engine/session/index.go) and aep-0.1's log
// (internal/aepws/aepwsserver/block.go) have blocks of their own with the same Lists.
// So do the snapshots of watches (engine/fanout/table.go), and the lists of sessions
// (internal/aep/summary/index.go), whose blocks stay while nobody reads.
//
// # The order
//
// On a loop, live batches come first, and then the readers nearest to the head
// (engine/fanout/ready.go). Each of those needs a step or two, and then costs no more
// than any live reader. A reader who waits for the disk is in none of the loop's queues.
//
// On disk, the reader furthest back goes first (internal/aep/history/order.go). It
// reaches the others, and they pass each block together, so the backlog may be larger
// than the cache. Readers near the head and lone scans have their own shares of the time.
// A reader keeps its rank for a third of the cache, so it needs few jobs. If the backlog
// does not fit, the first of a crowd wait briefly for those who are still connecting
// (internal/aep/history/convoy.go).
//
// Invariants:
//
//   - POSTINGS-1: the candidates include every match, and decide nothing. The reader's
//     filter, fleet, grant and capture level still apply to each. An event without known
//     keys is everybody's candidate, and a filter without keys tests every event.
//   - POSTINGS-2: only readers build. Ingest does not, and nothing is stored.
//   - POSTINGS-3: between its steps a reader needs only its place, so any block may be
//     dropped. Each kind of block has a bound in bytes, and is freed when nobody reads.
//   - POSTINGS-4: skipping hides no gap and revives no event. A List holds no text.
//     A block that holds events is dropped when a deletion, a trim, a restore or known
//     damage reaches it (R3111).
//   - POSTINGS-5: nobody starves. Both orders give a fixed share to those whom they put
//     last, and fleets take turns (R3101, R3113).
//
// Rejected designs:
//
//   - Storing postings: ingest would pay, and keys have a new seed in each process.
//   - Caching parsed events without postings: the cost is still readers times events.
//   - Reading the disk in the order of arrival: a crowd spreads out, and with a small
//     cache each reader loads every block.
package postings
