package input

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// nesting finds the end of a JSON value that arrives in pieces. It follows
// brackets and strings, and checks nothing else.
type nesting struct {
	depth           int
	arrays          uint64 // a bit per open container, the innermost lowest; set for an array
	quoted, escaped bool
}

// scan returns how many bytes of p belong to the value, and whether it ends there.
func (n *nesting) scan(p []byte) (int, bool) {
	for i, c := range p {
		switch {
		case n.quoted:
			n.quoted = c != '\n' && (n.escaped || c != '"')
			n.escaped = !n.escaped && c == '\\'
		case c == '"':
			n.quoted = true
		case c == '{':
			n.depth, n.arrays = n.depth+1, n.arrays<<1
		case c == '[':
			n.depth, n.arrays = n.depth+1, n.arrays<<1|1
		case n.depth == 0:
			if c == ',' || c == ']' || rawjson.IsSpace(c) {
				return i, true
			}
		case c == '}' || c == ']':
			if n.depth, n.arrays = n.depth-1, n.arrays>>1; n.depth == 0 {
				return i + 1, true
			}
		}
	}
	return len(p), false
}

// object returns the object that starts with the line first. If the object is
// truncated, it ends before the first line that cannot belong to it.
func (r *Reader) object(first Record) Record {
	var n nesting
	if _, done := n.scan(first.Text); done || n.quoted {
		r.ndjson = done
		return first
	}
	r.joined = append(r.joined[:0], first.Text...)
	for previous, done := first.Line, false; !done; {
		line, err := r.readLine()
		if err != nil {
			break // the next read repeats it
		}
		if line.Err != nil || !n.continues(line, r.joined, first.Column) {
			r.unread = &line
			break
		}
		n.quoted, n.escaped = false, false
		var end int
		end, done = n.scan(line.Text)
		text := r.unreadNextObject(line, end)
		r.joined = r.pad(r.joined, '\n', int(line.Line-previous))
		r.joined = r.keep(r.pad(r.joined, ' ', line.Column-1), text)
		previous = line.Line
	}
	return r.withText(first, r.joined)
}

// unreadNextObject returns the text of line without an object that starts after
// end, as it does where files without a final newline were concatenated.
func (r *Reader) unreadNextObject(line Record, end int) []byte {
	rest := bytes.TrimLeft(line.Text[end:], ", \t"+byteOrderMark)
	if len(rest) == 0 || rest[0] != '{' {
		return line.Text
	}
	end = len(line.Text) - len(rest)
	r.unread = &Record{Text: rest, Raw: rest, Line: line.Line, Column: line.Column + end}
	return bytes.TrimRight(line.Text[:end], " \t"+byteOrderMark)
}

// continues reports whether line belongs to the incomplete object sofar, which
// starts at the given column.
func (n *nesting) continues(line Record, sofar []byte, column int) bool {
	text, indented := line.Text, line.Column > column
	if text[0] != '{' {
		return indented || strings.IndexByte(`"}[],:`, text[0]) >= 0 || json.Valid(bytes.TrimRight(text, ",]}"))
	}
	inArray := n.arrays&1 != 0
	if !inArray && sofar[len(sofar)-1] != ':' {
		return false
	}
	// A whole object on its own line is NDJSON, unless the layout says otherwise.
	return !json.Valid(text) || (indented && (inArray || bytes.IndexByte(sofar, '\n') >= 0))
}
