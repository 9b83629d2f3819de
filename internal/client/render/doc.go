// Package render formats each event as one readable line: escaped for a
// terminal, optionally coloured, and truncated to its width.
//
// Parse reads an event leniently, Summary describes the payload of each
// registered type, Fit chooses the fields that a terminal has room for, and Pen
// writes untrusted text. A question may need several lines: every client shows
// the rows of Event.Question. The package does no I/O and no validation: an invalid
// event gets a line too.
//
// Events are untrusted (AEP-0001, section 12), so all their text is escaped:
//
//   - RENDER-1: a line holds no control character, no ANSI escape but those of its
//     own colours, no bidi control and no other invisible character, except
//     the two joiners that scripts and emoji need; each is shown as \x1b,
//     \u202e or \U000e0001. Bytes that are not UTF-8 are shown as \xff. A
//     backslash of the text stays single, so this is for the eye and not to be
//     read back.
//   - RENDER-2: text is never wider than counted. Its width is the greater of
//     the counts by rune and by grapheme cluster (Unicode UAX 29 and 11).
//   - RENDER-3: a grapheme cluster has at most maxClusterRunes runes; further
//     combining marks are escaped.
//   - RENDER-4: nothing fails. Missing, mistyped or implausible members are
//     omitted.
//   - RENDER-5: the rows of a question have its whole prompt, line by line, with
//     the command or plan, a diff and the model's description apart, and every
//     ID that an answer may name. AppendRows cuts nothing, and FitRows reports a
//     cut.
//   - RENDER-6: a summary starts with who acted, so that no text of the sender
//     precedes the name or pushes it out of view. Only sluiceby is verified.
//
// Thread rule: functions are pure and any goroutine may call them; a Pen
// belongs to one goroutine.
//
// Byte ownership: text is borrowed until return, dst is extended and returned
// as by append.
package render
