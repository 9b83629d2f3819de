// Package client publishes events to a Sluice relay, follows them, asks people
// questions, and sends and handles commands.
//
// [Connect] returns a [Client]. A [Session] numbers its events, and the client
// keeps each one until the relay has confirmed it. It reconnects, resends and
// renews tokens by itself. [Client.Follow] resumes from its cursor, drops
// repeats and reports gaps. [Client.Watch] keeps a table of the sessions up to date.
// [Session.Release] lets another worker take a session over.
// [Session.Run] publishes the start and end of a turn, and lets a Stop cancel it.
// [Session.Reply] streams text, and [Replies] puts it together again.
// With [Question.Key], the relay keeps a question while no worker runs.
//
// Nothing is redacted. An event with data has the capture level "full" unless
// the caller names another, so a reader with a lower ceiling gets only its
// metadata. The queue is in memory: to keep events, call [Client.Close] or
// [Client.Flush] before the program exits.
//
// The package imports only the standard library, coder/websocket, codec/approval,
// codec/digest, codec/form and the packages below it, and so nothing of the relay.
//
// Thread rule: any goroutine may use a Client, a Session, a Run or a ReplyWriter. One
// mutex guards all their state, and is never held during I/O or a callback.
//
// Invariants:
//
//   - LINK-1: an event leaves the queue only with the pong that follows it, or as
//     refused after it has caused several closes with 1009.
//   - LINK-2: the order of a session's events in the queue is that of their seq,
//     which has no holes.
//   - LINK-3: reading never waits for writing or for a handler, because the relay
//     stops reading from a client that does not read.
//   - LINK-4: an *Error ends the attempts to connect; any other error passes. So does
//     the refusal of a token that can be renewed.
//   - LINK-5: once the queue is confirmed, the socket claims only the names that have
//     an open session or an open question.
//   - LINK-6: a session's waiting text enters the queue before its next event.
//   - LINK-7: only entries that the connection has not written change their places.
//
// The contract is docs/protocols/clients.md.
package client
