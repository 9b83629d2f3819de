package redact

import (
	"iter"
	"strings"
)

// word is a run of bytes without spaces, quotes or shell operators.
type word struct {
	text  string
	start int
	first bool // whether it starts a command
}

func (w word) end() int { return w.start + len(w.text) }

// program returns the word without a directory or ".exe". Windows ignores case.
func (w word) program() string {
	name := w.text[strings.LastIndexAny(w.text, `/\`)+1:]
	if stem := len(name) - len(".exe"); stem >= 0 && strings.EqualFold(name[stem:], ".exe") {
		return strings.ToLower(name[:stem])
	}
	return name
}

// asPathEnd returns the word with the byte before it, and reports whether that ends the
// Windows path of a program. [words] takes the \m of bin\mysql.exe for an escape. Without
// ".exe", the path may be a script or an argument, whose flags are no secrets.
func (w word) asPathEnd(s string) (word, bool) {
	followsBackslash := w.start >= 2 && s[w.start-2] == '\\'
	if !followsBackslash || !strings.HasSuffix(strings.ToLower(w.text), ".exe") {
		return w, false
	}
	return word{s[w.start-1 : w.end()], w.start - 1, w.first}, true
}

// words splits a command line. It is no shell parser: it also splits quoted
// text and lists in JSON, because those often hold another command line.
func words(s string) iter.Seq[word] {
	return func(yield func(word) bool) {
		first, quote := true, byte(0)
		for i := 0; i < len(s); i++ {
			switch c := s[i]; {
			case c == '\\':
				i++
			case c == quote:
				quote = 0
			case quote == 0 && (c == '"' || c == '\''):
				quote = c
			case quote == 0 && oneOf(";|&\n")(c):
				first = true
			case isWordByte(c) && c != ',':
				end := span(s, i, isWordByte)
				if !yield(word{s[i:end], i, first}) {
					return
				}
				i, first = end-1, false
			}
		}
	}
}

func isWordByte(c byte) bool { return !isSpace(c) && !oneOf("\"'`;|&()[]<>\\")(c) }

// nextArgument returns where the argument after the word that ends at i
// starts, or -1 if the command or a flag comes first.
func nextArgument(s string, i int) int {
	start := i
	if j := span(s, i, oneOf(`\"'`)); j > i && j < len(s) && s[j] == ',' { // a list
		i = span(s, j+1, isSpace)
	}
	for i = span(s, i, oneOf(" \t")); strings.HasPrefix(s[i:], "\\\n"); {
		i = span(s, i+2, oneOf(" \t"))
	}
	if i == start || i == len(s) || oneOf(";|&<>\n")(s[i]) || flagStart().MatchString(s[i:min(len(s), i+6)]) {
		return -1
	}
	return i
}

var flagStart = lazy(`^"?(?:--[a-z]|-[a-zA-Z](?:[\s"]|$))`)

// span returns the first position from i on whose byte is not in the set.
func span(s string, i int, in func(byte) bool) int {
	for i < len(s) && in(s[i]) {
		i++
	}
	return i
}

func oneOf(set string) func(byte) bool {
	return func(c byte) bool { return strings.IndexByte(set, c) >= 0 }
}

func isSpace(c byte) bool { return c == ' ' || ('\t' <= c && c <= '\r') }
