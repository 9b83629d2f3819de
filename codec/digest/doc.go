// Package digest computes the digest that binds an answer to the text of its question:
// the SHA-256 of the RFC 8785 form of JSON text (R1730).
//
// Where RFC 8785 gives up, it follows JSON.parse and JSON.stringify: a lone surrogate
// stays an escape, and a number out of range becomes null.
//
// The public client uses it too, so it imports only the standard library.
//
// Thread rule: any goroutine may call its functions. They borrow their input until return.
package digest
