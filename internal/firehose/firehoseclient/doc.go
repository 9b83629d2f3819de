// Package firehoseclient consumes and publishes the repository event stream
// (com.atproto.sync.subscribeRepos). It follows a stream across disconnects and
// restarts of either side, and posts frames to a relay.
//
// Follow owns the connection, the cursor from which it resumes and the cursor
// file. It never prints: frames and notices go to a Sink. Line makes a frame
// readable, Splitter and Lines take the frames of a file apart, Publish posts
// them.
//
// Resuming: a connection resumes after the number of the last delivered frame
// (F24). A frame whose number does not exceed the connection's last is dropped
// and reported (F60). After #info OutdatedCursor the numbers may restart,
// because a relay that lost its state sends everything it holds (F26). A
// malformed frame is reported and skipped; one truncated by a disconnect is
// fetched again.
//
// Publish has one request in flight, and the frames that arrive meanwhile share
// the next. A frame is sent again only if the relay cannot have accepted it: after
// 503, 429, a failure to connect, or the refusal of a whole batch.
//
// Memory is bounded for a frame and its copy, the inbox (client.InboxBytes plus
// one frame), the backlog of Publish, a response body and the notices about bad frames.
//
// Thread rule: Follow and Publish call the Sink and callbacks only from the
// caller's goroutine. Follow's goroutines exit before it returns; Publish's
// exits when its pending Read returns. A Splitter or Lines belongs to one
// goroutine.
//
// Invariants:
//
//   - FIREHOSECLIENT-1: a number is written to the cursor file only after the Sink was
//     flushed with its frame in it.
//   - FIREHOSECLIENT-2: the cursor never passes a frame that may still come.
//   - FIREHOSECLIENT-3: no byte of a frame reaches a notice, an error or a line unescaped.
//
// Rules are cited as F1 to F71 of the stream's contract.
package firehoseclient
