// Package fleetload measures the relay and its peers under the load "teams":
// agents in teams that publish single events, each on its own WebSocket, and
// consumers that follow a session, a team, all questions or everything.
//
// For each server, [Form] and round, [Run] connects the clients once, measures fixed
// rates, and searches for the highest rate at which routine events and questions
// stay within their limits. A deployed server then gets an [Overload]. Last, Run
// measures one step at a [Large] size, and on request the first row of the [Table].
// The report leads with each deployed server's [Standing].
//
// The form [Streams] has another load: agents that send text, each to two viewers.
//
// On request, Run adds variants of the deployed relay: one without a delay, and one
// whose consumers follow over SSE with signed tokens, as the public clients do.
//
// [Neighbours] gives each team its own fleet in a relay as it is deployed. One fleet
// disturbs the relay, and a probe in the calling process times what the others get.
//
// [Serial] profiles the relay under the same events and subscriptions, and adds up
// the steps that only one core can do.
//
// [Board] measures viewers of the session list. It runs in one process.
//
// [Return] measures readers that all come back at once. It runs in one process too,
// with a goroutine for each reader, because each retries and resumes by itself.
//
// The connections are spread over client processes, which run [Client]. An
// event's agent and kind follow from its number, and its intended time from the
// step's start and rate, so the processes share nothing else.
//
// It never starts a server itself (package scenario does) and never touches a
// socket of the usual load (package load does).
//
// Thread rule: Run, Neighbours and Client belong to the goroutine that calls them.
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
package fleetload
