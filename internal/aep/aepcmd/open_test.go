package aepcmd

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// Covers R1143, R1144 and SIGNIN-1.
func TestOpenHandsTheBrowserATokenOutsideItsCommandLine(t *testing.T) {
	p := cmdtest.Serve(t, "AEP_TOKEN=plain-token", testrelay.Access(t, `grant = [{name = "me", token = "`+cmdtest.Secret+`", may = ["observe", "control"]}]`))
	seen := t.TempDir() + "/seen"
	browser := cmdtest.File(t, "browser", `{ echo "$@"; export -p; echo end; } >`+seen)
	variables := []string{"BROWSER=sh " + browser, "AEP_TOKEN=plain-token", "COPY=" + cmdtest.Secret, "AEP_TOKEN_FILE=" + cmdtest.File(t, "tokens", "old\n"+cmdtest.Secret+"\n")}
	done := make(chan cmdtest.Outcome, 1)
	go func() { done <- sluice.Run(t, nil, variables, "open", "--url", p.Addr) }()
	var text []byte
	poll.Until(t, "the browser's start", func() bool {
		text, _ = os.ReadFile(seen)
		return strings.HasSuffix(string(text), "end\n")
	})
	if strings.Contains(string(text), cmdtest.Secret) || strings.Contains(string(text), "plain-token") {
		t.Errorf("the browser starts with a token:\n%s", text)
	}
	address, _, _ := strings.Cut(string(text), "\n")
	req, err := http.NewRequest("GET", address, nil)
	fixture.NoError(t, err)
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	fixture.NoError(t, err)
	defer resp.Body.Close()
	board := "http://" + p.Addr + "/"
	if got := resp.Header.Get("Location"); got != board+"#token="+cmdtest.Secret {
		t.Errorf("the browser is sent to %q", got)
	}
	if o := <-done; o != (cmdtest.Outcome{Stdout: board + "\n"}) {
		t.Errorf("%+v", o)
	}
}

// Covers R1143 and R1145.
func TestOpenSaysWhyItCannot(t *testing.T) {
	p, off := cmdtest.Serve(t, "AEP_TOKEN="+cmdtest.Secret), cmdtest.Serve(t, "SLUICE_BOARD=off")
	f := func(variable string, code int, want string, args ...string) {
		t.Helper()
		o := sluice.Run(t, nil, []string{variable, "AEP_TOKEN=" + cmdtest.Secret}, append([]string{"open"}, args...)...)
		if o.Code != code || !strings.Contains(o.Stdout+o.Stderr, want) {
			t.Errorf("%s %q: %+v, want %d and %q", variable, args, o, code, want)
		}
	}
	f("SSH_CONNECTION=c", cmdline.ExitOK, "http://"+p.Addr+"/\nsluice open: no browser found", "--url", p.Addr)
	f("BROWSER=false", cmdline.ExitFailed, "false: exit status 1", "--url", p.Addr)
	f("AEP_TOKEN=wrong", cmdline.ExitFailed, "401", "--url", p.Addr)
	f("", cmdline.ExitFailed, "SLUICE_BOARD", "--url", off.Addr)
	f("", cmdline.ExitFailed, "Unix socket", "--url", "unix:"+t.TempDir()+"/s")
	f("", cmdline.ExitUsage, "a phone cannot reach", "--qr", "--url", p.Addr)
}
