// Package testdevice starts sync devices for tests. Each has its own directory
// and a clock that the test sets. A ledger records every write.
//
// Thread rule: a Device's clock and Cycle may be used by any goroutine; the
// rest belongs to the test's goroutine.
package testdevice
