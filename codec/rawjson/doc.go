// Package rawjson works on JSON text (RFC 8259) in place, for codecs that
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
// the UTF-8 of long texts.
//
// Sonic is used only where it is faster, and changes neither the bytes sent nor
// what is accepted. It finds the end of a long object or array several times as
// fast as our iterators, but is slower for a short one. A text that is made to
// defeat it, such as a long list of empty arrays, takes about twice as long as
// without it. One call reads at most 32 KiB, because the runtime cannot preempt
// sonic's code.
//
// FuzzLongIterators and FuzzLongText check that both ways give the same results. To
// compare their speed, run:
//
//	make microbench BENCH=Skip PKG=./codec/rawjson
//
// Thread rule: a Scanner, an iterator or a NameSet belongs to one goroutine at
// a time. Everything else is safe for concurrent use.
package rawjson
