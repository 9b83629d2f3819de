// Package entry turns AEP events into entries of the engine's log, and entries into frames.
//
// # The problem
//
// The engine delivers entries without knowing any protocol, and all fleets (tenants) share one
// log. Subscribers want the same event in different encodings: for WebSocket or SSE, at
// different capture levels (how much content they may see), with or without a cursor. Encoding
// it for each subscriber would be too slow, and no subscriber may get another fleet's event.
//
// # How it works
//
//	aep.Event + fleet + cursor --> stream.Entry --> the engine's log
//	                                                      |
//	aep.Filter + fleet --> selector --------------------> match
//	                                                      |
//	wire format + capture ceiling --> form -------------> frame --> subscribers
//
// The engine calls this package for each entry:
//
//	AppendKeys: the event's index keys, which find candidate subscriptions (entry.go)
//	Match: is the event in the subscription's fleet, and does it pass? (selector.go)
//	Resolve: map forms that give the same bytes to a single form (forms.go)
//	AppendFrame: encode that form, once for all its subscribers (forms.go, frames.go)
//
// An entry holds the event, the key of its fleet and, with a history, its cursor. The package
// knows no grant or socket, and its only state is a table that interns large filters
// (shared.go).
//
// A small event takes nearly twice the size of its text in memory, because the table of its
// attributes, its struct and its entry are kept too. stream.Entry is exported, so it cannot
// shrink.
//
// # Entries that are not events
//
// The log also holds rows, which are changes of the session list. Code that reads the log must
// expect [EventOf] to return nil.
//
// # Invariants
//
// An entry is immutable once it is appended, so any goroutine may use it.
//
// The replay buffers pack old events into records without pointers (record.go).
//
// An entry and its event are one allocation. Whatever keeps an event after its entry has left the
// buffers keeps a clone. Otherwise the entry would stay alive, and no budget would count it.
//
// # Rejected designs
//
//   - Writing the fleet into each event when it is admitted: every reader's bytes and
//     the history would change.
//   - Fewer pointers in an entry, or all of them side by side: a collection gains 1 % at most.
//     Its time goes into one cache miss for each object, not for each pointer.
//   - A lower GOMAXPROCS, which leaves the collector fewer idle workers: events wait somewhat
//     less during a collection, but the relay takes a tenth more CPU time.
//   - Huge pages for the heap: ingest gains about 8 %, but Go has no supported way to
//     ask for them. The kernel's transparent_hugepage setting decides.
//   - Allocating entries 32 at a time: no measurable gain.
package entry
