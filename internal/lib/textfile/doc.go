// Package textfile turns the bytes of a user's text file into UTF-8. A byte order
// mark selects UTF-8 or UTF-16, which Windows PowerShell writes, and is removed.
// Without a mark the bytes stay as they are, except in [DecodePEM].
//
// It is not for binary data, for text that a shell will run, or for a file that
// Sluice edits in place.
package textfile
