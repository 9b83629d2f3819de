// Package report stores the results of a benchmark run as JSON and derives
// statistics, a summary, Markdown, plots and comparisons from them.
//
// It owns the meaning of a number (units, medians, ratios), the names of the
// scenarios and targets that the summary refers to, and the shape of the file.
// It never starts a server, never measures anything, and never decides what
// is run: package bench/scenario does, and package bench/load counts.
//
//	r, err := report.ReadFile("bench/out/results.json")
//	report.WriteMarkdown(w, r) // machine, summary, one table a group, plots
//	report.WriteHeadline(w, r) // only the summary
//	report.WritePlots(dir, r)  // SVG files, named as the Markdown links them
//	report.Compare(old, r)     // ratio per scenario and target
//
// # Statistics
//
// A [Result] is one repetition ("round") of one scenario against one target.
// Within a round the targets run back to back, so a temporary slowdown of the
// machine affects them all. Hence:
//
//   - REPORT-1: a value is the median over the rounds ([Median]); the summary
//     and ratios show their smallest and largest as well.
//   - REPORT-2: a ratio of two targets is the median of the ratios of equal
//     rounds, never the ratio of two medians ([Ratio]). Rounds that only one of
//     them has are left out.
//   - REPORT-3: missing values are never estimated. They yield [ErrNotMeasured]
//     with the reason, and the summary leaves them out.
//   - REPORT-4: if the relay lost, repeated, disordered or corrupted events, the
//     summary says so in place of the values that rest on those scenarios.
//
// # Units
//
// Times are time.Duration and nanoseconds in JSON, sizes are bytes, rates are
// per second. KB and MB are decimal in what people read.
//
// # Threads
//
// All functions are safe for concurrent use, and none retains or modifies its
// report. A [Report] has no lock, so modifying one needs exclusive access.
package report
