// Package age tests that a relay which has served for 400 days is like a restarted
// one: it has the same lists and totals, and about the same heap.
//
// The relay is the real program, with the files of testdata/clock added to its main
// package. They let the test advance the clocks of that process, so the product
// knows nothing of it. This works only on linux/amd64.
//
// The test runs with SLUICE_SLOW=1. If the heaps differ, it keeps a profile of each:
// compare them with "go tool pprof -diff_base".
package age
