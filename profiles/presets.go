package profiles

import (
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

//go:embed *.env
var files embed.FS

const suffix = ".env"

// Errors of Lookup.
var (
	// ErrUnknown means that no preset has the name.
	ErrUnknown = errors.New("not one of the known profiles")
	// ErrLine marks a line that is not empty, a comment or NAME=value
	// (PROFILES-1).
	ErrLine = errors.New("not NAME=value")
	// ErrNoReason marks a value without a comment directly above it (PROFILES-2).
	ErrNoReason = errors.New("no comment above it that gives the reason")
	// ErrTwice marks a variable that is set twice (PROFILES-3).
	ErrTwice = errors.New("set twice")
)

// Names returns the names of all presets, sorted. The slice is the caller's.
func Names() []string {
	// The pattern is constant and the files are in memory: this cannot fail.
	names, _ := fs.Glob(files, "*"+suffix)
	for i, name := range names {
		names[i] = strings.TrimSuffix(name, suffix)
	}
	slices.Sort(names)
	return names
}

// Lookup returns a preset's values by variable name. The caller owns the map.
// The error is ErrUnknown, listing the known names, or a format error with its
// line.
func Lookup(name string) (map[string]string, error) {
	names := Names()
	if !slices.Contains(names, name) {
		return nil, fmt.Errorf("%w: %s", ErrUnknown, strings.Join(names, ", "))
	}
	text, err := files.ReadFile(name + suffix)
	if err != nil {
		return nil, err
	}
	values, err := parse(string(text))
	if err != nil {
		return nil, fmt.Errorf("profile %s: %w", name, err)
	}
	return values, nil
}

// parse reads a preset file (PROFILES-1 to PROFILES-3).
func parse(text string) (map[string]string, error) {
	values := map[string]string{}
	reason := false // the previous line is a non-empty comment
	number := 0
	for line := range strings.SplitSeq(text, "\n") {
		number++
		comment, isComment := strings.CutPrefix(line, "#")
		if isComment || line == "" {
			reason = strings.TrimSpace(comment) != ""
			continue
		}
		name, value, ok := strings.Cut(line, "=")
		_, twice := values[name]
		var err error
		switch {
		case !ok || !isName(name) || !isValue(value):
			err = ErrLine
		case !reason:
			err = fmt.Errorf("%s: %w", name, ErrNoReason)
		case twice:
			err = fmt.Errorf("%s: %w", name, ErrTwice)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
		values[name] = value
		reason = false
	}
	return values, nil
}

// isName reports whether s is the name of a variable (PROFILES-1).
func isName(s string) bool {
	upper := func(c rune) bool { return c >= 'A' && c <= 'Z' }
	other := func(c rune) bool { return !upper(c) && c != '_' && (c < '0' || c > '9') }
	return s != "" && upper(rune(s[0])) && !strings.ContainsFunc(s, other)
}

// isValue reports whether s is a valid value (PROFILES-1), which needs no
// quoting in a shell or a service manager.
func isValue(s string) bool {
	bad := func(c rune) bool { return c <= ' ' || c > '~' || c == '"' || c == '\'' || c == '`' || c == '\\' }
	return s != "" && !strings.ContainsFunc(s, bad)
}
