// Package dagcbor validates, reads, writes and sorts DAG-CBOR, the canonical
// CBOR of the firehose. It does no I/O and knows nothing of firehose messages.
// It builds no tree: a value is a slice of the input, so unread values are
// never copied or re-encoded.
//
// Scanner.Value and Scanner.Map check every byte, and each violation has its
// own error. Unsorted map keys are the exception: they are reported separately
// so that a caller can tolerate them, and AppendSorted fixes them.
//
// Where the contract is silent, this package decides:
//
//   - Containers may be nested MaxDepth deep. A link counts as a leaf.
//   - Integers have the whole range of CBOR, -2^64 to 2^64-1. Int reads what
//     fits an int64.
//   - Negative zero is a float like others; NaN and the infinities are refused.
//   - A CID must be version 1 with minimal varints. The digest must have its
//     hash function's length, or at most 128 bytes for an unknown function.
//
// Thread rule: a Scanner belongs to one goroutine at a time. Everything else
// is pure and may be used by any goroutine.
//
// Invariants:
//
//   - DAGCBOR-1: input is never modified. Returned slices alias it.
//   - DAGCBOR-2: every declared length is checked against the remaining input.
//     Scratch grows with the keys actually read, not with a declared count.
//   - DAGCBOR-3: a value that is accepted and reported as sorted is canonical:
//     another encoder of the same form writes the same bytes.
//   - DAGCBOR-4: cost is linear in the input, except for sorting unsorted maps.
//   - DAGCBOR-5: the in-place readers expect a value that a Scanner has
//     accepted. On other input they may fail or return a wrong result, but
//     never panic.
//
// See rules F10 to F12 of the firehose contract, and RFC 8949.
package dagcbor
