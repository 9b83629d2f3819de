// Package webpush makes the two cryptographic parts of a Web Push request: the
// encrypted body (RFC 8291) and the Authorization header (RFC 8292, VAPID).
//
// It does no I/O. Keys are secrets, so no error quotes one.
//
// Thread rule: any goroutine. A [Recipient] and a [Signer] are immutable.
package webpush
