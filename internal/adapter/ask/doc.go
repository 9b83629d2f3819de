// Package ask puts one question to a person through a relay, and waits for the answer.
//
// The question has a session and a source of its own, and one WebSocket that claims the
// session. Package hooks checks answers and package redact reduces the events, as they do
// for the adapter. Nothing is stored: a relay that has restarted gets the question again
// from memory.
//
// [Kept] leaves the question to the relay instead. It makes the same data, and speaks
// through the Go client's package kept.
//
// Thread rule: any goroutine may call [Run], [Kept] or [Withdraw].
// One goroutine of a call owns the question, so it ends exactly once.
//
// The contract is docs/protocols/ask.md.
package ask
