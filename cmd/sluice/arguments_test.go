package main

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
)

const completionFlag = "--generate-shell-completion"

// parse runs a command line without the commands' actions. It returns the command
// that would have run, or nil.
func parse(t *testing.T, args ...string) (ran *cli.Command, o cmdtest.Outcome) {
	o = cmdtest.Program(func(env *cmdline.Env) *cli.Command {
		root := sluice(env)
		eachCommand(root, root.Name, func(c *cli.Command, _ string) {
			c.Action = func(_ context.Context, cmd *cli.Command) error {
				ran = cmd
				return nil
			}
		})
		return root
	}).Run(t, nil, nil, args...)
	return ran, o
}

// R2580
func TestTextIsNeverAFlag(t *testing.T) {
	eachCommand(sluice(cmdtest.Env()), "sluice", func(c *cli.Command, name string) {
		path := strings.Fields(name)[1:]
		refused := func(args ...string) {
			ran, o := parse(t, slices.Concat(path, args, []string{completionFlag})...)
			if ran != nil || o.Code != cmdline.ExitUsage || !strings.Contains(o.Stderr, "nothing was done") {
				t.Errorf("%s %q: ran: %t, %+v", name, args, ran != nil, o)
			}
		}
		refused("--")
		refused("--", "a", "b")
		texts := []string{"--help", "-h", "--version", "-v", "--", completionFlag, "-"}
		ran, o := parse(t, slices.Concat(path, []string{"--"}, texts)...)
		if ran == nil || !slices.Equal(ran.Args().Slice(), texts) || o.Stdout != "" {
			t.Errorf("%s -- %q: %+v", name, texts, o)
		}

		i := slices.IndexFunc(c.Flags, func(f cli.Flag) bool {
			_, isText := f.(*cli.StringFlag)
			return isText
		})
		if i < 0 {
			return
		}
		flag := c.Flags[i].Names()[0]
		refused("--" + flag)
		if c.Flags[i].(*cli.StringFlag).OnlyOnce {
			texts = texts[:1]
		}
		args := path
		for _, text := range texts {
			args = append(args, "--"+flag, text)
		}
		ran, o = parse(t, args...)
		if ran == nil || ran.Count(flag) != len(texts) || ran.String(flag) != texts[len(texts)-1] || o.Stdout != "" {
			t.Errorf("%q: %+v", args, o)
		}
	})
}

// These are the requests that the completion scripts of all versions make.
//
// R2580
func TestCompletionSuggestsAndRunsNothing(t *testing.T) {
	for _, c := range []struct {
		typed, want string
		code        int
	}{
		{"control", "cancel:", cmdline.ExitOK},
		{"tail --sess", "--session:", cmdline.ExitOK},
		{"sessions --json", "", cmdline.ExitOK},
		{"sessions --url u", "delete:", cmdline.ExitOK},
		{"sessions delete s1 --", "--url:", cmdline.ExitUsage},
		{"ask --lab", "--label:", cmdline.ExitUsage},
		{"ask", "", cmdline.ExitUsage},
	} {
		ran, o := parse(t, append(strings.Fields(c.typed), completionFlag)...)
		if ran != nil || o.Code != c.code || !strings.Contains(o.Stdout, c.want) {
			t.Errorf("%q: ran: %t, %+v", c.typed, ran != nil, o)
		}
	}
}

// R2252
func TestAskWithAQuestionNeverSucceedsUnasked(t *testing.T) {
	for typed, want := range map[string]int{
		"ask Deploy? --help --unknown":     cmdline.ExitUsage,
		"ask -h --unknown Deploy?":         cmdline.ExitUsage,
		"ask --help --timeout soon -":      cmdline.ExitUsage,
		"ask --help --unknown -- --deploy": cmdline.ExitUsage,
		"ask Deploy? --help --label":       cmdline.ExitUsage,
		"ask --help -5":                    cmdline.ExitUsage,
		"ask -1? -h":                       cmdline.ExitUsage,
		"--version ask Deploy?":            cmdline.ExitUsage,
		"ask --help":                       cmdline.ExitOK,
		"ask --label nightly --help":       cmdline.ExitOK,
		"timeline ask s1 --help":           cmdline.ExitOK,
	} {
		ran, o := parse(t, strings.Fields(typed)...)
		if ran != nil || o.Code != want {
			t.Errorf("%q: ran: %t, exit code %d, want %d", typed, ran != nil, o.Code, want)
		}
	}
}
