// Package jsontext works on JSON text (RFC 8259) in place, for codecs that
// forward it byte for byte:
//
//   - Scanner validates untrusted text and locates its top-level members.
//   - Members and Elements iterate over validated text. On invalid text their
//     results are meaningless, but they terminate and do not panic.
//     LongMembersOf and LongElementsOf skip long values with sonic.
//   - Quoter writes strings, and AppendUnescaped decodes validated ones.
//   - NameSet detects duplicate member names.
//   - EncodingFault recognises UTF-16 and a byte order mark, for error messages.
//
// Input is never modified. Scanning and iterating do not allocate, except where
// sonic skips a long value or a string with many escaped quotes. Sonic also checks
// the UTF-8 of long texts. bench/baseline/json.md compares this package with it.
//
// Thread rule: a Scanner, an iterator or a NameSet belongs to one goroutine at
// a time. Everything else is safe for concurrent use.
package jsontext
