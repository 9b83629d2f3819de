// Package breakdown answers a question about usage: it groups the totals of some days by
// the names that a [Query] asks for, and writes the [Answer] as JSON, CSV or a table.
//
// The relay builds an answer, and both it and "sluice usage" format one. Names come from
// publishers, so no format lets one become a formula or a terminal's control.
//
// Thread rule: a value belongs to one goroutine at a time.
//
// The contract is docs/protocols/usage.md.
package breakdown
