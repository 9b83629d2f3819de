package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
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
		"invite alice":                                        "--fleet blue",
		"invite alice bob --fleet blue":                       "one name",
		"invite alice --fleet Blue":                           "--fleet: must be",
		"invite alice --fleet blue --may all":                 "--may: must list",
		"invite alice --fleet b --address relay":              "--address: must be",
		"invite alice --fleet b --address http://a.b":         "https://",
		"invite a --fleet b --address http://a.localhost":     "https://",
		"init --domain a.test --tls-cert /c":                  "--tls-key: is missing",
		"init --domain a.test --tls-key /k":                   "--tls-cert: is missing",
		"init --domain a.test --tls-cert= --tls-key=":         "--tls-cert is empty",
		"init --domain a.test --tls-cert c --tls-key /k":      "--tls-cert: must be the absolute path",
		"init --domain a.test --tls-cert /c --tls-key /k\\":   "--tls-key: must be UTF-8 without",
		"init --domain *.a.test --tls-cert /c --tls-key /k":   "is not a host name",
		"init --domain a.test:443 --tls-cert /c --tls-key /k": "is not a host name",
		"init --tls-cert /c --tls-key /k":                     "--domain: give",
		"people alice":                                        "alice",
		"revoke":                                              "one name",
		"revoke alice --fleet=":                               "--fleet is empty",
		"revoke alice --fleet a --fleet b":                    "--fleet is given more than once",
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

// Covers R4935.
func TestInviteAndRevokeFailIfTheRelayRefusesTheFile(t *testing.T) {
	root := t.TempDir()
	f := func(line string, code int) (stdout string) {
		t.Helper()
		o := run(t, nil, append(strings.Fields(line), "--root", root)...)
		if o.Code != code || strings.Contains(o.Stderr, `grant "ci": the token is an unexpanded`) != (code == cmdline.ExitFailed) {
			t.Errorf("%s: want exit %d: %+v", line, code, o)
		}
		return o.Stdout
	}
	f("init --domain relay.sluice.test", cmdline.ExitOK)
	const grant = "[[grant]]\nname = 'ci'\nmay = ['publish']\ntoken = '${CI_TOKEN}'\n"
	fixture.NoError(t, os.WriteFile(filepath.Join(root, "etc", "sluice", "access.toml"), []byte(grant), 0o640))

	if _, err := auth.ParseInvitation(f("invite alice --fleet blue", cmdline.ExitFailed)); err != nil {
		t.Errorf("the saved grants have no invitation: %v", err)
	}
	for range 2 { // the second time, only the relay still has her grants
		if stdout := f("revoke alice", cmdline.ExitFailed); stdout != "" {
			t.Errorf("revoke says %q", stdout)
		}
	}
	f("revoke ci", cmdline.ExitOK)
	if people := f("people --json", cmdline.ExitOK); people != "" {
		t.Errorf("left in the file: %s", people)
	}
}

// R1654
func TestInitSetsTheLimitsOfTheHistory(t *testing.T) {
	root := t.TempDir()
	f := func(code int, want string, flags ...string) {
		t.Helper()
		o := run(t, nil, append([]string{"init", "--domain", "relay.sluice.test", "--root", root}, flags...)...)
		if o.Code != code || !strings.Contains(o.Stdout+o.Stderr, want) {
			t.Errorf("%q: want exit %d and %q: %+v", flags, code, want, o)
		}
	}
	f(cmdline.ExitUsage, "--history is empty", "--history=")
	f(cmdline.ExitUsage, "not a size", "--history=20G")
	f(cmdline.ExitUsage, "at least 1MiB", "--history=20")
	f(cmdline.ExitUsage, "--history: ", "--history=1GiB\nAEP_TOKEN=x")
	for _, age := range []string{"5s", "6m", "59m59s"} {
		f(cmdline.ExitUsage, "m means minutes", "--history-age="+age)
	}
	f(cmdline.ExitUsage, "needs a unit", "--history-age=90")
	f(cmdline.ExitUsage, "--history-age: ", "--history-age=3months")
	f(cmdline.ExitOK, "Wrote", "--history=20GiB", "--history-age=90d")
	f(cmdline.ExitOK, "Kept", "--history=20480MiB", "--history-age=2160h")
	f(cmdline.ExitOK, "Kept")
	f(cmdline.ExitFailed, "overwrites nothing", "--history=5GiB")
	f(cmdline.ExitFailed, "overwrites nothing", "--history-age=7d")
	f(cmdline.ExitFailed, "overwrites nothing", "--history-age=60m") // valid, but another age
	text, err := os.ReadFile(filepath.Join(root, "etc", "sluice", "team.env"))
	if err != nil || !strings.Contains(string(text), "\nSLUICE_HISTORY=20GiB\nSLUICE_HISTORY_AGE=90d\n") {
		t.Errorf("team.env: %v\n%s", err, text)
	}
}

// R1520, R1523, R1524
func TestTeamWithItsOwnCertificate(t *testing.T) {
	root := t.TempDir()
	testcert.NewCA().Issue(time.Now().AddDate(0, 0, 1), "relay.sluice.test").Write(root)
	f := func(line, stdout, stderr string) {
		t.Helper()
		o := run(t, nil, append(strings.Fields(line), "--root", root)...)
		if o.Code != cmdline.ExitOK || !strings.Contains(o.Stdout, stdout) || !strings.Contains(o.Stderr, stderr) || strings.Contains(o.Stdout, "terms") {
			t.Errorf("%s: want %q and %q, got %+v", line, stdout, stderr, o)
		}
	}
	f("init --domain relay.sluice.test --tls-cert /cert.pem --tls-key /key.pem", "enable --now sluice-tls.socket", "--ca-file")
	f("people", "", "Nobody is invited")
	f("invite Dana.Ito --fleet blue", "sluice_invitation_", "sluice login https://relay.sluice.test\n")
	f("invite dana.ito --fleet blue --may observe", "", `looks like "Dana.Ito" (blue)`)
	f("invite 伊藤 --fleet bleu", "", "the fleet bleu is new; the others are blue\n")
	f("people", `NAME      FLEET  MAY              ADAPTER  EXPIRES
Dana.Ito  blue   observe,control  yes      never
dana.ito  blue   observe          yes      never
伊藤      bleu   observe,control  yes      never
`, "look alike")
	f("people --fleet bleu --json", `{"name":"伊藤","fleet":"bleu","may":["observe","control"],"adapter":true}`+"\n", "")
	f("people --fleet red", "", `nobody is in the fleet "red"`)
	f("revoke dana.ito", "dana.ito no longer", `still has access: "Dana.Ito" (blue)`)
}
