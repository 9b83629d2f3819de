// Package state defines what the firehose stores: its sequence numbers (F25),
// host rows, repository rows, and the batch that writes both (F53, F64, F71). It
// has only value types, so that the store and its users, the server and
// upstream, need not import each other.
//
// It does no I/O and no validation. Each field documents its values.
//
// Thread rule: values are copied. Byte slices in them are shared and immutable
// once they were handed over.
//
// The contract's rules are cited as F<n>.
package state
