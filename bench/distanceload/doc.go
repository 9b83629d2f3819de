// Package distanceload measures the relay at the distances of a real deployment: a disk that
// syncs slowly, a NATS in another zone, and clients behind a far or slow link.
//
// It has two kinds of load. In a traffic, sockets publish to some fleets, one reader follows
// each fleet, and questions are asked meanwhile. In a backlog, one reader fetches a history,
// beside a plain TCP copy of as many bytes. Package server makes the distances.
//
// It does not use package load's clients, whose publishers follow a schedule: here the server
// sets the pace, and the few readers can have a goroutine each.
//
// Thread rule: each connection has its goroutines, which share only atomic counters.
//
// Invariants:
//
//   - DISTANCE-1: a reader gets the events of each of its fleet's sessions once and in order,
//     and no others. After the publishers stop, it gets all that the server owes it.
package distanceload
