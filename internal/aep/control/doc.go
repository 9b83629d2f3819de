// Package control finds the target of a command, and knows the claims of all nodes.
//
// In a cluster, claims stay on their node. A [Router] asks the other nodes, off the
// loops (router.go):
//
//   - command.go: who claims a session, and would they deliver this command?
//   - roster.go, rowclaims.go, listclaims.go: what do they claim, for a roster or a list?
//   - claimsync.go: what has changed, once a tick while somebody watches?
//
// It also tells the summaries which sessions are claimed (protect.go).
//
// Nodes of different versions exchange these messages as gob, so fields may be added
// but not renamed.
//
// It reads no command's data, and knows a socket only as a hub.Claimant. The steps of one
// command, which belong to its sender's loop, are in package aepserver.
//
// Thread rule: any goroutine. A method that asks other nodes says that it blocks.
//
// The contracts are docs/protocols/aep-delivery.md and history.md, section 2.
package control
