package aepcmd

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// Covers R850, R851 and R852.
func TestHistoryCommands(t *testing.T) {
	t.Chdir(t.TempDir())
	env := []string{"SLUICE_DATA=" + t.TempDir(), "SLUICE_HISTORY=1MiB"}
	f := func(line string, code int, stdout, stderr string) {
		t.Helper()
		o := sluice.Run(t, nil, env, strings.Fields("history "+line)...)
		if o.Code != code || !regexp.MustCompile(stdout).MatchString(o.Stdout) || !regexp.MustCompile(stderr).MatchString(o.Stderr) {
			t.Errorf("%s: exit %d, stdout %q, stderr %q", line, o.Code, o.Stdout, o.Stderr)
		}
	}
	f("export", cmdline.ExitFailed, "^$", "there is no .*history.db")
	p := cmdtest.Serve(t, env...)
	p.Post(t, cmdtest.Event)
	f("backup copy.db", cmdline.ExitOK, "^Copied", "^$")
	p.Post(t, relaytest.Event{Session: "a,b"}.JSON())

	demo, other := regexp.QuoteMeta(cmdtest.Event)+`\n`, `\{.*"a,b".*\}\n`
	f("export --fleet default --since 1h", cmdline.ExitOK, "^"+demo+other+"$", "^$")
	f("export --session a,b", cmdline.ExitOK, "^"+other+"$", "^$")
	f("export --data copy.db", cmdline.ExitOK, "^"+demo+"$", "^$")
	for _, none := range []string{"--until 1h", "--fleet default --session a,b --until 1h", "--since 2200-01-01T00:00:00Z"} {
		f("export "+none, cmdline.ExitOK, "^$", "^$")
	}
	f("export --fleet blue", cmdline.ExitOK, "^$", `no event of the fleet "blue"`)
	f("export --since yesterday", cmdline.ExitUsage, "^$", "neither a time")
	f("export --since 1h --until 2h", cmdline.ExitUsage, "^$", "earlier than")
	f("export --session=", cmdline.ExitUsage, "^$", "session")
	f("backup", cmdline.ExitUsage, "^$", "name one FILE")
	f("backup copy.db", cmdline.ExitFailed, "^$", "exists")
	f("restore copy.db", cmdline.ExitFailed, "^$", "stop the relay first")
	if err := p.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	p.Exit(t)
	f("restore typo.db", cmdline.ExitFailed, "^$", "typo.db")
	f("restore copy.db", cmdline.ExitOK, "new boot ID", "^$")
	f("export", cmdline.ExitOK, "^"+demo+"$", `missing at batch 2 \(restored\)`)
	env = append(env, "SLUICE_CLUSTER=nats://"+p.Addr)
	f("restore copy.db", cmdline.ExitUsage, "^$", "nats backup restore stream")
	f("backup other.db", cmdline.ExitUsage, "^$", "nats backup stream")
}

// Covers R850.
func TestExportWarnsOfUnknownNamesAndMixedFleets(t *testing.T) {
	var grants string
	for _, fleet := range []string{"blue", "green"} {
		grants += fmt.Sprintf("[[grant]]\nname = %q\nfleet = %[1]q\nmay = [\"publish\"]\ntoken = \"token-of-%[1]s-0123456789\"\n", fleet)
	}
	env := []string{"SLUICE_DATA=" + t.TempDir(), "SLUICE_HISTORY=1MiB"}
	p := cmdtest.Serve(t, append(env, testrelay.Access(t, grants))...)
	for _, fleet := range []string{"blue", "green"} {
		event := strings.NewReader(relaytest.Event{Session: fleet + "-job"}.JSON())
		if o := sluice.Run(t, event, []string{"AEP_TOKEN=token-of-" + fleet + "-0123456789"}, "emit", "--url", "http://"+p.Addr); o.Code != cmdline.ExitOK {
			t.Fatal(o.Stderr)
		}
	}
	f := func(flags string, events int, warnings ...string) {
		t.Helper()
		var want string
		for _, text := range warnings {
			want += "sluice history export: warning: " + text + "\n"
		}
		o := sluice.Run(t, nil, env, strings.Fields("history export "+flags)...)
		if o.Code != cmdline.ExitOK || strings.Count(o.Stdout, "\n") != events || o.Stderr != want {
			t.Errorf("%s: exit %d, stdout %q, stderr %q", flags, o.Code, o.Stdout, o.Stderr)
		}
	}
	f("", 2, mixedFleetsWarning)
	f("--fleet blue --fleet green", 2)
	f("--session blue-job", 1)
	f("--fleet blue --session blue-job --until 1h", 0)
	f("--fleet blue --fleet bleu --fleet bleu", 1, `the history has no event of the fleet "bleu"`)
	f("--session blue-job --session jbo\x1b", 1, `the history has no event of the session "jbo\x1b"`)
}
