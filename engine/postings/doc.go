// Package postings is an inverted index over a block of events. It lets a reader that
// is catching up skip the events that cannot match its filter. It does no I/O and knows
// no protocol.
//
// # The problem
//
// After a network failure or a restart, thousands of readers reconnect at once, each
// with its own filter and its own position in the log. Testing every missed event
// against every filter would cost readers times events, although most filters match few
// events.
//
// Live delivery looks up each new event in an index of filters. That does not help
// here, because these readers are all at different events. So they do the reverse, and
// look up their filter in an index of events. This page also explains how the packages
// that use the index serve such a mass reconnect.
//
// # How it works
//
// Events are divided into blocks. A block's [List] has, for each key, the offsets of
// the events with that key (the key's postings). A key is a hash of an attribute and
// its value, as in the index of filters. A filter yields sets of keys, and a matching
// event has at least one key from each set.
//
//	events of a block --Builder--> List                 filter: questions of a or b
//	                               type=question  0 2 3 5 6
//	                               user=a         3 4   --+
//	                               user=b         6     --+--Select--> 3 4 6
//
// This filter has two sets: the type, and the two users. [List.Select] takes the set
// with fewer postings, the users. So the reader tests only the candidates 3, 4 and 6.
// Each reader does this:
//
//	for each block from the reader's position to the newest:
//		if the block has no List, and building one is worthwhile:
//			build it, for all readers to share
//		for each candidate (or each event, if there is no List):
//			if the filter matches the event, send it
//
// A mass reconnect thus costs one build for each block. Each reader then pays a lookup
// for each block and a test for each candidate. One level of Lists is enough, because
// the log in memory has at most 128 blocks, and the cache of stored events about 20.
//
// # Recent events, in memory
//
// A block is 512 positions of the log (engine/stream/block.go), shared by all event
// loops. The first reconnecting reader to pass a block builds its List. A reader that
// finds a build in progress tests each event instead of waiting. The last block is
// still growing, so its List covers a prefix. It is built again once readers have
// together tested as many events beyond that prefix as the block has. Tests by slow
// consumers count an eighth as much, so that one stalled socket does not make a loop
// index all the events of a noisy publisher. A connection with several subscriptions
// tests the union of their candidates (engine/fanout/seek.go).
//
// # Older events, on disk
//
// Reading and parsing cost more than testing, so here a block caches the parsed events
// of a range of stored batches beside its List (internal/aep/history/cache.go). It is
// loaded once readers have read that range about three times. A single scan therefore
// evicts nothing from the cache; it searches each event's text for its filter's strings
// before it parses. Loading holds no lock, and other readers that need the block wait
// for it, off the event loops. When the cache is full, the fleet (tenant) that holds
// most of it loses its least recently used block.
//
// # Other users
//
// The replay buffers (engine/session/index.go) and aep-0.1's log
// (internal/aepws/aepwsserver/block.go) have blocks of their own with the same Lists.
// So do the snapshots of watches (engine/fanout/table.go), and the lists of sessions
// (internal/aep/summary/index.go), whose blocks are kept even while nobody reads.
//
// # Which reader goes first
//
// On an event loop, live deliveries come first, and then the readers nearest to the
// newest event (engine/fanout/catchup.go). Each of those needs only a step or two to
// catch up, and then costs no more than any live reader. A reader that waits for the
// disk is in none of the loop's queues.
//
// On disk, the reader furthest behind goes first (internal/aep/history/order.go). It
// catches up with the others, and they then pass each block together, so each block is
// loaded once even if the backlog is larger than the cache. Readers near the newest
// event, and single scans, have their own shares of the time. A reader keeps its
// priority until it has read a third of the cache's size, so it needs few jobs. If the
// backlog does not fit the cache, the first readers to reconnect wait briefly for those
// that are still connecting (internal/aep/history/convoy.go).
//
// # Invariants
//
//   - POSTINGS-1: the candidates include every match, but being a candidate grants
//     nothing. The reader's filter, fleet, grant and capture level are still checked
//     for each. An event without known keys is a candidate for every reader, and a
//     filter without keys tests every event.
//   - POSTINGS-2: only readers build Lists. Ingest does not, and no List is stored.
//   - POSTINGS-3: between its steps a reader needs only its position, so any block may
//     be dropped. Each kind of block has a bound in bytes, and is freed when nobody
//     reads.
//   - POSTINGS-4: skipping never hides a gap, and never brings back a deleted event. A
//     List holds no text. A block that holds events is dropped when a deletion, a trim,
//     a restore or known damage affects it (R3111).
//   - POSTINGS-5: no reader starves. Both orders reserve a fixed share of the time for
//     the readers that they put last, and fleets take turns (R3101, R3113).
//
// # Rejected designs
//
//   - Storing postings: ingest would pay for them, and keys are hashed with a new seed
//     in each process.
//   - Caching parsed events without postings: the cost is still readers times events.
//   - Serving disk reads in the order of arrival: the readers drift apart, and with a
//     small cache each of them loads every block.
package postings
