package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/test/cmdtest"
	"github.com/sluice-relay/sluice/internal/test/fixture"
)

// R1321, R1323, R1325
func TestTeamCommands(t *testing.T) {
	root := t.TempDir()
	dir := filepath.Join(root, "etc", "sluice")
	fixture.NoError(t, os.MkdirAll(dir, 0o755))
	fixture.NoError(t, os.WriteFile(filepath.Join(dir, "sluice.env"), []byte("SLUICE_ACME_DIRECTORY=https://authority.sluice.test\n"), 0o600))
	words := func(line string) []string { return append(strings.Fields(line), "--root", root) }
	f := func(line string, code int, want string) string {
		t.Helper()
		o := run(t, nil, words(line)...)
		if o.Code != code || !strings.Contains(o.Stdout+o.Stderr, want) {
			t.Errorf("%s: exit %d, want %d and %q:\n%s%s", line, o.Code, code, want, o.Stdout, o.Stderr)
		}
		return o.Stdout
	}
	for line, want := range map[string]string{
		"init":                   "--domain: give",
		"init relay.sluice.test": "with --domain",
		"init --domain https://relay.sluice.test":       "not a full host name",
		"init --domain a.sluice.test --root /elsewhere": "--root is given more than once",
		"invite alice":                                    "--fleet blue",
		"invite alice bob --fleet blue":                   "one name",
		"invite alice --fleet Blue":                       "--fleet: must be",
		"invite alice --fleet blue --may all":             "--may: must list",
		"invite alice --fleet b --address relay":          "--address: must be",
		"invite alice --fleet b --address http://a.b":     "https://",
		"invite a --fleet b --address http://a.localhost": "https://",
		"revoke":                           "one name",
		"revoke alice --fleet=":            "--fleet is empty",
		"revoke alice --fleet a --fleet b": "--fleet is given more than once",
	} {
		f(line, cmdline.ExitUsage, want)
	}
	f("invite alice --fleet blue", cmdline.ExitFailed, "sluice init")
	f("init --domain Relay.sluice.test.", cmdline.ExitOK, "systemctl enable --now sluice-tls.socket sluice\n")
	f("init --domain other.sluice.test", cmdline.ExitFailed, "overwrites nothing")

	closed := cmdtest.Env()
	closed.Stdout = brokenPipe(t)
	if code := cmdtest.Program(sluice).RunIn(t.Context(), closed, words("invite alice --fleet blue")...); code != cmdline.ExitFailed {
		t.Errorf("an invitation that cannot be printed: exit %d", code)
	}
	for line, address := range map[string]string{
		"invite alice --fleet blue": "https://relay.sluice.test",
		"invite wall --fleet blue --may observe --address https://proxy.sluice.test:8443/": "https://proxy.sluice.test:8443",
	} {
		if i, err := auth.ParseInvitation(f(line, cmdline.ExitOK, "sluice login "+address+"\n")); err != nil || i.URL != address {
			t.Errorf("%s: an invitation to %q, %v", line, i.URL, err)
		}
	}
	if o := run(t, nil, append(words("invite bob --fleet blue"), "--may", "observe, operate")...); o.Code != cmdline.ExitOK {
		t.Errorf("rights with a space after the comma: %+v", o)
	}
	text, err := os.ReadFile(filepath.Join(dir, "access.toml"))
	fixture.NoError(t, err)
	for _, want := range []string{"\"alice\"\nfleet = \"blue\"\nmay = [\"observe\", \"control\"]\n", "\"wall\"\nfleet = \"blue\"\nmay = [\"observe\"]\n"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("no %q in:\n%s", want, text)
		}
	}
	f("revoke alice", cmdline.ExitOK, "alice no longer has access to blue")
	f("revoke alice", cmdline.ExitFailed, "wall (blue)")
}
