// Package firehoseserver serves the repository event stream
// (com.atproto.sync.subscribeRepos). Numbers issues sequence numbers that stay
// unique across restarts and across relays that share a store. Producer holds
// frames until their log is synced, then numbers them. Surface delivers frames
// to consumers and serves the routes, including those for a remote producer.
//
// Marks stores the reserved numbers; a stream.Ring holds the frames.
//
// A frame passes through publish.go or batch.go, remote.go (which holds it until /firehose/synced,
// unless it comes from an upstream), release.go and feed.go. Consumers have no queues: a
// Pin for each loop holds frames, up to twice the ring's bounds. A join sets position and
// pin under the ring's lock, before the 101 is written.
//
// A burst takes about two writes for each consumer, because the first frame is sent
// without waiting for more. Prefetching the next consumers' state gains nothing.
//
// Thread rule: any goroutine may call any method. Lock order: producer,
// numbers, ring. Join and Phase may run on a loop, because they take no lock
// that is held during I/O. Numbers has a goroutine that reserves ahead, and
// Producer has one that syncs the log while frames are held. Both have ended
// when Stop or Close returns.
//
// Invariants:
//
//   - FIREHOSE-1: a number is used only after it is durably reserved and the
//     clean-stop mark is erased (F25, F28).
//   - FIREHOSE-2: numbers ascend; a failed publish uses none.
//   - FIREHOSE-3: frames are published in the order of submission (F44, F51);
//     only other hosts' frames overtake held ones.
//   - FIREHOSE-4: a commit's frame is published only when the log is synced
//     through the commit's position (F43).
//
// The contract's rules are cited as F<n>.
package firehoseserver
