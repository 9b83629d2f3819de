// Package usersload measures the relay with the settings that "sluice init" and "sluice up" give
// it, and the public clients, beside NATS and Centrifugo and their clients.
//
// A row is a load, the servers that get it and its goals. To add one, list it in [Users.rows]
// or [Users.clientRows]. [Users.LightLoads] are for the README's table.
//
// Thread rule: large events have a thread of their own, which shares nothing with the runner's.
//
// Invariants:
//
//   - USERS-1: a subscriber gets the events of its session once and in order, and no others.
package usersload
