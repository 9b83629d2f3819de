// Package cluster joins relays through NATS JetStream. It is the only package
// that imports nats.go.
//
// It owns:
//
//   - Log: a history.Log in one stream with one subject. A group is a message,
//     and a batch of several groups is published atomically.
//   - Checkpoints: chains of messages in the same stream, which one node writes
//     and renews before the stream drops them.
//   - The bucket: a history.Bucket in a key-value bucket, which retention does not
//     touch. An item is a head, and chunks if it is large. Only the head is ever
//     replaced, by a compare-and-set, so a write shows whole or not at all.
//   - Records: history.Records in a second bucket, which the first write creates.
//   - Nodes: the list of live nodes, made from the heartbeats in the stream, and
//     requests between nodes.
//
// Heartbeats and transient groups expire early and leave holes in the numbers.
// To tell those from lost events, the nodes keep a durable message in the stream:
// an empty anchor if there is no recent event. The stream's first number then
// passes a follower only when the stream is trimmed or purged.
//
// The boot id comes from the stream's metadata: an id chosen at creation, and a
// generation that the nodes raise when they find the stream restored. They then
// store a marker, which readers report as a gap. A restore while no node runs
// goes unnoticed.
//
// An append without an answer is never repeated as it is: Settle ends it, and the
// journal then sends what the stream lacks (settle.go).
//
// A trouble with NATS must end without a restart. The client of nats.go does not ensure that: it
// closes for good at some errors, and repeats a refused subscription only when it reconnects. So a
// connection replaces such a client (replace.go), and asks whether NATS has given back a right or
// a limit (recheck.go).
//
// A slow link must not look like a dead one. So a connection lives while bytes
// move (link.go), transfers are sized by what the link has carried (gauge.go), and a
// request's timeout leaves out its time on the link (request.go).
//
// A Log does not follow with nats.go's ordered consumer, which hides trimmed,
// shortened and recreated streams, and was silent for up to 37 s after a
// failover.
//
// Thread rule: a Log may be used from any goroutine. Its methods wait for the
// network, so a loop never calls them. One mutex guards the list of nodes, and
// one the turns at saving; the second may be held while the first is taken. The
// connection's mutex comes before those of its client, its backoff and its log.
package cluster
