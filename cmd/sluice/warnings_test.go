package main

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/test/cmdtest"
)

func wantStderr(t *testing.T, want string, variables []string, args ...string) {
	t.Helper()
	if o := run(t, variables, args...); !regexp.MustCompile(want).MatchString(o.Stderr) {
		t.Errorf("%q: stderr %q, want %q", args, o.Stderr, want)
	}
}

func TestR923RepeatedFlagKeepsItsLastValue(t *testing.T) {
	o := run(t, nil, "serve", "--port", "1", "--port", "2", "--log-format", "json")
	if o.served == nil || o.served.Port != 2 || !regexp.MustCompile(`^\{.*"--port is given more than once.*}\n$`).MatchString(o.Stderr) {
		t.Errorf("stderr %q, configuration %v", o.Stderr, o.served)
	}
	wantStderr(t, `^sluice serve: warning: --port is given[^\n]*\n$`, nil, "serve", "--print-config", "--port=1", "--port=2", "--port=3")
	wantStderr(t, `^$`, nil, "serve", "--print-config", "--port=1", "--port=1")
	wantStderr(t, `^sluice token new: warning: --for is given`, nil, "token", "new", "--for=1h", "--for=2h")
	wantStderr(t, `^sluice: `, nil, "token", "new", "--for=1h", "--for=60m", "--may=observe", "--may=publish")
}

// A new type of flag needs a case in cmdline. Covers R923.
func TestEveryFlagWithOneValueNoticesASecond(t *testing.T) {
	a := app{Env: &cmdline.Env{}}
	_ = a.command().Walk(func(cmd *cli.Command) error {
		cmd.Metadata = map[string]any{}
		for _, f := range cmd.Flags {
			name := f.Names()[0]
			if f.(cli.DocGenerationMultiValueFlag).IsMultiValueFlag() {
				continue
			}
			unit := map[string]string{"duration": "s"}[f.(cli.DocGenerationFlag).TypeName()]
			clear(cmd.Metadata)
			if f.Set(name, "0"+unit) == nil && f.Set(name, "1"+unit) == nil && fmt.Sprint(cmdline.Conflicting(cmd)) != "["+name+"]" {
				t.Errorf("%s --%s: conflicts are %q", cmd.Name, name, cmdline.Conflicting(cmd))
			}
		}
		return nil
	})
}

func TestR921CommandsWarnOfDoubtfulFiles(t *testing.T) {
	file := func(text string) string { return cmdtest.File(t, "file", text) }
	wantStderr(t, `warning: .*line 1 gives all rights.*\n.*warning: .*\[fleet.blue]`, nil,
		"serve", "--print-config", "--token-file", file("alice\n"), "--access", file("[fleet.blue]"))
	for text, want := range map[string]string{
		"alice\n" + cmdtest.Secret:    "^sluice sessions: warning: .*first token.*label",
		"AEP_TOKEN=" + cmdtest.Secret: "^sluice sessions: warning: .*NAME=value",
		"short":                       "^sluice: [^\n]*\n$",
	} {
		wantStderr(t, want, nil, "sessions", "--url", "unix:"+socketPath(t), "--token-file", file(text))
	}
}

func TestR922VariableFromAUTF16File(t *testing.T) {
	if o := run(t, []string{"AEP_TOKEN=\xff\xfesecret\r"}, "serve"); o.served == nil || !regexp.MustCompile(`^\[AEP_TOKEN [^]]*UTF-16[^]]*UTF-8]$`).MatchString(fmt.Sprint(o.served.Warnings)) {
		t.Errorf("stderr %q, configuration %v", o.Stderr, o.served)
	}
}
