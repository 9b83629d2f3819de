// Package edge tests a relay that has no reverse proxy in front: its own TLS, its
// certificates and the PROXY protocol. It has no code outside its tests.
//
// The tests of ACME need package pebble, so they run only under "make test-acme".
package edge
