package main

import (
	"fmt"
	"testing"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// Covers R2818.
func TestTokenPrint(t *testing.T) {
	t.Parallel()
	l := newLaptop(t)
	prints := func(stdin, flags, want string) {
		t.Helper()
		if got := l.expect(stdin, "token print "+flags, 0, ""); got != want+"\n" {
			t.Errorf("%q: got %q, want %q", flags, got, want)
		}
	}
	l.expect("", "token print", cmdline.ExitFailed, "no login is saved")
	l.write(l.state("logins.json"), `{"version":1,"logins":[
		{"url":"https://team.invalid","token":"team-own","adapter_token":"team-publisher"},
		{"url":"http://127.0.0.1:1","token":"up-own","adapter_token":"up-publisher","up":true},
		{"url":"https://one.invalid","token":"same","adapter_token":"same"}]}`)
	prints("", "", "team-publisher")
	prints("", "--url http://127.0.0.1:1", "up-publisher")
	l.expect("", "token print --personal", 0, "team-own\n")
	l.expect("", "token print --personal", 0, "approve its own questions")
	l.expect("", "token print --url https://one.invalid", cmdline.ExitFailed, "no token that may only publish")
	l.expect("", "token print --url https://other.invalid", cmdline.ExitFailed, "no login is saved for")
	l.expect("", "token print --url=", cmdline.ExitUsage, "empty")

	invitation := auth.Invitation{URL: "https://new.invalid", Token: "new-own", AdapterToken: "new-publisher"}.Encode()
	prints(fmt.Sprintf("Hello Alice,\n%s\n", invitation), "--token-file -", "new-publisher")
	l.expect("plain", "token print --token-file -", cmdline.ExitUsage, "not an invitation")
	l.expect(invitation, "token show", cmdline.ExitFailed, "sluice token print")
	home := l.variables[0]
	l.variables = []string{home, "AEP_TOKEN=" + invitation}
	prints("", "", "new-publisher")
	l.variables = []string{home, "AEP_TOKEN=printed-earlier"}
	prints("", "", "team-publisher")
}
