// Package codexlink reads what Codex's hooks do not say: it is a second client of
// Codex's daemon, and it finds in a transcript who reviews a turn's approvals,
// whether a command asks for extra permissions, and how a turn has ended.
//
// Codex's windows are clients of one daemon, the app server, which speaks JSON-RPC
// over a WebSocket on a Unix socket. "codex app-server generate-json-schema" prints
// the protocol. It is experimental; this package follows version 0.183.0.
//
// # Invariants
//
//   - CODEX-1 A request gets no reply but [Request.Answer]. The daemon takes an
//     error, even "method not found", for a denial.
//   - CODEX-2 A [Link] is subscribed to a thread only while the thread waits for an
//     approval. The daemon never unloads a thread that has a subscriber, so the
//     session of a closed window would not end. It keeps a waiting thread anyway.
//   - CODEX-3 Only a waiting thread is resumed, and without settings. Resuming loads
//     an ended thread again, and settings would override the user's.
//   - CODEX-4 A [Link] asks for the experimental API. The daemon removes
//     additionalPermissions from the requests to any other client, and still grants
//     them if that client accepts.
//
// Thread rule: all methods may be called from any goroutine.
package codexlink
