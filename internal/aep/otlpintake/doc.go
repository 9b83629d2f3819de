// Package otlpintake turns an OpenTelemetry (OTLP) export into stored AEP events.
//
// # The problem
//
// An export is one HTTP request with a batch of log records or spans. It can be many megabytes,
// which is too much to decode on an event loop. Exporters retry, so the relay must recognize
// records that it already has. AEP events need a sequence number within their session, which
// OTLP lacks, so the relay assigns it. All of that must also work when several exports for one
// session or trace arrive together.
//
// # How it works
//
//	the loop:     read the body                                   submit --> answer
//	                    |                                           ^
//	                    v                                           |
//	a goroutine:     decode --> map to events --> number --> admit -+
//
// A request reads its body into an [Export] on its loop (request.go). The rest is in export.go:
//
//	decode the body
//	wait for earlier exports with the same traces
//	map the records to events, with codec/otlp
//	wait for earlier exports with the same sessions
//	catch up with the history, to learn other nodes' ids and sequence numbers
//	drop the records whose ids the fleet already has, number the others, and admit them
//	on the loop: submit the events to the store
//	once they are stored: answer, remember the spans, and let the next exports go on
//
// The two waits are for FIFO locks on the traces and on the sessions, which the code calls
// turns (turn.go).
//
// Each fleet remembers its latest spans, so that the totals of usage do not depend on where one
// export ends and the next begins.
//
// # Many small exports for one session
//
// Each would wait for the commit of the one before it. So an export that gets its sessions'
// turn also takes the exports that are waiting behind it, and they share a commit (group.go).
//
// # Sharing the CPU and memory
//
// An export's goroutine computes only while it holds one of a few slots, at which the fleets
// take turns. The [Intake] owns the slots, the turns and the memory budget (intake.go). It also
// tracks the grants that have never exported a usable record, to help the operator find a
// misconfigured exporter (unused.go).
//
// # Invariants
//
//   - An export holds its turns until its events are stored or have failed. The fleet remembers
//     its spans only if they are stored.
//   - An export never waits for a turn while it holds a slot.
//   - An Export belongs to its loop, except to its goroutine while that runs, and to its group
//     until the outcome is known.
//
// The contract is docs/protocols/otlp.md.
package otlpintake
