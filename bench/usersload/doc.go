// Package usersload has the light loads of the README's table: a quiet relay, and 100 streaming
// sessions. The relay has the settings that "sluice init" gives its users, and the peers are NATS
// and Centrifugo.
//
// Thread rule: a load belongs to the runner's goroutine.
//
// Invariants:
//
//   - USERS-1: a subscriber gets the events of its session once and in order, and no others.
package usersload
