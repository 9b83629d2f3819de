// Package deflate compresses output once for many connections: WebSocket
// messages with permessage-deflate (RFC 7692) and event streams with gzip (RFC
// 1952). It also inflates the messages that clients send.
//
// A batch starts with an empty history, so any connection can receive it,
// whatever it received before. Within a batch, messages refer to earlier ones:
//
//   - A WebSocket may stop anywhere in a batch, but must start at its beginning
//     and skip nothing. Only uncompressed frames may be inserted.
//   - A gzip stream must get the whole batch with nothing inserted.
//
// Breaking these rules yields wrong text without an error.
//
// Clients must compress each message on its own (client_no_context_takeover),
// so an idle connection needs no state in either direction.
package deflate
