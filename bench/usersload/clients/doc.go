// Command clients publishes or follows one session with a public Go client, for the benchmark in
// package usersload. The programs beside it do the same in JavaScript and Python:
//
//	PROGRAM sluice|nats|centrifugo publish|follow HOST:PORT
//
// Each prints "ready", or exits with code 3 if its client or runtime is missing. A publisher then
// reads lines of "COUNT RATE", where a rate of 0 means a burst. For each, it sends that many
// numbered events, and prints "done" when the server has confirmed them. A follower prints "done"
// after the last of those events, and fails if a number is not the next.
//
// It imports only engine/client of this module, so that it also builds in an older release's tree.
//
// Thread rule: one goroutine publishes, or handles the events.
package main
