package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

const adapterSecret = cmdtest.Secret + "-adapter"

// laptop is a user's machine, with a home directory of its own.
type laptop struct {
	t         *testing.T
	home      string
	variables []string
}

func newLaptop(t *testing.T) *laptop {
	home := t.TempDir()
	return &laptop{t, home, []string{"HOME=" + home}}
}

func (l *laptop) state(name string) string { return filepath.Join(l.home, ".local/state/sluice", name) }

// expect runs a command line, checks its exit code and output, and returns the output.
func (l *laptop) expect(stdin, line string, code int, want string) string {
	l.t.Helper()
	o := sluice.Run(l.t, strings.NewReader(stdin), l.variables, strings.Fields(line)...)
	if o.Code != code || !strings.Contains(o.Stdout+o.Stderr, want) {
		l.t.Fatalf("%s: got %+v, want exit code %d and %q", line, o, code, want)
	}
	return o.Stdout + o.Stderr
}

// saveLogin writes a login as R1300 describes it.
func (l *laptop) saveLogin(url string) {
	l.write(l.state("logins.json"), fmt.Sprintf(`{"version":1,"logins":[{"url":%q,"token":%q,"adapter_token":%q}]}`, url, cmdtest.Secret, adapterSecret))
}

func (l *laptop) write(path, text string) {
	fixture.NoError(l.t, os.MkdirAll(filepath.Dir(path), 0o700))
	fixture.NoError(l.t, os.WriteFile(path, []byte(text), 0o700))
}

func (l *laptop) adapterSettings() adapter.Settings {
	s, err := adapter.LoadSettings(l.state("adapter"))
	fixture.NoError(l.t, err)
	return s
}

// invitingRelay starts a relay and returns an invitation to it.
func invitingRelay(t *testing.T) auth.Invitation {
	r := cmdtest.Serve(t, "SLUICE_SURFACES=aep", testrelay.Access(t, fmt.Sprintf(
		`grant = [{name = "a", token = %q, may = ["observe"]}, {name = "b", token = %q, may = ["publish"]}]`, cmdtest.Secret, adapterSecret)))
	return auth.Invitation{URL: "http://" + r.Addr, Token: cmdtest.Secret, AdapterToken: adapterSecret}
}

// R1300, R1301, R1302, R1304
func TestLoginsAreKeptByAddress(t *testing.T) {
	l, blue, red := newLaptop(t), invitingRelay(t), invitingRelay(t)
	l.expect("", "login", 0, "No login is saved")
	l.expect(blue.Encode()+"\n", "login "+blue.URL+"/", 0, "Logged in to "+blue.URL)
	if info, err := os.Stat(l.state("logins.json")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file of logins: %v, %v", info, err)
	}
	l.expect("", "sessions", 0, "")
	l.expect("", "open", 0, blue.URL)
	l.expect("", "sessions --url "+red.URL, cmdline.ExitFailed, "it wants a token")
	l.expect("wrong", "sessions --token-file - --url "+blue.URL, cmdline.ExitFailed, "another token")
	l.expect("", "adapter install codex --yes", 0, blue.URL+", with your login's adapter token")

	l.expect(red.Encode(), "login "+red.URL, 0, "Logged in")
	l.expect(strings.Repeat("A long mail.\n", 500)+red.Encode()+"\nBob\n", "login "+red.URL, 0, "Logged in")
	if got := l.expect("", "login", 0, ""); got != red.URL+" (default)\n"+blue.URL+"\n" {
		t.Errorf("the list is %q", got)
	}
	l.expect("", "open --url "+blue.URL, 0, blue.URL)
	if s := l.adapterSettings(); s.URL != blue.URL || s.Token != adapterSecret || !s.FromLogin {
		t.Errorf("after another login, the adapter has %+v", s)
	}
	l.expect("", "adapter install codex --yes", 0, red.URL+", with your login's")

	l.expect("", "login --switch "+blue.URL, 0, "")
	l.expect("own", "adapter install codex --yes --token-file -", 0, red.URL+", with a token")
	l.expect("", "open", 0, blue.URL)
	l.expect("", "logout", 0, "Commands use "+red.URL)
	l.expect("", "sessions --url "+blue.URL, cmdline.ExitFailed, "it wants a token")
	l.expect("", "login --switch "+blue.URL, cmdline.ExitFailed, "no login is saved for")
	l.expect("", "logout "+red.URL, 0, "Logged out")
	l.expect("", "logout", cmdline.ExitFailed, "no login is saved")
	l.expect("", "adapter install codex", 0, red.URL+", with a token")
}

// R1301, R1303
func TestLoginSavesNothingThatIsWrong(t *testing.T) {
	t.Parallel()
	l, good := newLaptop(t), invitingRelay(t)
	l.expect("", "login "+good.URL, cmdline.ExitUsage, "not an invitation")
	l.expect(good.Encode()[:50], "login "+good.URL, cmdline.ExitUsage, "damaged")
	l.expect(good.Encode(), "login "+good.URL+"/other", cmdline.ExitUsage, "this invitation is for "+good.URL)
	l.expect("", "login http://relay.invalid", cmdline.ExitUsage, "unencrypted")
	for _, line := range []string{"login " + good.Encode(), "login " + good.URL + " " + good.Encode()} {
		if out := l.expect("", line, cmdline.ExitUsage, "never an argument"); strings.Contains(out, good.Encode()) {
			t.Errorf("the error repeats the invitation: %s", out)
		}
	}
	for _, revoked := range []auth.Invitation{{URL: good.URL, Token: "old", AdapterToken: adapterSecret}, {URL: good.URL, Token: good.Token, AdapterToken: "old"}} {
		l.expect(revoked.Encode(), "login "+good.URL, cmdline.ExitFailed, "refuses this invitation")
	}
	l.expect("", "login", 0, "No login is saved")

	for text, want := range map[string]string{`{"version":2}`: "version 2", cmdtest.Secret: "not a file of logins"} { // R1300
		l.write(l.state("logins.json"), text)
		l.expect(good.Encode(), "login "+good.URL, cmdline.ExitFailed, want)
		l.expect("", "sessions --url "+good.URL, cmdline.ExitUsage, want)
		l.expect(good.Token, "sessions --token-file - --url "+good.URL, 0, "")
	}
}

// R1301: the relay takes a moment to notice what sluice invite has written.
func TestLoginWaitsForANewInvitation(t *testing.T) {
	invitation := invitingRelay(t)
	target, err := url.Parse(invitation.URL)
	fixture.NoError(t, err)
	var requests atomic.Int64
	late := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			r.Header.Set("Authorization", "Bearer unknown")
		}
		httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, r)
	}))
	defer late.Close()
	invitation.URL = late.URL
	newLaptop(t).expect(invitation.Encode(), "login "+late.URL, 0, "Logged in")
}

// R1302: an invited person's own token may not publish.
func TestCommandsThatPublishUseTheAdapterToken(t *testing.T) {
	l, invitation := newLaptop(t), invitingRelay(t)
	l.expect(invitation.Encode(), "login "+invitation.URL, 0, "Logged in")
	l.expect(cmdtest.Event, "emit", 0, "")
	l.expect("", "demo --duration 1s", 0, "")
	l.expect("", "doctor --quick --publish --admin off", 0, "on the stream after")
}

// tokenLog is a server that records the tokens that it gets.
type tokenLog struct {
	*httptest.Server
	mu     sync.Mutex
	tokens []string
}

func startTokenLog(t *testing.T, handler http.HandlerFunc) *tokenLog {
	s := &tokenLog{}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		s.tokens = append(s.tokens, strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
		s.mu.Unlock()
		handler(w, r)
	}))
	t.Cleanup(s.Close)
	return s
}

func (s *tokenLog) got(token string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.tokens, token)
}

// R1302, R1303, R1304
func TestSavedTokenGoesOnlyToItsAddress(t *testing.T) {
	other := startTokenLog(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) })
	f := func(line, token string) {
		t.Helper()
		l := newLaptop(t)
		own := startTokenLog(t, func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, other.URL+r.URL.Path, http.StatusTemporaryRedirect)
		})
		l.saveLogin(own.URL)
		sluice.Run(t, strings.NewReader(cmdtest.Event), l.variables, strings.Fields(line)...)
		if token != "" && !own.got(token) {
			t.Errorf("%s: the login's relay does not get its token", line)
		}
		if other.got(cmdtest.Secret) || other.got(adapterSecret) {
			t.Fatalf("%s: a saved token reaches another address", line)
		}
	}
	for _, line := range []string{
		"tail", "tail --ws", "sessions", "sessions --watch", "sessions delete s", "timeline s",
		"control pause --session s", "forward --to " + other.URL, "doctor --quick --admin " + other.URL,
	} {
		f(line, cmdtest.Secret)
	}
	for _, line := range []string{"emit", "demo", "adapter install codex --dry-run"} {
		f(line, adapterSecret)
	}
	f("doctor --last-hour --admin "+other.URL, "")
	f("doctor --quick --admin off "+other.URL, "")
	f("tail --url "+other.URL, "")
}
