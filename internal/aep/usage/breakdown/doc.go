// Package breakdown answers a question about usage: it groups the totals of some days by
// the names that a [Query] asks for, and writes the [Answer] as JSON, CSV or a table.
//
// The relay builds an answer, and both it and "sluice usage" format one. Names come from
// publishers, so no format lets one become a formula or a terminal's control.
//
//   - query.go, period.go: the parameters, and the days that since and until mean.
//   - zone.go: time zones, and the reader's day under which a UTC hour or day counts.
//   - builder.go, amounts.go: adding up.
//   - fold.go: the bounds of a report, and what has lost its names to them.
//   - answer.go, format.go, csv.go, table.go, notes.go: what the reader gets.
//
// A total is never divided between two days, because nothing says when within its hour or
// day the tokens were used. So every figure is a sum of what agents have reported, adjacent
// periods add up, and the answer names the days for which that is not exact.
//
// Thread rule: a value belongs to one goroutine at a time, which is not a loop.
//
// The contract is docs/protocols/usage.md.
package breakdown
