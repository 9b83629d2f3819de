// Package units parses the durations and sizes of flags and settings, such as
// 10m and 1GiB. A bare number has the unit that the caller names, or bytes.
// ParseTime reads an age or a time, such as the value of --since. FormatSize
// writes a size exactly, and RoundSize writes it for display. Count writes a
// number with its noun.
//
// Negative values are errors, and so are the ambiguous size suffixes K, M and
// G. Errors do not repeat the input: callers quote it, as in `"x" is <error>`.
// The package imports only the standard library and builds on every platform.
package units
