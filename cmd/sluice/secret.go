package main

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/sluice-relay/sluice/internal/auth"
)

// tokenVariable returns the token in an environment variable, trimmed as the
// relay trims it, or "" if the variable is unset. The error names the variable.
func (a *app) tokenVariable(name string) (string, error) {
	token, err := auth.CleanSecret(a.variable(name))
	if strings.ContainsFunc(token, func(c rune) bool { return c <= ' ' || c > '~' }) {
		err = auth.ErrTokenText
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return token, nil
}

// cleanPhrase is auth.CleanSecret for a recovery phrase, in which tabs and line
// breaks may separate the words.
func cleanPhrase(text string) (string, error) {
	return auth.CleanSecret(strings.Map(func(c rune) rune {
		if unicode.IsSpace(c) {
			return ' '
		}
		return c
	}, text))
}
