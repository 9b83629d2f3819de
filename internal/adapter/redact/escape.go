package redact

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// escapeAt returns the size of the escape sequence or unseen character at i, or 0
// if there is none. A terminal shows it as nothing, a space, a new line or "\b".
func escapeAt(s string, i int) (size int, shown string) {
	r, size := characterAt(s, i)
	switch {
	case r == escape:
		length, shown := sequenceAt(s, i+size)
		if length == 0 && s[i] != escape {
			return 0, "" // such as the \e of C:\etc
		}
		return size + length, shown
	case r == controlSequence:
		length, shown := controlAt(s, i+size)
		return size + length, shown
	case r == '\b':
		return size, "\b"
	case r == '\r' && strings.HasPrefix(s[i+size:], "\n"):
		return size, ""
	case r == '\r':
		return size, "\n"
	case ' ' <= r && r <= '~', '\t' <= r && r <= '\f':
		return 0, ""
	case unicode.Is(commonScripts, r):
		return 0, ""
	case unicode.In(r, unicode.Cc, unicode.Cf, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point):
		return size, ""
	case unicode.Is(unicode.Zs, r):
		return size, " "
	}
	return 0, ""
}

// commonScripts has no unseen character, and spares most text the larger tables:
// Latin, Greek, Cyrillic, Hebrew, Chinese, Japanese and Korean.
var commonScripts = &unicode.RangeTable{R16: []unicode.Range16{
	{Lo: 0x00ae, Hi: 0x034e, Stride: 1},
	{Lo: 0x0350, Hi: 0x05ff, Stride: 1},
	{Lo: 0x3001, Hi: 0x3163, Stride: 1},
	{Lo: 0x3165, Hi: 0xd7ff, Stride: 1},
}}

const (
	escape          = 0x1b
	controlSequence = 0x9b // short for ESC [
	bell            = 0x07
)

// characterAt decodes the character at i, also if it is spelled out as in a string
// of JSON, of a shell or of most languages, or as cat -v prints ESC.
func characterAt(s string, i int) (r rune, size int) {
	const maxBackslashes = 8 // JSON in JSON doubles them
	if strings.HasPrefix(s[i:], "^[[") {
		return escape, len("^[")
	}
	if s[i] != '\\' {
		return utf8.DecodeRuneInString(s[i:])
	}
	slashes := span(s[:min(len(s), i+maxBackslashes)], i, oneOf(`\`)) - i
	switch rest := s[i+slashes:]; {
	case strings.HasPrefix(rest, "e["), strings.HasPrefix(rest, "E["):
		return escape, slashes + len("e")
	case strings.HasPrefix(rest, "033"), strings.HasPrefix(rest, "x1b"), strings.HasPrefix(rest, "x1B"):
		return escape, slashes + len("033")
	case len(rest) > 1 && rest[0] == 'b' && i > 0 && (s[i-1] == rest[1] || s[i-1] == '_'):
		return '\b', slashes + len("b") // bold or underlined, unlike the \b of a pattern or a path
	case len(rest) >= len("u001b") && rest[0] == 'u':
		if code, err := strconv.ParseUint(rest[1:len("u001b")], 16, 16); err == nil {
			return rune(code), slashes + len("u001b")
		}
	}
	return '\\', 1
}

// sequenceAt returns the size of what belongs to the ESC before i (ECMA-48, section 5).
func sequenceAt(s string, i int) (size int, shown string) {
	switch rest := s[i:]; {
	case rest == "":
	case rest[0] == '[':
		if size, shown = controlAt(s, i+1); size > 0 {
			return size + 1, shown
		}
	case opensString(rest[0]):
		return controlStringAt(s, i), ""
	case len(rest) > 1 && oneOf("()*+#%")(rest[0]) && isFinal(rest[1]): // a character set
		return 2, ""
	case oneOf("78=>cDEM")(rest[0]):
		return 1, ""
	}
	return 0, ""
}

// controlAt returns the size of a control sequence's parameters and final byte.
func controlAt(s string, i int) (size int, shown string) {
	end := span(s, i, func(c byte) bool { return '0' <= c && c <= '?' })
	end = span(s, end, oneOf(" !$"))
	if end == len(s) || (!isLetter(s[end]) && !oneOf("@~")(s[end])) {
		return 0, ""
	}
	switch {
	case s[end] == 'C': // forward
		shown = " "
	case oneOf("ABEFGHdf")(s[end]): // to another line or column
		shown = "\n"
	}
	return end + 1 - i, shown
}

// controlStringAt returns the size of a link, a title or the like with its
// terminator, or 0 if that is not on the same line.
func controlStringAt(s string, start int) int {
	for i := start; i < len(s) && s[i] != '\n'; {
		r, size := characterAt(s, i)
		i += size
		switch {
		case r == bell:
			return i - start
		case r == escape && strings.HasPrefix(s[i:], `\`):
			// A spelled-out backslash is twice as long as the one before u001b.
			slashes := max(1, 2*strings.Count(s[i-size:i], `\`))
			return span(s[:min(len(s), i+slashes)], i, oneOf(`\`)) - start
		case r == escape:
			return 0
		}
	}
	return 0
}

func isFinal(c byte) bool { return '0' <= c && c <= '~' }

// opensString reports whether ESC and c start a control string.
func opensString(c byte) bool { return oneOf("]PX^_")(c) }
