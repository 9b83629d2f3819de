// Package wsframe implements WebSocket framing (RFC 6455, version 13): the
// opening handshake, an incremental frame reader, and frame encoding. It is the
// only importer of gobwas/ws, which provides header parsing, protocol checks,
// masking and close codes. This package adds minimal-length checks (section
// 5.2), size limits enforced from the header, non-blocking reassembly, and
// UTF-8 validation across fragments (with sonic on amd64).
//
// It does no I/O, starts no goroutine and never panics on what a peer sent. It
// marks compressed messages; codec/deflate negotiates and inflates them.
//
// Thread rule: functions are pure. A Reader belongs to one connection and a
// Scratch to one loop; both are loop only.
//
// Byte ownership: input is borrowed until return and is never written to. The
// payload of a Message is borrowed until the next Feed with the same Scratch.
//
// Invariants:
//
//   - WSFRAME-1: a Reader buffers at most twice the payload received for an
//     unfinished message, or 512 bytes if that is more, plus 128 bytes for an
//     unfinished control frame. Declared lengths do not affect this bound.
//   - WSFRAME-2: a Reader between messages holds no buffer.
//   - WSFRAME-3: what a Reader delivers, and the error it ends with, do not
//     depend on how the input was split.
//   - WSFRAME-4: the bytes of a message never exceed the limit that was in
//     force when the header of its last frame arrived.
//   - WSFRAME-5: after an error or a close frame a Reader delivers nothing
//     more.
package wsframe
