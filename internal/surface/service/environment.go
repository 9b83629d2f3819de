package service

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// maxDoubts bounds the warnings about one file.
const maxDoubts = 10

const (
	newlines = "\r\n"
	blanks   = " \t"
)

var errNotText = errors.New("not UTF-8 text, so systemd may skip the whole file")

// ParseEnvironment returns what an environment file sets, as systemd reads it.
func ParseEnvironment(text string) (map[string]string, error) {
	variables := map[string]string{}
	_, err := parseEnvironment(text, variables)
	return variables, err
}

// parseEnvironment adds the assignments of an environment file to variables. The
// doubts name lines by number, because any may hold a secret.
func parseEnvironment(text string, variables map[string]string) (doubts []string, err error) {
	if !utf8.ValidString(text) || strings.Contains(text, "\x00") {
		return nil, errNotText
	}
	doubt := func(at, what string) {
		if len(doubts) < maxDoubts {
			doubts = append(doubts, fmt.Sprintf("line %d %s", 1+strings.Count(text[:len(text)-len(at)], "\n"), what))
		}
	}
	for rest := text; ; {
		at := strings.TrimLeft(rest, blanks+newlines)
		if at == "" {
			return doubts, nil
		}
		line := at
		if end := strings.IndexAny(at, newlines); end >= 0 {
			line = at[:end]
		}
		rest = at[len(line):]
		name, _, assigns := strings.Cut(line, "=")
		switch {
		case line[0] == '#' || line[0] == ';':
			if strings.HasSuffix(line, `\`) {
				doubt(at, "is a comment that ends in a backslash, so systemd before 254 ignores the next line too")
			}
		case !assigns:
			doubt(at, "is ignored, because it is not NAME=value")
		default:
			var value string
			value, rest = cutValue(at[len(name)+1:])
			if name = strings.TrimRight(name, blanks); validName(name) {
				variables[name] = value
			} else {
				doubt(at, `is ignored, because it does not start with a variable's name (leave out "export")`)
			}
		}
	}
}

func validName(name string) bool {
	const digits, letters = "0123456789", "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_"
	return strings.IndexAny(name, letters) == 0 && strings.Trim(name, letters+digits) == ""
}

// cutValue reads quoted parts, and then the rest of the line, in which quotes and #
// are ordinary characters.
func cutValue(text string) (value, rest string) {
	var b []byte
	for {
		text = strings.TrimLeft(text, blanks)
		if after, ok := strings.CutPrefix(text, "'"); ok {
			var quoted string
			quoted, text, _ = strings.Cut(after, "'")
			b = append(b, quoted...)
		} else if after, ok := strings.CutPrefix(text, `"`); ok {
			b, text = appendQuoted(b, after)
		} else {
			break
		}
	}
	kept := len(b) // without the blanks at the end
	for text != "" && !strings.Contains(newlines, text[:1]) {
		c := text[:1]
		text = text[1:]
		if c == `\` {
			escaped := text[:min(1, len(text))]
			text = text[len(escaped):]
			b = append(b, strings.Trim(escaped, newlines)...)
		} else {
			b = append(b, c...)
		}
		if !strings.Contains(blanks, c) {
			kept = len(b)
		}
	}
	return string(b[:kept]), text
}

// appendQuoted appends the text up to the closing double quote.
func appendQuoted(b []byte, text string) (_ []byte, rest string) {
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] == '"':
			return b, text[i+1:]
		case text[i] != '\\':
			b = append(b, text[i])
		case i+1 < len(text):
			i++
			if strings.IndexByte("\"\\`$", text[i]) >= 0 {
				b = append(b, text[i])
			} else if text[i] != '\n' {
				b = append(b, '\\', text[i])
			}
		}
	}
	return b, ""
}
