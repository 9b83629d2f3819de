package cmdline

import (
	"context"
	"fmt"
	"slices"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/auth"
)

// Keys of a command's Metadata.
const (
	// OwnWarnings marks a command that reports [Warnings] itself, such as in a log.
	OwnWarnings = "own-warnings"
	conflicting = "conflicting-flags"
)

// Conflicting returns the names of the flags that take one value but were given
// different ones. Such a flag has its last value.
func Conflicting(cmd *cli.Command) (names []string) {
	for _, c := range cmd.Lineage() {
		own, _ := c.Metadata[conflicting].([]string)
		names = append(names, own...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Warnings returns what is doubtful about a command line (R923). It quotes no
// value, because one may be a secret URL.
func Warnings(cmd *cli.Command) (warnings []string) {
	for _, name := range Conflicting(cmd) {
		warnings = append(warnings, "--"+name+" is given more than once, with different values; only the last one counts")
	}
	return warnings
}

// Warn prints warnings on standard error.
func Warn(cmd *cli.Command, warnings ...string) {
	for _, text := range warnings {
		_, _ = fmt.Fprintf(cmd.Root().ErrWriter, "%s: warning: %s\n", cmd.FullName(), text)
	}
}

// warnFirst makes a command print warnings before it runs.
func warnFirst(cmd *cli.Command, warnings func(*cli.Command) []string) {
	if action := cmd.Action; action != nil && cmd.Metadata[OwnWarnings] == nil {
		cmd.Action = func(ctx context.Context, cmd *cli.Command) error {
			Warn(cmd, warnings(cmd)...)
			return action(ctx, cmd)
		}
	}
}

// trackConflicts makes [Conflicting] work for a command's flags. Lists add up.
func trackConflicts(cmd *cli.Command) {
	for _, flag := range cmd.Flags {
		switch f := flag.(type) {
		case *cli.StringFlag:
			track(cmd, f, &f.Validator)
		case *cli.BoolFlag:
			track(cmd, f, &f.Validator)
		case *cli.IntFlag:
			track(cmd, f, &f.Validator)
		case *cli.Int64Flag:
			track(cmd, f, &f.Validator)
		case *cli.Uint64Flag:
			track(cmd, f, &f.Validator)
		case *cli.FloatFlag:
			track(cmd, f, &f.Validator)
		case *cli.DurationFlag:
			track(cmd, f, &f.Validator)
		case *DurationFlag:
			track(cmd, f, &f.Validator)
		case *SizeFlag:
			track(cmd, f, &f.Validator)
		}
	}
}

// track wraps a flag's validator, which alone sees every value.
func track[T comparable](cmd *cli.Command, flag cli.Flag, validator *func(T) error) {
	var previous T
	validate := *validator
	*validator = func(value T) error {
		if flag.(cli.Countable).Count() > 1 && value != previous {
			names, _ := cmd.Metadata[conflicting].([]string)
			cmd.Metadata[conflicting] = append(names, flag.Names()[0])
		}
		previous = value
		if validate == nil {
			return nil
		}
		return validate(value)
	}
}

// warnOfTokenFiles makes the commands below cmd that send a file's first token
// warn if that line seems to be something else (R921).
func (e *Env) warnOfTokenFiles(cmd *cli.Command) {
	for _, sub := range cmd.Commands {
		e.warnOfTokenFiles(sub)
	}
	warnFirst(cmd, func(cmd *cli.Command) []string {
		if !definesFlag(cmd, FlagTokenFile) || e.TokenFile(cmd) == "" {
			return nil
		}
		tokens, _ := auth.ReadClientTokenFile(e.TokenFile(cmd)) // the command reports the error
		if doubt := auth.FirstTokenDoubt(tokens); doubt != "" {
			return []string{fmt.Sprintf("token file %q: the first token, which is the one sent, %s", e.TokenFile(cmd), doubt)}
		}
		return nil
	})
}
