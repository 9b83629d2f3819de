// Package syncserver implements the HTTP API of the encrypted sync relay.
// codec/syncwire encodes and decodes the bodies, and internal/sync/syncstore
// stores the data and enforces the storage rules.
//
// It owns the paths /v1/ and /health, and both under each base path (S2) and
// under /register/TOKEN (S54). It decides everything on them: methods, CORS,
// errors, authentication.
//
// Nothing here blocks a loop. Bodies are parsed on their loop as they arrive,
// and the store is read in jobs. Writes go to the store's queue, whose writer
// posts the result back to the loop. Success is reported only after a durable
// commit (S25).
//
// A push (push.go) keeps 1 MiB in memory and the rest in a spool file. It shares a commit
// with others, each under a savepoint, and then wakes the owner's long polls (waits.go).
// A read's snapshot ends before its response is sent.
//
// Thread rule: Serve is called on the loops; a request, a body and a waiter
// belong to the loop of their connection. Notify, StopWaiting, Owns and Counters
// may be called by any goroutine. Loops share the per-address quotas and the
// list of waiters, by owner. The list's mutex is held for a walk of one list
// and never during anything that blocks.
//
// Invariants:
//
//   - SYNC-1: a body's memory counts against the relay's budget, and its spool
//     file against the spool quota, as long as the body, a job or the store
//     refers to it. Both are released exactly once.
//   - SYNC-2: authentication comes first. Once a body has named its owner, an
//     error in it is reported only if the token matches or the owner is not
//     registered yet (S16).
//   - SYNC-3: a waiter is registered before its page is read, so it never
//     sleeps through a commit (S52). It is always registered, queued for a
//     read, reading or finished.
//   - SYNC-4: a page or chunk being sent to a slow reader holds memory but no
//     store resources. A large one counts against the relay's budget until it
//     is sent or the reader disconnects, and their total is bounded.
//
// The contract's rules are cited as S<n>.
package syncserver
