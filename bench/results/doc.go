// Package results is the one format of all benchmarks' results, and the one reporter.
//
// A [Sample] is what one server measured under one load in one round. A [Benchmark] has its
// samples and a [Layout], which names the tables, goals and plots. A [Run] is one file. It
// describes itself, so it can be rendered again or compared without the code that measured it.
//
//	run.Write(dir, "fleet", "fleet") // fleet.json, fleet.md and the plots
//	results.Compare(out, old, new)   // every measure that both runs have
//
// It never starts a server and never measures. Package runner does.
//
// Times are nanoseconds, sizes are bytes, and rates are per second. KB and MB are decimal.
//
// Thread rule: nothing has a lock, so changing a value needs exclusive access.
//
// Invariants:
//
//   - RESULTS-1: a figure is the median of the rounds, shown with their range.
//   - RESULTS-2: a ratio is the median of the ratios within each round, never the ratio of two
//     medians. The machine's speed drifts, but little within a round.
//   - RESULTS-3: nothing is estimated. What was not measured is left out, with its reason.
package results
