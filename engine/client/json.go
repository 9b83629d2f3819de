package client

import (
	"bytes"
	"encoding/json"
	"iter"
	"unicode/utf8"
)

// value is valid JSON text without white space around it, or nil for an absent
// member. Package json would match names whatever their case, so that "Option"
// could pass for "option" (R2542).
type value []byte

// parseObject returns text as a value, or nil if it is not a JSON object.
func parseObject(text []byte) value {
	text = bytes.Trim(text, " \t\r\n")
	if !utf8.Valid(text) || !json.Valid(text) || text[0] != '{' {
		return nil
	}
	return text
}

// members yields the names and values of an object, and nothing for other values.
func (v value) members() iter.Seq2[[]byte, value] {
	return func(yield func([]byte, value) bool) {
		if len(v) == 0 || v[0] != '{' {
			return
		}
		for rest := skipSeparators(v[1:]); rest[0] != '}'; {
			var name, member value
			name, rest = cutValue(rest)
			member, rest = cutValue(rest)
			if !yield(name.unquote(), member) {
				return
			}
		}
	}
}

// get returns the member at a path of names.
func (v value) get(path ...string) value {
	if len(path) == 0 {
		return v
	}
	for name, member := range v.members() {
		if string(name) == path[0] {
			return member.get(path[1:]...)
		}
	}
	return nil
}

// text returns the string at a path of names, or "" for anything else.
func (v value) text(path ...string) string { return string(v.get(path...).unquote()) }

func (v value) isString() bool { return len(v) > 0 && v[0] == '"' }

func (v value) unquote() []byte {
	if !v.isString() {
		return nil
	}
	if bytes.IndexByte(v, '\\') < 0 {
		return v[1 : len(v)-1]
	}
	var s string
	_ = json.Unmarshal(v, &s) // a valid string always decodes
	return []byte(s)
}

// cutValue returns the value at the start of a part of valid JSON text, and the
// rest from the next value or closing bracket on.
func cutValue(text []byte) (v value, rest []byte) {
	end := 0
	for depth := 0; end == 0 || depth > 0; end++ {
		switch text[end] {
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		case '"':
			for end++; text[end] != '"'; end++ {
				if text[end] == '\\' {
					end++
				}
			}
		default:
			if depth == 0 { // a number or a literal, which something must follow
				end = bytes.IndexAny(text, ",]} \t\r\n") - 1
			}
		}
	}
	return text[:end], skipSeparators(text[end:])
}

func skipSeparators(text []byte) []byte {
	for len(text) > 0 && (text[0] <= ' ' || text[0] == ',' || text[0] == ':') {
		text = text[1:]
	}
	return text
}

// object is a JSON object that this package writes.
type object = map[string]any

// encode returns the JSON text of a value that is known to have one.
func encode(v any) []byte {
	text, _ := json.Marshal(v)
	return text
}

// appendString appends what encode returns for a string, and is quicker for a plain one.
func appendString(text []byte, s string) []byte {
	for _, c := range []byte(s) {
		isPlain := c >= ' ' && c <= '~' && c != '"' && c != '\\' && c != '<' && c != '>' && c != '&'
		if !isPlain {
			return append(text, encode(s)...)
		}
	}
	text = append(text, '"')
	text = append(text, s...)
	return append(text, '"')
}
