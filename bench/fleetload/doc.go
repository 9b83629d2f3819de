// Package fleetload measures the relay and its peers under the load "fan-out":
// agents in teams that publish single events, each on its own WebSocket, and
// consumers that follow a session, a team, all questions or everything.
//
// [Fleet.Benchmark] has a load for each [Form]. In each round it connects the clients to a
// server, measures fixed rates, and searches for the highest rate at which routine events and
// questions stay within their limits. A deployed server then gets an [Overload]. The form
// [Streams] has agents that send text, each to two viewers, and [Distant] adds a slow disk and
// a second fleet to that. One step at a [Large] size is measured once.
//
// The steps of a round are a [Curve], and all curves are the [Results]. The samples are made
// from those, for a live run as for a file that [Upgrade] reads.
//
// [Held] searches the same loads under one bound for all events, and then confirms the rate in a
// long step. [Headline] sends one event at a time to all consumers, and [Audience] adds their memory.
//
// [Serial] profiles the relay under the same events and subscriptions, and adds up
// the steps that only one core can do.
//
// [Age] compares a history that has turned over with an empty one, under a burst and under the
// streams. It also counts the disk's requests for a cold file, and an idle relay's wake-ups,
// and times a garbage collection with full replay buffers.
//
// [Return] measures readers that all come back at once. It runs in one process,
// with a goroutine for each reader, because each retries and resumes by itself. Two of its cases
// are a [Backlog]: readers that pause in a flood, and readers that have missed large events.
// Each gets a new server, so that the peak of memory is the case's own.
//
// The connections are spread over client processes, which run [Client]. An
// event's agent and kind follow from its number, and its intended time from the
// step's start and rate, so the processes share nothing else.
//
// It never starts a server or alternates rounds (package runner does), and never touches a
// socket of the usual load (package load does).
//
// Thread rule: a benchmark serves one call of runner.Run, and belongs to its goroutine. Client
// belongs to the goroutine that calls it.
//
// Invariants:
//
//   - FLEETLOAD-1: a step begins only when every delivery of the previous one has
//     arrived. Otherwise the server and the clients are started again.
//   - FLEETLOAD-2: a rate counts only if no event was lost, repeated, reordered
//     within its session, or sent to a consumer that did not ask for it. A
//     consumer that does not inflate is checked by its number of messages.
//   - FLEETLOAD-3: one stall does not end a search. Unless it runs out of steps, it
//     ends only below a rate that has failed twice.
//   - FLEETLOAD-4: a peer that is reported with a history is measured only after that
//     history has shown the events of the warm-up.
//   - FLEETLOAD-5: a history or a buffer is reported as full only if it has dropped events for
//     space, and the disk's requests only if the measured process has read what the disk has.
//   - FLEETLOAD-6: Held reports only a rate that one step has sustained for its whole length.
package fleetload
