// Package firehose serves the repository event stream
// (com.atproto.sync.subscribeRepos). Numbers gives numbers that survive restarts
// and are shared with other relays on the store. Producer holds frames until
// their log is synced, then numbers them. Surface has the routes, those of a
// producer in another process among them, and delivers to consumers.
//
// The records of the numbers are behind Marks; the frames are in engine/stream.
//
// Thread rule: every method may be called by any goroutine. Lock order:
// producer, numbers, ring. Join and Phase may be called on a loop, because
// they take no lock that is held during I/O. Numbers are reserved ahead by a
// goroutine of the Numbers, and the producer has one that syncs the log while
// something is held; both have ended when Stop or Close returns.
//
// Invariants:
//
//   - N1: a number is used only when a durable record says that it is taken
//     and no clean mark stands (F25, F28).
//   - N2: numbers ascend; a failed publish uses none.
//   - P1: frames leave in the order in which their calls entered (F44, F51);
//     only other hosts' frames pass those that are held.
//   - P2: a commit's frame is published only when the log is synced through
//     the commit's position (F43).
//
// The contract's rules are cited as F<n>.
package firehose
