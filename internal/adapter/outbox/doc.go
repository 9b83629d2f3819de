// Package outbox stamps the events of one tool, logs them on disk and sends them
// to a relay over one WebSocket.
//
// The log is a private directory of segments: numbered files that each hold JSON
// lines of one session. Appending writes to a file without syncing it, so an
// event survives the death of the process. Events that still wait for the relay
// are synced in the background, and stay in memory until then (sync.go). A segment
// gets no more lines after a restart or a failed append, so a torn line can only be
// its last, and is ignored.
//
// The file state.json records how much of each segment the relay has
// acknowledged, with the last cursor and boot id. It is saved in the background.
// If it is stale or lost, events are sent twice, with the same ids.
//
// Package publish does the sending. Each connection claims the open sessions in
// its hello and reads the log from the first unacknowledged event. If the relay
// says that the cursor is lost, the whole log is sent again. Without a cursor, a
// new boot id, or none, has that effect.
//
// Package publish sends in the order in which it reads, so it gets only about a second's
// worth of events at a time (reader.go). The rest waits in the log, where a session with a
// question can pass the others (priority.go).
//
// Open questions, and the events that end a question, a run, a pause or a session,
// also stay in kept.json, which outlives the segments (resend.go). Each connection
// resends the questions, and the endings follow a lost cursor.
//
// If the user has allowed content for one relay only, the file content-for names
// it, and opening the log for another rewrites it without content (consent.go).
//
// Thread rule: all methods may be called from any goroutine. The one mutex is
// never held during network I/O, a sync or a callback of Config.
//
// Invariants:
//
//   - OUTBOX-1: (epoch, seq) rises within a session (AEP-0001, section 7). A
//     session gets a new epoch after a restart and after its log was removed.
//   - OUTBOX-2: only a pong that follows an event acknowledges it, and not if the
//     relay has refused the event for a temporary reason (PUBLISH-4).
//   - OUTBOX-3: the log is bounded. Acknowledged segments are evicted first, and
//     the loss of an unacknowledged event is counted and logged.
//   - OUTBOX-4: the id of each of the latest maxUsage usage events is in state.json or
//     in its segment, so the one write that logs a request also marks it as logged.
//   - OUTBOX-5: a session's events are sent in order: those that only kept.json has, then
//     its segments from the oldest.
package outbox
