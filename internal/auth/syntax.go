package auth

import (
	"bytes"
	"errors"
	"fmt"
	"unicode"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// errSyntax replaces the parser's messages, which can quote the input.
var errSyntax = errors.New("not valid TOML: check for a missing quote or bracket, a repeated key or table, or a line in UTF-16")

// syntaxError explains a syntax error at a line and a column of bytes, which count from 1.
// It names the causes that come from copying and pasting, because editors hide most of
// them (R3904). It never quotes the text.
func syntaxError(text []byte, line, column int) error {
	lines := bytes.SplitAfter(text, []byte("\n"))
	if line < 1 || line > len(lines) || rawjson.ForeignEncoding(text) != "" { // NameEncoding explains the last
		return errSyntax
	}
	cause := syntaxCause(lines[line-1], column)
	if cause == "" {
		return errSyntax
	}
	return errors.New("not valid TOML: " + cause)
}

// syntaxCause returns "" if it knows none. line includes its line break.
func syntaxCause(line []byte, column int) string {
	start := bytes.TrimSpace(line)
	rest := line[min(max(column-1, 0), len(line)):]
	c, _ := utf8.DecodeRune(rest)
	switch {
	case bytes.Contains(bytes.TrimSuffix(line, []byte("\r\n")), []byte("\r")):
		return "the lines end in CR, or this one is UTF-16; save the file as UTF-8 with LF or CRLF"
	case bytes.HasPrefix(start, []byte("```")), bytes.HasPrefix(start, []byte("~~~")):
		return "remove the Markdown fences"
	case !utf8.Valid(line):
		return "the line is not UTF-8; save the file as UTF-8"
	case c < utf8.RuneSelf, bytes.HasPrefix(rest, []byte(byteOrderMark)): // NameEncoding explains the mark
		return ""
	case c == '\u00a0', c == '\u2007', c == '\u202f':
		return fmt.Sprintf("replace the no-break space (%U) with a plain space", c)
	case unicode.IsSpace(c), unicode.Is(unicode.Cf, c):
		return fmt.Sprintf("remove the invisible character %U, or replace it with a plain space", c)
	case unicode.Is(unicode.Quotation_Mark, c):
		return "strings need straight quotes"
	}
	return ""
}
