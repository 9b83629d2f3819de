// Package control finds the connection that a command must go to, on any node.
//
// # The problem
//
// A command, such as a cancel or the answer to a question, names a session. It must reach the
// one WebSocket that claims that session (its claimant), and no other. In a cluster, that socket
// may be on another node. Claims last only as long as their connections and are not stored in
// the history, so each node knows only its own.
//
// # How it works
//
// A [Router] asks the other nodes, on goroutines other than the event loops (router.go):
//
//	sender's node                                       other nodes
//	FindInCluster ------ who claims this session? ----> FindClaimants
//	CheckClaimants
//	(package aepserver stores an audit copy)
//	Forward ------------ deliver this command --------> ConfirmClaimant --> the socket
//
// The steps for one command are (command.go):
//
//	count the claimants that the sender's grant may reach, on all nodes
//	if there is none, or the sender may not act for the session's owner: refuse
//	if there are several: refuse, and ping them so that dead connections lose their claims
//	if the claimant does not support the command: refuse
//	deliver it, at most once; after any wait, check the claim again first
//
// Package aepserver drives these steps on the sender's loop. This package reads no command's
// data, and knows a socket only as a hub.Claimant.
//
// # Lists of claims
//
// A roster (the list of connected agents) and a list of sessions ask the other nodes for their
// claims on demand (roster.go, rowclaims.go, listclaims.go). While a client watches the session
// list, the node instead keeps a copy of the others' claims, and polls for changes once a tick
// (claimsync.go). The router also tells the summaries and buffers which sessions are claimed,
// so that they keep those in memory (protect.go).
//
// # Nodes of different versions
//
// The messages between nodes are encoded with gob, which matches fields by name. So fields may
// be added but not renamed.
//
// # Invariants
//
//   - A forwarded command is never retried, so it is delivered at most once.
//   - Any goroutine may use a Router. A method that waits for other nodes says that it blocks,
//     and must not be called on a loop.
//
// The contracts are docs/protocols/aep-delivery.md and history.md, section 2.
package control
