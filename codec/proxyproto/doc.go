// Package proxyproto reads the header of the PROXY protocol, versions 1 and 2,
// with which a TCP balancer names the client of a connection. It does no I/O.
//
// It returns the source address only. The destination is checked and dropped, and
// the type-length-value fields of version 2 are skipped.
//
// Thread rule: any goroutine.
//
// Specification: HAProxy's doc/proxy-protocol.txt, sections 2.1 and 2.2.
package proxyproto
