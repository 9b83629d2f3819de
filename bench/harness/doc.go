// Package harness holds what the sync, firehose and aepws benchmarks share: a
// relay process on a temporary data directory, and the sheet that collects
// their figures.
//
// It never decides what is measured. The AEP suite (bench/scenario) also runs
// rival servers and stores every round as JSON, so it has its own launcher
// and report.
//
// Thread rule: a Sheet belongs to one goroutine. Any goroutine may use a Relay.
package harness
