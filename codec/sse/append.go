package sse

import (
	"bytes"
	"strconv"
	"strings"
)

// lineBreakers holds the line terminators and NUL, which makes clients ignore
// an id (WHATWG HTML, section 9.2.6).
const lineBreakers = "\r\n\x00"

// AppendEvent appends one event (R272):
//
//	event: <type>
//	data: <event text, one line>
//	id: <session>:<epoch>:<seq>
//
// and a blank line. An empty id or typ omits its line. Callers should pass
// one-line data and a valid type, but the output is well formed regardless
// (SSE-1): a type or id with CR, LF or NUL is omitted (R273), and each line of
// data gets its own data field.
func AppendEvent(dst []byte, typ string, data, id []byte) []byte {
	if typ != "" && !breaksLine(typ) {
		dst = append(dst, "event: "...)
		dst = append(dst, typ...)
		dst = append(dst, '\n')
	}
	dst = appendData(dst, data)
	if len(id) > 0 && !breaksLine(id) {
		dst = append(dst, "id: "...)
		dst = append(dst, id...)
		dst = append(dst, '\n')
	}
	return append(dst, '\n')
}

// breaksLine reports whether s, which is short, has one of lineBreakers. It
// takes half the time of ContainsAny, which builds a set first.
func breaksLine[S string | []byte](s S) bool {
	for i := range len(s) {
		if c := s[i]; c == '\r' || c == '\n' || c == 0 {
			return true
		}
	}
	return false
}

// appendData appends a data field for each line of data, normally one.
func appendData(dst, data []byte) []byte {
	if IsOneLine(data) {
		return appendDataLine(dst, data)
	}
	for {
		end := bytes.IndexAny(data, "\r\n")
		if end < 0 {
			return appendDataLine(dst, data)
		}
		dst = appendDataLine(dst, data[:end])
		if bytes.HasPrefix(data[end:], []byte("\r\n")) {
			end++
		}
		data = data[end+1:]
	}
}

func appendDataLine(dst, line []byte) []byte {
	dst = append(dst, "data: "...)
	dst = append(dst, line...)
	return append(dst, '\n')
}

// AppendComment appends a comment and a blank line: ": <text>". CR, LF and NUL
// in text are written %0D, %0A and %00 (R274).
func AppendComment(dst []byte, text string) []byte {
	return append(appendCommentLine(dst, text), '\n')
}

// AppendRetryOpen appends the first block of a stream (R274): a comment, by
// contract "open <boot>", and the reconnection time in milliseconds, which is
// omitted if it is negative. The block dispatches no event.
func AppendRetryOpen(dst []byte, comment string, retryMillis int) []byte {
	dst = appendCommentLine(dst, comment)
	if retryMillis >= 0 {
		dst = append(dst, "retry: "...)
		dst = strconv.AppendInt(dst, int64(retryMillis), 10)
		dst = append(dst, '\n')
	}
	return append(dst, '\n')
}

// AppendRetryOpenWithID is AppendRetryOpen with an id, from which a client resumes if it
// gets no event (R834). id must not contain CR, LF or NUL.
func AppendRetryOpenWithID(dst []byte, comment string, retryMillis int, id []byte) []byte {
	dst = AppendRetryOpen(dst, comment, retryMillis)
	dst = append(dst[:len(dst)-1], "id: "...)
	dst = append(dst, id...)
	return append(dst, "\n\n"...)
}

func appendCommentLine(dst []byte, text string) []byte {
	dst = append(dst, ": "...)
	for {
		i := strings.IndexAny(text, lineBreakers)
		if i < 0 {
			dst = append(dst, text...)
			return append(dst, '\n')
		}
		dst = append(dst, text[:i]...)
		switch text[i] {
		case '\r':
			dst = append(dst, "%0D"...)
		case '\n':
			dst = append(dst, "%0A"...)
		default:
			dst = append(dst, "%00"...)
		}
		text = text[i+1:]
	}
}

// IsOneLine reports whether text has neither CR nor LF, so that it fits one
// data field.
func IsOneLine(text []byte) bool {
	return bytes.IndexByte(text, '\n') < 0 && bytes.IndexByte(text, '\r') < 0
}
