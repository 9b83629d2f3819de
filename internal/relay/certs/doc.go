// Package certs holds the certificates of the TLS listener and keeps them current.
//
// [Files] serves a certificate from two PEM files, which package watch follows.
// [ACME] obtains one for each of a fixed list of names, and keeps them in a
// directory. A new certificate applies to the next handshake, and open
// connections are not affected.
//
// Invariants:
//
//   - CERTS-1: GetCertificate never waits for a disk or a network. Handshakes share
//     a few workers, and the authority's own handshake needs one of them.
//   - CERTS-2: a valid certificate is replaced only by another valid one, or by a
//     newer one from the authority, whose clock counts.
//   - CERTS-3: nothing that a client sends causes an order.
//   - CERTS-4: a test binary accepts only an authority on loopback.
//   - CERTS-5: a name places no order during its pause, in this run or a later one.
//
// Package acme speaks the protocol, and each name's goroutine decides when
// (domain.go). The files have the layout of package autocert, which is not used:
// it hides refusals, ignores Retry-After, and discards a new certificate that the
// local clock does not accept.
//
// Thread rule: any goroutine may call any method.
//
// Specification: RFC 8555 (ACME), RFC 8737 (TLS-ALPN-01), and docs/protocols/tls.md.
package certs
