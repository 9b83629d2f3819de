package hooks

import (
	"regexp"
	"strings"
	"sync"
)

// systemShell matches how the daemon starts a command with one of the system's
// shells. The model can name any other program, which a person must then see.
var systemShell = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:/usr|/usr/local|/opt/homebrew)?/bin/(?:ba|z)?sh -l?c `)
})

// withoutShell returns the script in a command line such as /bin/bash -lc 'ls -l',
// as Codex's own dialog does. It returns any other line unchanged.
func withoutShell(line string) string {
	prefix := systemShell().FindString(line)
	if script, ok := unquoteWord(line[len(prefix):]); prefix != "" && ok {
		return script
	}
	return line
}

// unquoteWord removes the POSIX quoting of one word. It fails on more than one.
func unquoteWord(s string) (word string, ok bool) {
	var b strings.Builder
	var quote byte // the one that is open
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == quote && quote != 0:
			quote = 0
		case quote == 0 && (c == '\'' || c == '"'):
			quote = c
		case quote == 0 && strings.IndexByte(" \t\n", c) >= 0:
			return "", false
		case c == '\\' && i+1 < len(s) && (quote == 0 || (quote == '"' && strings.IndexByte("\"\\$`", s[i+1]) >= 0)):
			i++
			b.WriteByte(s[i])
		default:
			b.WriteByte(c)
		}
	}
	return b.String(), quote == 0 && b.Len() > 0
}
