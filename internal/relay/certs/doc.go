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
//   - CERTS-2: a valid certificate is replaced only by another valid one, or by one
//     that the authority has just issued, whose clock is the better one.
//   - CERTS-3: nothing that a client sends causes an order.
//   - CERTS-4: a test binary accepts only an authority on loopback.
//
// Each name has a goroutine that decides when to order (domain.go), and package
// acme makes the requests (order.go). The manager of package autocert does not fit:
// it sleeps through a rate limit without a word, hides why a validation failed, and
// discards a certificate that a wrong clock makes invalid. The files keep its layout.
//
// Thread rule: any goroutine may call any method.
//
// Specification: RFC 8555 (ACME), RFC 8737 (TLS-ALPN-01), and docs/protocols/tls.md.
package certs
