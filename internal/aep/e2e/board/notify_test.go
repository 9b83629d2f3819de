package board

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/netns"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// programVariable names the built program. It is set only inside the namespaces.
const programVariable = "SLUICE_ISOLATED_BIN"

// Covers R2230, R2231 and R2232.
func TestAQuestionFindsItsPerson(t *testing.T) {
	browser, err := exec.LookPath("firefox-esr")
	if err != nil {
		t.Skip("firefox-esr is not installed")
	}
	program := os.Getenv(programVariable)
	if program == "" {
		runIsolated(t)
		return
	}
	netns.RequireLoopbackOnly(t)
	service := startPushService(t)
	relay := testrelay.SpawnKilled(t, append(service.relaySettings, "SLUICE_SURFACES=aep", "SLUICE_DATA="+t.TempDir(), testrelay.Access(t, team))...)
	board := behindPrefix(t, relay.Addr, "/team/sluice")
	f := startFirefox(t, browser, object{
		"dom.push.serverURL": service.socketURL, "dom.push.testing.allowInsecureServerURL": true, "dom.push.alwaysConnect": true,
		"permissions.default.desktop-notification": 1, "alerts.useSystemBackend": false,
		"network.manage-offline-status": false, "network.dns.disabled": true,
	})
	// Marionette turns the push client off. Firefox loses calls until it has connected.
	f.runInBrowser(`Services.prefs.setBoolPref("dom.push.connection.enabled", true);
		Cc["@mozilla.org/push/Service;1"].getService(Ci.nsIPushService).wrappedJSObject.service; return ""`)
	service.await(t, 0)

	// Alice turns notifications on, and closes the page.
	first := f.tabs()[0]
	var tab struct{ Handle string }
	f.call("WebDriver:NewWindow", object{"type": "tab"}, &tab)
	f.call("WebDriver:SwitchToWindow", object{"handle": tab.Handle}, nil)
	f.visit(board + "#token=secret-alice")
	f.click(`//button[@id="bell" and not(@hidden)]`)
	f.awaitText("Notify this device")
	f.click(`//input[@id="notify-on"]`)
	f.awaitText("Notifications are on.")
	f.call("WebDriver:CloseWindow", object{}, nil)
	f.call("WebDriver:SwitchToWindow", object{"handle": first}, nil)

	// A script asks. Her tap opens a new tab, which is signed in.
	finish := startScript(t, program, board, "Deploy build 42?")
	shown := f.tapNotification("asks")
	if strings.Contains(shown, "build 42") || strings.Contains(shown, "make deploy") {
		t.Errorf("the notification shows the question: %q", shown)
	}
	if !poll.Within(patience, func() bool { return len(f.tabs()) == 2 }) {
		t.Fatal("the tap opened no tab")
	}
	opened := slices.DeleteFunc(f.tabs(), func(handle string) bool { return handle == first })
	f.call("WebDriver:SwitchToWindow", object{"handle": opened[0]}, nil)
	allow := func(question string) {
		t.Helper()
		f.await(question, func() string { return f.run(`return document.querySelector(".linked")?.innerText ?? ""`) })
		f.click(`//article[contains(@class, "linked")]//button[.="Allow" and not(ancestor-or-self::*[@disabled or @aria-disabled="true"])]`)
	}
	allow("Deploy build 42?")
	finish()

	// The next tap uses the page that is open.
	finish = startScript(t, program, board, "Deploy build 43?")
	f.tapNotification("asks")
	allow("Deploy build 43?")
	finish()
	if tabs := f.tabs(); len(tabs) != 2 {
		t.Errorf("%d tabs are open, want 2", len(tabs))
	}

	service.await(t, 1)
	f.click(`//button[.="Sign out"]`)
	service.await(t, 0)
	testrelay.CheckLog(t, relay)
}

func runIsolated(t *testing.T) {
	if os.Getenv("SLUICE_CLIENTS") == "" {
		t.Skip("SLUICE_CLIENTS is not set: run make test-clients")
	}
	if err := netns.Check(); err != nil {
		t.Skipf("Firefox runs only in a network namespace: %v", err)
	}
	program := filepath.Join(t.TempDir(), "sluice")
	fixture.NoError(t, testrelay.Build(program))
	netns.Rerun(t, []string{"PATH=" + os.Getenv("PATH") + ":/usr/sbin:/sbin", programVariable + "=" + program})
}

// await waits until Firefox is connected, and has this many subscriptions.
func (s *pushService) await(t *testing.T, want int) {
	t.Helper()
	var connected bool
	var got int
	reached := poll.Within(patience, func() bool {
		connected, got = s.state()
		return connected && got == want
	})
	if !reached {
		t.Fatalf("Firefox is connected: %v; it has %d subscriptions, want %d", connected, got, want)
	}
}

// behindPrefix starts a proxy that serves a relay below a path, and returns the board's address.
func behindPrefix(t *testing.T, relay, prefix string) string {
	proxy := httptest.NewServer(http.StripPrefix(prefix, httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: relay})))
	t.Cleanup(proxy.Close)
	return proxy.URL + prefix + "/"
}

// startScript starts a script of Alice's that asks. finish checks that it went on, and named her.
func startScript(t *testing.T, program, relay, question string) (finish func()) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	t.Cleanup(cancel)
	home := t.TempDir()
	fixture.NoError(t, os.WriteFile(filepath.Join(home, "token"), []byte("secret-alice-adapter"), 0o600))
	cmd := exec.CommandContext(ctx, "sh", "-c", `"$0" ask --url "$1" --token-file token --command "make deploy" "$2" && echo deployed`, program, relay, question)
	cmd.Dir = home
	cmd.Env = []string{"HOME=" + home}
	var out, errors strings.Builder
	cmd.Stdout = &out
	cmd.Stderr = &errors
	fixture.NoError(t, cmd.Start())
	return func() {
		t.Helper()
		err := cmd.Wait()
		if err != nil || !strings.Contains(out.String(), "alice") || !strings.HasSuffix(out.String(), "deployed\n") {
			t.Fatalf("the script: %v\nstdout: %s\nstderr: %s", err, &out, &errors)
		}
	}
}
