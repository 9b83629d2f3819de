// Package pebble runs Pebble, an ACME certificate authority for tests, on
// loopback. Only tests import it.
//
// SLUICE_PEBBLE names the program; "make test-acme" and "make test-install" set
// it. Without it, a test that needs an authority is skipped.
//
// Thread rule: only the test's goroutine.
package pebble
