// Package slow marks the tests, and the larger sizes of tests, that run only
// under "make test-slow". It imports only the standard library, so the tests of
// any package may use it. To run one package in full:
//
//	SLUICE_SLOW=1 make test PKG=./engine/fanout
//
// Prefer Size to Only: a small run keeps the test's assertions in "make test".
//
// Thread rule: call its functions from a test, not during initialisation. The
// test cache only notices variables that are read while tests run.
package slow
