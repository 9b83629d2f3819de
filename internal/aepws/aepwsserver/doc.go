// Package aepwsserver implements the aep-0.1 WebSocket binding: sessions, publishing,
// subscriptions and acknowledgements. codec/aepws reads and writes the events,
// and internal/aepws/aepwsstore stores them. In this package "session" always
// means an aepws session.
//
// Opening, closing and timers are a state machine without I/O: session.step
// takes an input and returns the next state and the actions for the caller to
// perform. Other events bypass it: socket.handle asks session.admit and
// dispatches them.
//
// A published event goes to the log's queue. The log's goroutine puts the
// result into the publisher's loopState and wakes the loop, which replies. A
// socket's input is held while 256 events or 4 MiB are unanswered, while the
// log's queue is full, or while the client does not read its replies.
//
// The hub delivers events. It has the tail (the newest events, in memory) and
// one feed per loop. A feed's pass matches each event once against an index of
// filters, builds one batch per group of equal live subscriptions, and writes
// it to each member. A subscription is behind while it replays, has a full
// socket or waits for acknowledgements. Whenever its socket drains, it reads
// from the tail, or from blocks of the log, until it can rejoin its group. In both it
// tests only the candidates that postings give it; engine/postings has the design.
// block.go caches the blocks, and loader.go orders their reading. A subscription's
// backlog takes no memory: it is the group's match count minus its
// own. A window tracks a subscription's unacknowledged deliveries.
//
// An event passes through socket.go, admit.go, publish.go, the store's synced commit,
// hub.go and pass.go. catchup.go serves readers that are behind, and acks.go redelivers.
//
// A batch is compressed at most once for each deflate.Mode, when the first member
// needs it (B5). Replies and redeliveries are never compressed.
//
// No socket copies the text of a large event (stream.LargeFrameBytes). Its frame
// is a header, the shared text, and the subscription's own members (large.go).
// Texts that were read from the log or compressed are found again while any
// socket uses them, so they need no budget, and nobody waits for them. A reader
// looks one up only for an event that it has read itself, and the checks of
// scope and erasure still apply to that event. In the same way, equal deliveries of a
// medium event share their whole frame (medium.go).
//
// A socket's grant gives it a scope: the fleets that it uses. The log stores each
// event's fleet beside its text, and the scope is part of a group's key, so fleets
// cost nothing per delivery. A session.opened with an unverified token holds the
// socket's input, and is handled again after the check.
//
// Thread rule: feeds, subscriptions, sockets, sessions, windows, unackedTables and
// loopStates belong to their loop; loopState.answers has a mutex. Any goroutine
// may use the hub, its cache and the tail, but only the log's goroutine calls append and
// committed. The directory has one mutex per shard, held for one map access.
// retryPlan and sessionSettings are immutable.
//
// Invariants:
//
//   - AEPWS-1: CLOSED and ERROR are terminal: later input is discarded.
//   - AEPWS-2: a connection has at most one close action. It is the last of its
//     step, and the event that must precede it (B43) is in the same step.
//   - AEPWS-3: a session that leaves READY first ends its subscriptions, once
//     (B41, B45), so no delivery follows its final event.
//   - AEPWS-4: a register action is followed by one unregister action, unless
//     the directory refused it or another connection took the session over.
//   - AEPWS-5: time is monotonic: an input older than the previous one gets
//     that one's time. The timer is always set to the future, and in READY
//     never moves earlier.
//   - AEPWS-6: along a window, numbers ascend and attempt counts never rise.
//     Among equal attempt counts, the event sent first is due first.
//   - AEPWS-7: a session's windows together stay within the limit of its unackedTable.
//   - AEPWS-8: a subscription receives events in ascending order, except for
//     redeliveries. If events are dropped, the next delivery says how many
//     (B52, B60).
//   - AEPWS-9: a live subscription has all its group's events below feed.edge,
//     which never decreases.
//   - AEPWS-10: besides replies, a blocked socket queues at most the rest of
//     one frame, or of one redelivery and its announcement (B60).
//   - AEPWS-11: a loop has at most maxReads reads in flight, and at most one
//     queued read per subscription and per connection.
//   - AEPWS-12: a session's scope and rights never change once it is READY (B69).
//   - AEPWS-13: a socket gets a compressed batch from its first frame, in one
//     write. What it does not accept comes later in a new batch.
//
// Decisions where the contract is silent:
//
//   - An invalid envelope is rejected with its own fault, even before the
//     session is READY (B25 before B33).
//   - B31 also applies to a second session.opened: another version or a wrong
//     credential ends the session. Without a session_id it refers to the
//     current session. Its tenant and heartbeat are ignored (B34).
//   - A wrong credential on session.opened is refused even if the handshake had
//     a valid one. A valid one replaces the handshake's.
//   - A close frame is echoed with its code, or with 1002 if the code is
//     invalid.
//   - If the directory is full, the client gets a retryable internal_error and
//     1011.
//   - Sessions of different tenants are different sessions, whatever their ids:
//     a tenant can neither take over nor detect those of another (B44, B46).
//   - Ping and session.heartbeat are sent together, once per interval from
//     READY on (B37, B39). A delayed loop does not make up for missed ones.
//   - An acknowledgement during the back-off still counts: nothing is sent again
//     (B58). A rejection is final at once and makes the dead letter.
//   - An acknowledgement with the event's cursor applies to that number only.
//     Without it, it applies to the oldest event with the id, because ids are
//     unique only per source (B56).
//   - Each token in the header or the query must be valid. A header with another
//     scheme is ignored if the query has a token.
//   - An invalid session_id in the query (B32) fails the handshake with 400.
//   - On session.closed or shutdown, a session waits up to half a second for
//     the results of its publishes. Its subscriptions end at once (B41).
//   - The Pong timeout is suspended while input is held, because that input may
//     contain a Pong (B37).
//   - If the log's queue is full, the append is retried and the publisher's
//     input waits. Other failures are reported as retryable.
//   - A close frame without a code is echoed without one, and counts as 1000.
//   - A subscription that requested no mode counts as best_effort while its
//     whole backlog is. Nothing is dropped up to the last event in another mode
//     (B57, B60).
//   - A stalled subscription skips events once, when its socket takes bytes again.
//     From then on it reads at its own pace (B60).
//   - A best_effort subscription survives the eviction of its next event.
//     Events that are evicted or older than the tail are dropped and reported
//     (B60).
//   - A replay may still get evicted events from memory. Any other subscription
//     ends when its next event (B60) or an event to redeliver (B58) is evicted,
//     even if the event is in memory.
//   - If events are evicted before a delayed loop has matched them, the
//     subscriptions waiting for them end, in any mode.
//   - If reading the log fails, the subscription ends with internal_error. The
//     client may retry from last_cursor.
//   - event.replayed echoes the cursor with its number in canonical form.
//   - A dead letter goes to the subscriptions that name its type. Those that
//     are replaying or backlogged miss it, because it is not in the log (B58).
//
// The contract's rules are cited as B<n>.
package aepwsserver
