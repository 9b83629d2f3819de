package main

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
)

func TestTyposGetSuggestions(t *testing.T) {
	for args, want := range map[string]string{
		"tial":                   `unknown command "tial" (did you mean "tail"?)`,
		"help Serve":             `"serve"?`,
		"doktor --help":          `"doctor"?`,
		"control cancle --help":  `"cancel"?`,
		"--help control cancle":  `"cancel"?`,
		"status":                 `"sync status" or "device status"?`,
		"control cancle":         `"cancel"?`,
		"publish":                `unknown command "publish" (did you mean "emit" or "firehose publish"?)`,
		"help Send":              `(did you mean "emit"?)`,
		"subscribe":              `(did you mean "tail"?)`,
		"aepws publish":          `(did you mean "emit"?)`,
		"firehose emit":          `(did you mean "publish"?)`,
		"control stop":           `(did you mean "cancel"?)`,
		"control answer":         `(did you mean "respond"?)`,
		"control subscribe":      `"subscribe": see`,
		"device relay remvoe":    `no such command (did you mean "remove"?)`,
		"completion bsah":        `"bash"?`,
		"--verison":              "--version?",
		"serve --prot=1":         "--port?",
		"tail --token x":         "--token-file?",
		"device status --jsno":   "--json?",
		"device status --dri x":  "--dir?",
		"--url u sessions":       "(put --url after the command's full name)",
		"control --run r cancel": "(put --run after",
		"tail s1":                `use --session "s1"`,
		"aepws tail s1":          `use --session "s1"`,
		"control cancel s1":      `use --session "s1"`,
		"firehose tail s1":       "got \"s1\"\n",
		"banana":                 `"banana": see`,
		"tail --banana":          "-banana: see",
	} {
		if o := run(t, nil, strings.Fields(args)...); o.Code != cmdline.ExitUsage || !strings.Contains(o.Stderr, want) {
			t.Errorf("%s: exit %d, %q, want %q", args, o.Code, o.Stderr, want)
		}
	}
}

// Covers D5.
func TestTyposDoNotEchoAPhrase(t *testing.T) {
	const testPhrase = "legal winner thank year wave sausage worth useful legal winner thank yellow"
	word := strings.Fields(testPhrase)[0]
	for _, args := range [][]string{
		{testPhrase},
		{"devcie", testPhrase},
		{"device", word},
		{"help", "device", word},
		{"device", testPhrase, "--help"},
		{"device", "restore", testPhrase, "--help"},
		{"device", "--" + testPhrase},
		{"device", "relay", "--" + testPhrase},
	} {
		if o := run(t, nil, args...); strings.Contains(o.Stdout+o.Stderr, word) {
			t.Errorf("%q: %s", args, o.Stderr)
		}
	}
}

func TestWaysToAskForHelp(t *testing.T) {
	want := helpOf(t, "sluice sync backup")
	for _, args := range []string{"help sync backup", "sync help backup", "sync -h backup", "--help sync backup", "sync backup x.db --help"} {
		if o := run(t, nil, strings.Fields(args)...); o.Code != cmdline.ExitOK || o.Stdout != want {
			t.Errorf("%s: exit %d\n%s%s", args, o.Code, o.Stdout, o.Stderr)
		}
	}
}

var (
	// exampleLine matches a command line in a description, with its continuations.
	exampleLine = regexp.MustCompile(`(?m)^ +(\w+=\S* )*(\w+=\$\(|.*\| )?(sluice |curl )(.*\\\n)*.*`)
	// exampleCall matches one call of the program, up to a shell operator.
	exampleCall = regexp.MustCompile(`[ (](sluice ('[^']*'|"[^"]*"|[^|<>#&;)])*)`)
	exampleWord = regexp.MustCompile(`('[^']*'|"[^"]*"|[^\s\\])+`)
)

// parseOnly parses a command line without running the command.
func parseOnly(ctx context.Context, args []string) error {
	root := sluice(cmdtest.Env())
	eachCommand(root, "sluice", func(c *cli.Command, _ string) {
		if len(c.Commands) > 0 && c.Name != "adapter" && c.Name != "sessions" && c.Name != "fleets" { // other groups only report a missing command
			return
		}
		c.Action = func(_ context.Context, c *cli.Command) error {
			if c.ArgsUsage == "" {
				return cmdline.NoArguments(c)
			}
			return nil
		}
	})
	return root.Run(ctx, args)
}

func TestHelpExamplesParse(t *testing.T) {
	calls := 0
	eachCommand(sluice(cmdtest.Env()), "sluice", func(c *cli.Command, name string) {
		for _, line := range exampleLine.FindAllString(c.Description, -1) {
			for _, call := range exampleCall.FindAllStringSubmatch(line, -1) {
				calls++
				if err := parseOnly(t.Context(), exampleWord.FindAllString(call[1], -1)); err != nil {
					t.Errorf("help of %s: %s: %v", name, call[1], err)
				}
			}
		}
	})
	if calls < 80 || parseOnly(t.Context(), []string{"sluice", "tail", "--none"}) == nil {
		t.Errorf("found only %d examples, or a wrong one parses", calls)
	}
}

func TestHelpWrapsAllButExamples(t *testing.T) {
	eachCommand(sluice(cmdtest.Env()), "sluice", func(c *cli.Command, name string) {
		help := helpOf(t, name)
		for _, width := range []int{40, 80} {
			text := cmdline.WrapHelp(help, width)
			for line := range strings.Lines(strings.Join(exampleLine.FindAllString(c.Description, -1), "\n")) {
				if !strings.Contains(text, line) {
					t.Errorf("%s at %d columns: broken example %q", name, width, line)
				}
			}
			for line := range strings.SplitSeq(text, "\n") {
				verbatim := strings.Contains(c.Description, "   "+strings.TrimSpace(line))
				if len([]rune(line)) > width && len(strings.Fields(line)) > 2 && !verbatim {
					t.Errorf("%s at %d columns: %q", name, width, line)
				}
			}
		}
	})
}

func TestTimeAndSizeFlagsAcceptUnits(t *testing.T) {
	eachCommand(sluice(cmdtest.Env()), "sluice", func(c *cli.Command, name string) {
		for _, f := range c.Flags {
			flag, value := "--"+f.Names()[0], "1GiB"
			if f.(cli.DocGenerationFlag).TypeName() == "duration" {
				value = "7d"
			} else if !strings.HasSuffix(flag, "-bytes") {
				continue
			}
			if err := parseOnly(t.Context(), append(strings.Fields(name), flag, value)); err != nil {
				t.Error(err)
			}
		}
	})
}

// Covers R1345.
func TestHelpLeadsWithTheMainJob(t *testing.T) {
	f := func(name, pattern string) {
		t.Helper()
		if help := helpOf(t, name); !regexp.MustCompile("(?s)" + pattern).MatchString(help) {
			t.Errorf("%s --help does not match %s:\n%s", name, pattern, help)
		}
	}
	f("sluice", `MAIN COMMANDS:(\n   [^\n]+){10}\n\nMORE COMMANDS:.* emit .* completion .*OTHER PROTOCOLS:\n   sync .* device .* firehose .* aepws `)
	f("sluice serve", `MAIN SETTINGS:\n   AEP_TOKEN=(([^\n]+\n){12})\nDESCRIPTION:.*MORE SETTINGS:.* --loops .*OTHER PROTOCOLS:\n   --max-owner-bytes .* --aepws-path `)
	for _, flag := range serveFlags() {
		f("sluice serve", `\n   --`+flag.Names()[0]+" ")
	}
}

// Warnings about misspelled variables rely on the flags and the description. Covers R1344.
func TestServeKnowsEverySetting(t *testing.T) {
	serve := sluice(cmdtest.Env()).Command("serve")
	for _, v := range config.Variables() {
		if v.Flag == "" && !strings.Contains(serve.Description, v.Env) {
			t.Errorf("the description of serve does not name %s", v.Env)
		}
	}
}
