// Package client is what all clients of a relay share. Its sub-packages serve
// the commands: cmdline has their common parts, input reads records, and render
// formats events for a terminal.
//
//   - Relay says where a relay is and makes requests. Dial opens a WebSocket,
//     through a forward proxy with CONNECT. No redirect takes the token elsewhere.
//   - WithSilenceTimeout bounds a transfer by the time in which it makes no progress,
//     so a slow link is not taken for a dead one. Relay.Do and Observe report progress.
//   - LoadRoots adds a private certificate authority to the system's.
//   - AnswerError sorts an unexpected answer into Busy, which is retried, and
//     Refusal, which is final. Both carry the relay's reason.
//   - Backoff chooses the wait between attempts. Reconnector also reports
//     outages.
//   - ReadFile, WriteFile and CursorFile keep positions between runs.
//   - LoadLogins and ChangeLogins keep the addresses and tokens of a user's relays.
//     An invitation in place of a token acts as a login that is not saved.
//   - Start runs a step beside its caller. Turns falls back to fewer steps at once
//     where connections are limited.
//   - Inbox passes messages from a reading goroutine to a handling one.
//   - Replay decides whether a replay has come to its end.
//   - Clean makes a peer's text safe for a terminal.
//
// It implements the client side of the relay's contracts and shares only the
// codecs with the surfaces, so that a bug on one side cannot mask one on the
// other.
//
// Thread rule: a Relay is immutable and any goroutine may use it. A Backoff,
// Reconnector or CursorFile belongs to one goroutine.
package client
