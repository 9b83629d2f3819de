// Package sse implements server-sent events (WHATWG HTML, section 9.2): the
// blocks that the relay writes, the aep surface's event ids and Last-Event-ID,
// and an incremental decoder for clients.
//
// It does no I/O, knows nothing of HTTP framing and starts no goroutine.
//
// Thread rule: functions are pure. A Decoder belongs to one stream and one
// goroutine at a time.
//
// Byte ownership: arguments are borrowed until return; dst is extended and
// returned as by append. What a Decoder hands to its callback is borrowed until
// the callback returns.
//
// Invariants:
//
//   - SSE-1: the Append functions always write whole blocks. No argument can
//     inject a line break or a field.
//   - SSE-2: what a Decoder reports does not depend on how the input was split.
//   - SSE-3: the unfinished line and event that a Decoder holds never exceed
//     MaxLineBytes and MaxEventBytes; its buffers grow with what arrives.
package sse
