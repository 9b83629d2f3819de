package cmdline

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v3"
)

// maxTypo is the length of the longest text that is compared with names.
const maxTypo = 64

// synonyms has the words that people guess, each with the command that they mean.
// Spelling cannot find these. They are not aliases, so each command keeps one name.
var synonyms = map[string]string{
	"publish":   "emit",
	"send":      "emit",
	"emit":      "publish",
	"subscribe": "tail",
	"follow":    "tail",
	"answer":    "respond",
	"stop":      "cancel",
}

// SuggestCommand returns ` (did you mean "name"?)` for the subcommands of cmd that
// typed may stand for, or "" if there is none. It prefers a synonym, and a command of
// that name one level down, to a similar spelling. It never repeats typed, unless that
// is a command's name.
func SuggestCommand(cmd *cli.Command, typed string) string {
	var names, deeper []string
	for _, c := range cmd.VisibleCommands() {
		names = append(names, c.Name)
		if c.Command(typed) != nil {
			deeper = append(deeper, c.Name+" "+typed)
		}
	}
	var meant []string
	if synonym := synonyms[strings.ToLower(typed)]; slices.Contains(names, synonym) {
		meant = append(meant, synonym)
	}
	name := strings.Join(append(meant, deeper...), `" or "`)
	if name == "" {
		name = nearest(typed, names)
	}
	if name == "" {
		return ""
	}
	return ` (did you mean "` + name + `"?)`
}

// suggestFlag is SuggestCommand for a flag, given without its dashes.
func suggestFlag(cmd *cli.Command, typed string) string {
	if definesFlag(cmd, typed) {
		return " (put --" + typed + " after the command's full name)"
	}
	var names []string
	for _, f := range append(cmd.VisibleFlags(), cmd.VisiblePersistentFlags()...) {
		names = append(names, f.Names()[0])
	}
	if name := nearest(typed, names); name != "" {
		return " (did you mean --" + name + "?)"
	}
	return ""
}

// definesFlag reports whether cmd or any command below it has the flag.
func definesFlag(cmd *cli.Command, name string) bool {
	return slices.ContainsFunc(cmd.Flags, func(f cli.Flag) bool { return slices.Contains(f.Names(), name) }) ||
		slices.ContainsFunc(cmd.Commands, func(c *cli.Command) bool { return definesFlag(c, name) })
}

// nearest returns the name that takes the fewest edits to reach from typed. A
// name must contain typed or differ in at most a third of its letters; the
// library's own suggestions have no such threshold.
func nearest(typed string, names []string) string {
	if len(typed) < 2 || len(typed) > maxTypo {
		return ""
	}
	typed = strings.ToLower(typed)
	best, least := "", maxTypo
	for _, name := range names {
		d := editDistance(typed, name)
		near := d <= max(len(typed), len(name))/3 || (len(typed) > 2 && strings.Contains(name, typed))
		if near && d < least {
			best, least = name, d
		}
	}
	return best
}

// editDistance counts insertions, deletions, substitutions and swaps of
// adjacent bytes.
func editDistance(a, b string) int {
	d := make([][]int, len(a)+1)
	for i := range d {
		d[i] = make([]int, len(b)+1)
		for j := range d[i] {
			switch {
			case i == 0 || j == 0:
				d[i][j] = i + j
			case a[i-1] == b[j-1]:
				d[i][j] = d[i-1][j-1]
			case i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1]:
				d[i][j] = 1 + min(d[i-1][j], d[i][j-1], d[i-2][j-2])
			default:
				d[i][j] = 1 + min(d[i-1][j], d[i][j-1], d[i-1][j-1])
			}
		}
	}
	return d[len(a)][len(b)]
}
