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
//   - CERTS-2: a valid certificate is replaced only by another valid one.
//   - CERTS-3: nothing that a client sends causes an order.
//   - CERTS-4: a test binary accepts only an authority on loopback.
//
// Package autocert places the orders and times the renewals. It reports neither
// why a validation failed nor that a renewal did, so authority.go reads both from
// the responses. Its timers cannot be stopped: after [ACME.Run] has returned,
// their requests fail at once.
//
// Thread rule: any goroutine may call any method.
//
// Specification: RFC 8555 (ACME), RFC 8737 (TLS-ALPN-01), and docs/protocols/tls.md.
package certs
