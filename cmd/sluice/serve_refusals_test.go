//go:build unix

package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
)

// Covers R11 and R1511.
func TestCheckNamesEveryRefusal(t *testing.T) {
	env := []string{
		"AEP_HOST=0.0.0.0", `AEP_TOKEN="hidden"`, "SLUICE_HISTORY=64MiB", "SLUICE_CLUSTER_CA=~/hidden", "SLUICE_SURFACES=aep",
		"AEP_TOKEN_FILE=" + cmdtest.File(t, "tokens", "${hidden}\nhidden\n"),
		"SLUICE_ACCESS=" + cmdtest.File(t, "access", `grant = [{name = "a", token = "hidden", may = ["observe"]}]`),
		"SLUICE_CA_FILE=" + cmdtest.File(t, "ca", "no certificate"), "SLUICE_DATA=" + cmdtest.File(t, "data", ""),
	}
	want := []string{
		"AEP_TOKEN: is wrapped", `SLUICE_HISTORY_AGE \(--history-age\): 60 needs a unit`, "SLUICE_CLUSTER_CA: starts with ~",
		"AEP_TOKEN_FILE: .*line 1: .*line 2: ", `SLUICE_ACCESS: .*grant "a"`, "SLUICE_CA_FILE: ", "SLUICE_DATA: ",
	}
	o := run(t, env, "serve", "--check", "--history-age=60")
	lines := regexp.MustCompile("^sluice: " + strings.Join(want, ".*\nsluice: ") + ".*\n$")
	if o.Code != cmdline.ExitUsage || !lines.MatchString(o.Stderr) || strings.Contains(o.Stderr, "hidden") {
		t.Errorf("exit %d, stderr:\n%s", o.Code, o.Stderr)
	}
	if o := run(t, env, "serve"); o.Code != cmdline.ExitUsage || o.served != nil {
		t.Errorf("a start exits with %d: %s", o.Code, o.Stderr)
	}
}

// Covers R1511 and R4772.
func TestCheckFailsIfAShortTokenKeepsLoopback(t *testing.T) {
	args := []string{"serve", "--check", "--data", t.TempDir()}
	refusal := regexp.MustCompile(`^sluice: AEP_TOKEN: is shorter .* only on loopback.*AEP_HOST=localhost\n$`)
	if o := run(t, []string{"AEP_TOKEN=secret"}, args...); o.Code != cmdline.ExitUsage || !refusal.MatchString(o.Stderr) {
		t.Errorf("exit %d, stderr:\n%s", o.Code, o.Stderr)
	}
	wantStderr(t, `^$`, []string{"AEP_TOKEN=secret", "AEP_HOST=127.0.0.1"}, args...)
	wantStderr(t, `^$`, []string{"AEP_TOKEN=" + cmdtest.Secret}, args...)
}

// Covers R4772.
func TestAShortTokenStartsOnLoopbackWithAWarning(t *testing.T) {
	for token, warns := range map[string]bool{"secret": true, cmdtest.Secret: false} {
		o := run(t, []string{"AEP_TOKEN=" + token}, "serve", "--data", t.TempDir())
		if o.served == nil || o.served.Loopback() != warns || strings.Contains(o.Stderr, "only on loopback") != warns {
			t.Errorf("token %s: exit %d, stderr:\n%s", token, o.Code, o.Stderr)
		}
	}
}
