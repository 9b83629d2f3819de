// Package report is how a surface shows its numbers to operators: metrics, series
// and moments of the last hour, tables and actions. The surface names each of
// them itself, so the admin listener knows no surface.
//
// A metric's name includes its unit, and a counter's ends in _total. After a
// change, "make generate" rewrites docs/reference/metrics.md and the
// dashboard and alert rules in docs/deploy.
//
// Thread rule: each function of a [Source] says who calls it. A Metrics and a
// Sampler belong to one goroutine.
package report
