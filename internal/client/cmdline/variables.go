package cmdline

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/urfave/cli/v3"
)

var (
	// ourVariable matches the names that may be meant for this program.
	ourVariable = regexp.MustCompile(`^(SLUICE|AEP|AEPWS|FIREHOSE|SYNC|MAX)_\w{1,64}$`)
	// serviceLink matches what Kubernetes sets for each Service, as NAME=value.
	serviceLink = regexp.MustCompile(`^\w+_(SERVICE_(HOST|PORT\w*)=|PORT_\d+_(TCP|UDP|SCTP)\w*=|PORT=(tcp|udp|sctp)://)`)
	// kindSuffix matches a last word that only says what kind of value follows.
	kindSuffix = regexp.MustCompile(`_(FILE|DIR|PATH|SIZE|BYTES|URL|ADDR|ADDRESS)$`)
)

// Misspelled returns a warning for each variable that no command knows, but
// whose name is near one that cmd knows (R1344). A command knows the variables
// that its help names. Names that resemble none belong to scripts and tests. A
// warning never quotes a value.
func (e *Env) Misspelled(cmd *cli.Command) (warnings []string) {
	own := sync.OnceValue(func() []string { return variablesIn(cmd.Lineage()...) })
	for _, pair := range e.Environ {
		name, value, _ := strings.Cut(pair, "=")
		if value == "" || !ourVariable.MatchString(name) || serviceLink.MatchString(pair) || slices.Contains(own(), name) {
			continue
		}
		if near := nearestVariable(name, own()); near != "" && !knowsVariable(cmd.Root(), name) {
			warnings = append(warnings, name+" is not a setting and is ignored; did you mean "+near+"?")
		}
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}

// IsExpected reports whether a NAME=value is a service link of Kubernetes, or a
// variable that any command of the program knows.
func IsExpected(cmd *cli.Command, pair string) bool {
	name, _, _ := strings.Cut(pair, "=")
	return serviceLink.MatchString(pair) || knowsVariable(cmd.Root(), name)
}

// variablesIn returns the words in the commands' help that look like variables.
func variablesIn(commands ...*cli.Command) (names []string) {
	for _, cmd := range commands {
		texts := []string{cmd.Description}
		for _, f := range cmd.Flags {
			if doc, ok := f.(cli.DocGenerationFlag); ok {
				texts = append(texts, doc.GetUsage())
			}
		}
		for word := range strings.FieldsFuncSeq(strings.Join(texts, " "), func(c rune) bool { return c != '_' && (c < 'A' || c > 'Z') }) {
			if strings.Contains(word, "_") && strings.Trim(word, "_") == word {
				names = append(names, word)
			}
		}
	}
	return names
}

// knowsVariable reports whether the help of cmd or a command below it names a variable.
func knowsVariable(cmd *cli.Command, name string) bool {
	return slices.Contains(variablesIn(cmd), name) ||
		slices.ContainsFunc(cmd.Commands, func(sub *cli.Command) bool { return knowsVariable(sub, name) })
}

// nearestVariable returns the name that typed is most likely meant to be, or "".
// Apart from the prefixes SLUICE_ and AEP_, the two may differ by one edit in
// four letters and two at most, or by a last word such as _DIR.
func nearestVariable(typed string, names []string) (best string) {
	typed = stem(typed)
	least := min(len(typed)/4, 2) + 1
	for _, name := range names {
		if d := editDistance(typed, stem(name)); d < least {
			best, least = name, d
		}
	}
	if best != "" {
		return best
	}
	typed = kindSuffix.ReplaceAllString(typed, "")
	if i := slices.IndexFunc(names, func(name string) bool { return stem(name) == typed }); i >= 0 {
		return names[i]
	}
	return ""
}

func stem(name string) string { return strings.TrimPrefix(strings.TrimPrefix(name, "SLUICE_"), "AEP_") }
