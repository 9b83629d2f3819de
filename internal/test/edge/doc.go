// Package edge tests a relay that has no reverse proxy in front: its own TLS, its
// certificates and the PROXY protocol. It has no code outside its tests.
//
// The tests of ACME run Pebble, a certificate authority for tests, on loopback.
// SLUICE_PEBBLE names the program; "make test-acme" sets it. Without it they are
// skipped.
package edge
