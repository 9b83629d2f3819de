package service

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/internal/lib/watch"
)

// unitDirs are where units may be, in the order in which systemd looks.
var unitDirs = []string{
	"/etc/systemd/system", "/run/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system",
}

// specifiers are those that stand for a fixed directory or name.
var specifiers = strings.NewReplacer(
	"%%", "%", "%d", credentialsDir, "%E", "/etc", "%S", "/var/lib", "%t", "/run", "%N", "sluice", "%p", "sluice",
)

// section has the values of each key in one section of a unit, in their order.
type section map[string][]string

// readUnit reads a section of a unit and of its drop-ins. fallback stands in for a
// unit that is missing or masked.
func readUnit(name, title, fallback string) (s section, installed bool, err error) {
	text := fallback
	dropIns := map[string]string{}
	for _, dir := range slices.Backward(unitDirs) {
		file := filepath.Join(Root, dir, name)
		switch found, err := watch.Read(file); {
		case err == nil:
			text = string(found)
			installed = true
		case !absent(err):
			return nil, false, fmt.Errorf("%q: %w", file, err)
		}
		files, _ := filepath.Glob(file + ".d/*.conf")
		for _, file := range files {
			dropIns[filepath.Base(file)] = file
		}
	}
	s = section{}
	s.parse(text, title)
	for _, name := range slices.Sorted(maps.Keys(dropIns)) {
		text, err := watch.Read(dropIns[name])
		if err != nil && !absent(err) {
			return nil, false, fmt.Errorf("%q: %w", dropIns[name], err)
		}
		s.parse(string(text), title)
	}
	return s, installed, nil
}

// absent reports whether a file is missing, or masked by a link to /dev/null.
func absent(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, watch.ErrKind) }

// parse adds the assignments under a title. An empty one drops the earlier values.
func (s section) parse(text, title string) {
	var current string
	var start strings.Builder
	for line := range strings.Lines(text + "\n\n") { // which ends a continued last line
		line = strings.TrimSpace(line)
		if strings.IndexAny(line, "#;") == 0 {
			continue
		}
		if backslashes := len(line) - len(strings.TrimRight(line, `\`)); backslashes%2 == 1 {
			start.WriteString(line[:len(line)-1] + " ")
			continue
		}
		line = start.String() + line
		start.Reset()
		key, value, assigns := strings.Cut(line, "=")
		key, value = strings.TrimSpace(key), strings.TrimSpace(value)
		switch {
		case strings.HasPrefix(line, "["):
			current = line
		case !assigns, current != "["+title+"]":
		case value == "":
			delete(s, key)
		default:
			s[key] = append(s[key], specifiers.Replace(value))
		}
	}
}

// last returns the value of a key that has only one, or "".
func (s section) last(key string) string {
	if values := s[key]; len(values) > 0 {
		return values[len(values)-1]
	}
	return ""
}

// on reports whether a key is true.
func (s section) on(key string) bool {
	return slices.Contains([]string{"1", "yes", "true", "on"}, strings.ToLower(s.last(key)))
}

// words returns the items of a key that holds a list.
func (s section) words(key string) (words []string) {
	for _, value := range s[key] {
		words = append(words, splitWords(value)...)
	}
	return words
}

// splitWords splits at white space outside quotes, and resolves C escapes. Like
// systemd, it stops at the first word that is malformed.
func splitWords(text string) (words []string) {
	var word []byte
	var quote byte
	begun := false
	for text += " "; text != ""; {
		c, rest := text[0], text[1:]
		switch {
		case quote == 0 && (c == ' ' || c == '\t'):
			if begun {
				words = append(words, string(word))
			}
			word = word[:0]
			begun = false
			text = rest
			continue
		case c == '\\':
			var ok bool
			if word, rest, ok = appendEscape(word, text); !ok {
				return words
			}
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		default:
			word = append(word, c)
		}
		begun, text = true, rest
	}
	return words
}

// appendEscape appends the character for the escape at the start of text.
func appendEscape(word []byte, text string) (_ []byte, rest string, ok bool) {
	switch {
	case strings.HasPrefix(text, `\s`):
		return append(word, ' '), text[2:], true
	case strings.HasPrefix(text, `\'`):
		return append(word, '\''), text[2:], true
	}
	c, multibyte, rest, err := strconv.UnquoteChar(text, '"')
	if multibyte {
		return append(word, string(c)...), rest, err == nil
	}
	return append(word, byte(c)), rest, err == nil
}
