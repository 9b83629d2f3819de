package termsafe

import (
	"fmt"
	"io"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// AppendJSON appends JSON text with its control and invisible characters escaped
// (\u202e). The text must be valid JSON, whose ASCII controls are escaped already.
func AppendJSON(dst, text []byte) []byte {
	done := 0
	for at := 0; at < len(text); {
		if text[at] < utf8.RuneSelf {
			at++
			continue
		}
		r, size := utf8.DecodeRune(text[at:])
		if invisible(r) {
			dst = appendJSONEscape(append(dst, text[done:at]...), r)
			done = at + size
		}
		at += size
	}
	return append(dst, text[done:]...)
}

func invisible(r rune) bool { return unicode.In(r, unicode.C, unicode.Zl, unicode.Zp) }

func appendJSONEscape(dst []byte, r rune) []byte {
	if high, low := utf16.EncodeRune(r); high != utf8.RuneError {
		return fmt.Appendf(dst, `\u%04x\u%04x`, high, low)
	}
	return fmt.Appendf(dst, `\u%04x`, r)
}

// JSONWriter passes JSON on with the same meaning, and without any control or
// invisible character but newline and tab. That holds for invalid JSON too. Any
// write but the last may end inside a character. It belongs to one goroutine.
type JSONWriter struct {
	Out  io.Writer
	kept []byte // the beginning of a character, less than utf8.UTFMax bytes
}

// Write implements io.Writer. It writes to Out once.
func (w *JSONWriter) Write(p []byte) (int, error) {
	text := append(w.kept, p...)
	safe := make([]byte, 0, len(text))
	for utf8.FullRune(text) {
		r, size := utf8.DecodeRune(text)
		switch {
		case r == '\n', r == '\t':
			safe = append(safe, text[0])
		case r == '\r': // white space in JSON, but it lets the rest overwrite the line
			safe = append(safe, ' ')
		case invisible(r), r == utf8.RuneError && size == 1:
			safe = appendJSONEscape(safe, r)
		default:
			safe = append(safe, text[:size]...)
		}
		text = text[size:]
	}
	if _, err := w.Out.Write(safe); err != nil {
		return 0, err
	}
	w.kept = append([]byte(nil), text...)
	return len(p), nil
}
