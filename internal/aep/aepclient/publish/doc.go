// Package publish sends events to a relay: lines of JSON by HTTP or over a
// WebSocket, and single commands to agents.
//
// Package input turns each record of the input into one line.
// This package groups the lines into batches, retries each batch until the relay
// confirms it, and reports refused lines. Over HTTP it leaves all validation to
// the relay. Over a WebSocket it checks only that a line is an event with an
// id, not a protocol frame.
//
// Over HTTP it sends one request at a time on one connection, so that events
// stay in order (R79), and reads the next batch meanwhile. After no response or
// a temporary error it resends the same bytes. Only a session's buffer drops
// such repeats (R161): live subscribers (R190) and the history get each copy,
// so readers must drop them by source and id. The relay refuses a batch
// as a whole (R71) and names the first bad line; that line is reported and the
// others are resent. Other relays may answer 207 with a result per line. If
// that report is unclear, the batch is halved until each line has its own
// response.
//
// Over a WebSocket events are not acknowledged, but messages take effect in
// order and replies keep that order (R309, R329). A ping after each batch
// therefore acts as a barrier: its pong means that every earlier event was
// accepted or refused, and the errors before the pong refer to those events.
// Batches without a pong are resent on the next connection. A rate limit or a slow
// link delays the pong, so a batch is sent in the parts that a transport.Window takes.
// If the relay refuses a line at its rate limit instead, sending goes back to that
// line (rate.go).
//
// A caller that keeps its
// events can also get each pong's cursor, and ask later whether the relay has lost
// them (cursor.go).
//
// Thread rule: Run and Command may be called from any goroutine; the callbacks
// of one call come one at a time.
//
// Invariants:
//
//   - PUBLISH-1: a batch is abandoned only with an error, and counts as
//     accepted only after a 202, a 207 report or a pong.
//   - PUBLISH-2: lines of one input are sent in the order read, and a bounded
//     number of batches is held: two by HTTP, eleven by WebSocket.
//   - PUBLISH-3: a refused line is reported once, and the rest of its batch is
//     still sent.
//   - PUBLISH-4: a line that is refused for a temporary reason counts as neither
//     accepted nor refused, and no later line counts before it.
//
// Rule numbers are those of the relay's wire contract.
package publish
