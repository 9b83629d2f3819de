// Package firehose implements the frames of the repository event stream
// (com.atproto.sync.subscribeRepos). It encodes, validates and renumbers frames
// from producers and upstream hosts, and checks the structure of commits. It
// does no I/O and keeps no connection, log or account state.
//
// Commit, Sync, Identity and Account are messages to publish: Check validates
// one (F14) and Append encodes it. A Scanner reads a message into a Frame,
// which aliases the message and keeps all fields, including unknown ones.
// Frame.Append writes it with a new sequence number (F61). Frame.Validate
// checks its values (F75), and Scanner.Verify the structure of the embedded CAR
// (F66).
//
// A rejected message yields a ScanError, which says whether to disconnect or
// skip the frame. Frame.Seq of a skipped frame is set if it could be read, so
// that the host's cursor can advance.
//
// Where the contract is silent, this package decides:
//
//   - A missing or non-integer op in the header is bad framing. A t that is not
//     text counts as missing.
//   - An upstream frame is skipped if it lacks a field that the relay needs:
//     seq; repo or did; rev of #commit and #sync; active of #account; name of
//     #info; error of an error frame. The syntax of repo, did and rev is
//     checked. Other missing fields, times and names are left to
//     Frame.Validate.
//   - A null optional field counts as absent, and stays until OmitNulls. The
//     only required fields that may be null are since and ops.cid. Unknown
//     fields may have any value.
//   - A producer may set rebase, tooBig and blobs, which are deprecated but
//     legal.
//   - A body with more than dagcbor.MaxFields fields is skipped.
//   - A commit block must have sorted keys, because a consumer that re-encodes
//     it would otherwise get a different hash. A CAR header need not. A #sync
//     may carry more blocks than the commit.
//
// Thread rule: a Scanner belongs to one goroutine at a time. A scanned Frame
// may be passed to another goroutine with its message; all its methods except
// SetAccount are read-only. Everything else is pure.
//
// Invariants:
//
//   - FIREHOSECODEC-1: a message is never modified, and a Frame borrows it
//     until it is scanned into again.
//   - FIREHOSECODEC-2: what Append writes is canonical (F10) and has its fields
//     in the order of F14, whatever the order of the input.
//   - FIREHOSECODEC-3: a Frame that is appended with a number and scanned again
//     has the same fields and that number.
//
// See rules F8 to F75 of the firehose contract.
package firehose
