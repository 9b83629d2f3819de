package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// R1536, R1537
func TestInvitationWorksAsAToken(t *testing.T) {
	invitation := invitingRelay(t)
	other := startTokenLog(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) })
	text := invitation.Encode()
	mail := "Your invitation:\n\n" + text[:60] + "\n" + text[60:] + "\n\nBob\n"
	file := cmdtest.File(t, "invitation", mail)
	for _, way := range [][2]string{{"", " --token-file " + file}, {"AEP_TOKEN=" + mail}, {"AEP_TOKEN_FILE=" + file}} {
		l := newLaptop(t)
		l.saveLogin(other.URL)
		l.variables = append(l.variables, way[0])
		for line, want := range map[string]string{
			"sessions": "", "emit": "", "open": "paste your invitation", "doctor --quick --publish --admin off": "on the stream after",
			"adapter install codex --dry-run": invitation.URL + ", with the invitation's adapter token",
		} {
			out := l.expect(cmdtest.Event, line+way[1], 0, want)
			out += l.expect(cmdtest.Event, line+way[1]+" --url "+other.URL, cmdline.ExitUsage, "this invitation is for "+invitation.URL)
			if strings.Contains(out, text[20:60]) {
				t.Errorf("%s prints the invitation: %s", line, out)
			}
		}
		l.expect("", "doctor --quick --admin off"+way[1]+" "+other.URL, cmdline.ExitUsage, "this invitation is for")
		l.expect("", "aepws tail --url "+other.URL+way[1], cmdline.ExitUsage, "this invitation is for")
	}
	if len(other.tokens) > 0 {
		t.Errorf("another address got %d requests", len(other.tokens))
	}
	l := newLaptop(t)
	l.expect(mail, "sessions --token-file - --url "+invitation.URL+"/", 0, "")
	l.expect(text[:60], "sessions --token-file - --url "+other.URL, cmdline.ExitUsage, "damaged")
	invitation.Token = "revoked"
	l.expect(invitation.Encode(), "sessions --token-file -", cmdline.ExitFailed, "refuses the invitation")
	l.expect("", "login", 0, "No login is saved")
	l.variables = append(l.variables, "SLUICE_WEBHOOK_TOKEN="+text)
	l.expect("", "forward --url "+invitation.URL+" --to "+other.URL, cmdline.ExitUsage, "this is an invitation")
}

// R1536
func TestMisplacedInvitationIsNotPrinted(t *testing.T) {
	invitation := auth.Invitation{URL: "http://127.0.0.1:1", Token: "own", AdapterToken: "adapter"}
	text := invitation.Encode()
	for _, line := range []string{"sessions --url " + invitation.URL + " --token-file", "sessions --url", "sessions", "doctor --admin off", "adapter install", ""} {
		if out := newLaptop(t).expect("", line+" "+text, cmdline.ExitUsage, ""); strings.Contains(out, text[20:60]) {
			t.Errorf("%q prints the invitation: %s", line, out)
		}
	}
}

// R1538
func TestAdapterKeepsOnlyAnInvitationsPublishingToken(t *testing.T) {
	invitation := invitingRelay(t)
	file := cmdtest.File(t, "invitation", invitation.Encode())
	f := func(saved, flags, want string) {
		t.Helper()
		l := newLaptop(t)
		path := filepath.Join(l.state("adapter"), "settings.json")
		if saved != "" {
			l.write(path, fmt.Sprintf(`{"url":%q,"token":%q,"token_file":%q}`, saved, invitation.Encode(), file))
		}
		l.expect("", "adapter install codex --yes "+flags, 0, "")
		text, err := os.ReadFile(path)
		fixture.NoError(t, err)
		if s := l.adapterSettings(); s.Token != want || s.TokenFile != "" || auth.HasInvitation(string(text)) {
			t.Errorf("saved for %q, flags %q: the settings are %s", saved, flags, text)
		}
	}
	f("", "--token-file "+file, adapterSecret)
	f(invitation.URL, "", adapterSecret)
	f(invitation.URL+"/other", "", "")
}
