// Package state defines the persistent state of upstream hosts: host rows,
// repository rows, and the batch that writes both (F53, F64, F71). It has only
// value types, so that internal/firehose/upstream and its store need not import each
// other.
//
// It does no I/O and no validation. Each field documents its values.
//
// Thread rule: values are copied. Byte slices in them are shared and immutable
// once they were handed over.
//
// Rules are cited as F53 to F71 of the stream's contract.
package state
