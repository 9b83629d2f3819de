// Package kept asks and withdraws questions that a relay keeps under a key. The Go client
// and "sluice ask" share it, and each brings its own [Link]. Programs use package client.
//
// Thread rule: any goroutine may call [Ask] or [Withdraw], each call with a Link of its own.
//
// Invariants:
//
//   - KEPT-1: all requests of one Ask name the same taker, and no other call does. So a
//     retry gets the answer that a lost response had.
//   - KEPT-2: only Withdraw ends a question.
//
// The contracts are docs/protocols/kept.md and docs/protocols/clients.md.
package kept
