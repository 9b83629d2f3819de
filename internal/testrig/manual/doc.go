// Package manual reads the examples in the README and under docs, and runs them
// in a shell where sluice is the test binary (see package cmdtest). Only tests
// import it.
//
// Thread rule: a [Runner] belongs to its test's goroutine.
package manual
