// Package termsafe makes untrusted text safe to print on a terminal or in a log.
//
// Control characters, bidirectional overrides and invalid UTF-8 can move the
// cursor, forge lines or hide text. The package neutralises them in three ways:
//
//   - Printable and Replace substitute one character, for text that is stored
//     or must stay short.
//   - AppendEscape writes a Go escape, for lines that people read. The Pen of
//     internal/client/render adds colour and width to it.
//   - AppendJSON and JSONWriter write a JSON escape, so the text decodes to the
//     same value. Commands get the writer from cmdline.Env.JSONOut.
//
// The package has no shared state and imports only the standard library.
package termsafe
