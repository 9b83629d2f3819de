package redact

import (
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
)

const (
	// The warning comes first, because clients may shorten long prompts.
	incompleteWarning = "[WARNING: hidden text may run commands] "

	maxDescriptionBytes = 1 << 10
	// maxEchoes bounds the secrets of a command that are sought in its description.
	maxEchoes = 32
)

// permissionPrompt reduces the three parts of a prompt separately, so that the
// description can neither hide nor displace any of the command (REDACT-7).
func (g *gate) permissionPrompt(out map[string]any) {
	p := aep.ReadPrompt(g.Data)
	placed := p.Command != ""
	if !placed {
		p.Before, p.Command = "", p.Before
	}
	r, limit := g.redactor, maxTextBytes
	if g.level == aep.LevelFull {
		r, limit = nil, maxFullBytes
	}
	original := p.Command
	matches, end := r.search(original, limit, command)
	p.Incomplete = p.Incomplete || end < len(original)
	var hidden []string
	for _, m := range matches {
		if m.class == secret {
			value := original[m.start:min(m.end, end)]
			p.Incomplete = p.Incomplete || mayRun(original[:m.start], value)
			hidden = append(hidden, unquote(withoutScheme(value)))
		}
	}
	p.Before = r.text(p.Before, maxDescriptionBytes, command)
	p.Command = replace(original, matches, end)
	p.After = r.withSecrets(hidden).text(p.After, maxDescriptionBytes, command)
	if p.Incomplete {
		p.Before = incompleteWarning + p.Before
	}
	if !placed {
		p.Before, p.Command = p.Before+p.Command, ""
	}
	p.Put(out)
}

// withSecrets returns a Redactor that also hides the given values, which a
// description may repeat without their names.
func (r *Redactor) withSecrets(values []string) *Redactor {
	const minBytes = 4
	if r == nil {
		return nil
	}
	more := *r
	more.secrets = slices.Clone(r.secrets)
	for _, v := range values[:min(len(values), maxEchoes)] {
		if len(v) >= minBytes {
			more.secrets = append(more.secrets, v)
		}
	}
	return &more
}

var (
	scheme = lazy(`^(?i:bearer|basic|token|bot|apikey|api-token|digest) `)
	// commandPlace ends the text before the name of a program.
	commandPlace = lazy("(?:^|[;|&(`\n]|(?:^|\\s)\\w+=[^\\s\"']*[ \t])[ \t]*$")
)

func withoutScheme(value string) string { return value[len(scheme().FindString(value)):] }

// mayRun reports whether a hidden secret may be more than data to a shell.
// Quotes protect nothing, because eval and ssh parse their arguments again.
func mayRun(before, value string) bool {
	const contextBytes = 256
	if !strings.HasSuffix(before, "=") {
		value = withoutScheme(value)
	}
	value = unquote(value)
	before = strings.ReplaceAll(before[max(0, len(before)-contextBytes):], "\\\n", "")
	return strings.ContainsFunc(value, func(r rune) bool { return r <= ' ' || strings.ContainsRune("$`;|&<>()\\\"'*?[{#", r) }) ||
		commandPlace().MatchString(before)
}
