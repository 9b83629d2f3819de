package main

import (
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/engine/client/transport"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// newKeptWorld is an askWorld whose relay has a history, and two grants for jobs.
func newKeptWorld(t *testing.T) *askWorld {
	jobs := blueGrant("ci", `may = ["publish"]`) + blueGrant("other", `may = ["publish"]`)
	return newAskWorld(t, jobs, "SLUICE_HISTORY=64MiB", "SLUICE_DATA="+t.TempDir())
}

// pending asks without waiting, and returns the row of the open question.
func (w *askWorld) pending(args ...string) askRow {
	w.t.Helper()
	w.ask(append([]string{"--no-wait"}, args...)...).exits(w.t, 75, "")
	return w.question()
}

// waiting returns once the relay has the call's question.
func (a *asking) waiting(t *testing.T) *asking {
	t.Helper()
	poll.Until(t, "the wait", func() bool { return strings.Contains(a.stderr.String(), "waiting until") })
	return a
}

// Covers R5062.
func TestAskWithAKeyExitsWithTheOutcome(t *testing.T) {
	t.Parallel()
	w := newKeptWorld(t)
	options := []string{"--option", "eu=Europe", "--option", "us"}
	for i, c := range []struct {
		flags, answer []string
		code, again   int
		stdout        string
	}{
		{nil, []string{"--option", "allow"}, 0, 5, "Allowed by ada"},
		{[]string{"--repeatable"}, []string{"--option", "allow"}, 0, 0, "Allowed by ada"},
		{nil, []string{"--text", "later"}, 3, 3, "Denied by ada: later"},
		{options, []string{"--option", "eu"}, 0, 5, "Answered by ada: eu"},
		{options, []string{"--option", "deny"}, 3, 3, "Stopped by ada"},
		{[]string{"--text"}, []string{"--text", "no"}, 0, 5, "Answered by ada: no"},
	} {
		args := append([]string{"--key", fmt.Sprint(i), "Deploy?"}, c.flags...)
		w.respond(w.pending(args...), 0, c.answer...)
		w.ask(args...).exits(t, c.code, c.stdout)
		if c.again != c.code {
			c.stdout = ""
		}
		w.ask(args...).exits(t, c.again, c.stdout)
	}

	asJSON := func(key string, args ...string) *asking {
		return w.ask(append([]string{"--json", "--key", key}, args...)...)
	}
	asJSON("1", "Deploy?").exits(t, 5, `{"outcome":"taken"}`)
	asJSON("late", "--timeout", "1ms", "Deploy?").exits(t, 4, `{"outcome":"timeout"}`)
	asJSON("k", "--no-wait", "Deploy?").exits(t, 75, `{"outcome":"pending"}`)
	w.respond(w.question(), 0, "--option", "allow")
	for _, other := range [][]string{{"Delete?"}, {"--label", "prod", "Deploy?"}, {"--command", "ls", "Deploy?"}, {"--project-name", "other", "Deploy?"}} {
		asJSON("k", other...).exits(t, 1, `{"outcome":"differs"}`)
	}
	w.askAs("other", "--key", "k", "Deploy?").exits(t, 1, "")
	asJSON("k", "Deploy?").exits(t, 0, `{"outcome":"allowed","option":"allow","by":"ada"}`)

	stopped := asJSON("stop", "Deploy?").waiting(t)
	w.control(w.question(), 0, "cancel", "--scope", "session")
	stopped.exits(t, 3, `{"outcome":"stopped","by":"ada"}`)
}

// Covers R5063.
func TestAskWithdrawsAKey(t *testing.T) {
	t.Parallel()
	w := newKeptWorld(t)
	w.ask("--key", "k", "--withdraw").exits(t, 1, "")
	a := w.ask("--key", "k", "Deploy?").waiting(t)
	w.ask("--key", "k", "--withdraw").exits(t, 0, "withdrawn")
	a.exits(t, 3, "")
	w.ask("--key", "k", "--withdraw", "--json").exits(t, 0, `{"outcome":"withdrawn"}`)

	const key = "a b&c=ü/+"
	w.respond(w.pending("--key", key, "Deploy?"), 0, "--option", "allow")
	w.ask("--key", key, "Deploy?").exits(t, 0, "Allowed by ada")
	w.ask("--key", key, "--withdraw").exits(t, 5, "taken")
}

// Covers R5060, R5063.
func TestAskWithAKeyFailsAtOnce(t *testing.T) {
	t.Parallel()
	w := newAskWorld(t, "")
	f := func(env []string, code int, want string, args ...string) {
		t.Helper()
		if o := run(t, env, append([]string{"ask"}, args...)...); o.Code != code || !strings.Contains(o.Stderr, want) {
			t.Errorf("%q: want exit %d and %q: %+v", args, code, want, o)
		}
	}
	env := append(w.as(w.ada.AdapterToken), "PIN=tangerine")
	for want, args := range map[string][]string{
		"--no-wait needs":     {"--no-wait", "Deploy?"},
		"--repeatable needs":  {"--repeatable", "Deploy?"},
		"--withdraw needs":    {"--withdraw"},
		"--key is empty":      {"--key=", "Deploy?"},
		"UTF-8":               {"--key", "\xff", "Deploy?"},
		"one question":        {"--key", "k"},
		"checks the digest":   {"--key", "k", "--digest-optional", "Deploy?"},
		"publishes the names": {"--key", "k", "--for", "ada", "--addressed=false", "Deploy?"},
		"published as it is":  {"--key", "k-tangerine", "--secret-env", "PIN", "Deploy?"},
		"no question":         {"--key", "k", "--withdraw", "Deploy?"},
		"takes no --command":  {"--key", "k", "--withdraw", "--command", "ls"},
	} {
		f(env, cmdline.ExitUsage, want, args...)
	}
	args := []string{"--key", "k", "Deploy?"}
	f(env, 1, "history", args...)
	f(w.as(cmdtest.Secret), 1, "--token-file", args...)
	keeping := newKeptWorld(t)
	f(keeping.as(keeping.ada.Token), 1, "right to publish", args...)
	f([]string{"SLUICE_URL=http://" + cmdtest.Serve(t, "SLUICE_HISTORY=64MiB", "SLUICE_DATA="+t.TempDir()).Addr}, 1, "token", args...)
	old := httptest.NewServer(http.NotFoundHandler())
	defer old.Close()
	f([]string{"SLUICE_URL=" + old.URL}, 1, "upgrade", args...)
	previous := httptest.NewServer(http.HandlerFunc(refuseBinding))
	defer previous.Close()
	f([]string{"SLUICE_URL=" + previous.URL}, 1, "refuses: it cannot bind a key to its action: upgrade it", args...)
}

// refuseBinding answers as 1.13 does.
func refuseBinding(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, `the body is not a valid question: json: cannot unmarshal JSON string into Go keeper.request: unknown object member name "binding"`, http.StatusBadRequest)
}

// Each pair is published alike. Covers R5061.
func TestAskBindsAKeyToItsWholeAction(t *testing.T) {
	t.Parallel()
	w := newKeptWorld(t)
	long := strings.Repeat("true; ", 2000)
	for i, pair := range [][2][]string{
		{{"--project-name", "shop", "Deploy?"}, {"--project-name", "bank", "Deploy?"}},
		{{"Mail ann@example.com?"}, {"Mail eve@example.com?"}},
		{{"--label", "ann@example.com", "Mail?"}, {"--label", "eve@example.com", "Mail?"}},
		{{"--option", "allow=ann@example.com", "Mail?"}, {"--option", "allow=eve@example.com", "Mail?"}},
		{{"--command", long + "ls", "Run?"}, {"--command", long + "rm", "Run?"}},
	} {
		key := []string{"--json", "--key", fmt.Sprint(i)}
		w.ask(append(append(key, "--no-wait"), pair[0]...)...).exits(t, 75, `{"outcome":"pending"}`)
		other := w.ask(append(key, pair[1]...)...)
		other.exits(t, 1, `{"outcome":"differs"}`)
		if !strings.Contains(other.stderr.String(), "--project-name") {
			t.Errorf("the message is %q", other.stderr.String())
		}
		w.ask(append(append(key, "--no-wait"), pair[0]...)...).exits(t, 75, `{"outcome":"pending"}`)
	}
}

// Covers R5061.
func TestAskWithAKeyPublishesNoTypedText(t *testing.T) {
	t.Parallel()
	w := newKeptWorld(t)
	row := w.pending("--key", "k", "--text", "The code?")
	w.respond(row, 0, "--text", "tangerine")
	w.ask("--key", "k", "--text", "The code?").exits(t, 0, "Answered by ada: tangerine")
	var events string
	poll.Until(t, "the answer's event", func() bool {
		events = fmt.Sprint(w.events(row))
		return strings.Contains(events, "[filled in]")
	})
	if strings.Contains(events, "tangerine") {
		t.Errorf("the text is published: %s", events)
	}
}

// Covers R5062, R5064.
func TestAskWithAKeyHandsOverAndWaitsForAHeldAllow(t *testing.T) {
	t.Parallel()
	w := newKeptWorld(t)
	args := func(people string, flags ...string) []string {
		return append(flags, "--key", "k", "--for", people, "Deploy?")
	}
	w.pending(args("bob")...)
	row := w.pending(args("ada")...)
	if people := fmt.Sprint(row.Questions[0].Data["for"]); people != "[ada]" {
		t.Fatalf("the question is for %s", people)
	}
	w.respond(row, 0, "--option", "allow")

	// The list of bob cannot return yet, so the relay answers 503.
	held, quick := w.ask(args("bob")...), w.ask(args("bob", "--no-wait", "--json")...)
	for _, call := range []*asking{held, quick} {
		poll.Until(t, "the relay's reason", func() bool { return strings.Contains(call.stderr.String(), "held: ") })
	}
	w.pending(args("cy")...)
	quick.exits(t, 75, `{"outcome":"pending"}`)
	w.ask("--key", "k", "--withdraw").exits(t, 0, "withdrawn")
	held.exits(t, 3, "")
}

// The two jobs differ in home, folder, user and secret. Covers R5060, R5061.
func TestAskWithAKeyRedactsAlikeOnEveryHost(t *testing.T) {
	t.Parallel()
	w := newKeptWorld(t)
	job := func(name string, flags ...string) *asking {
		home := t.TempDir()
		env := append(w.as(grantToken("ci")), "HOME="+home, "USER="+name, "PIN=pin-of-"+name)
		args := []string{
			"ask", "--key", "k", "--label", "nightly", "--secret-env", "PIN", "--project-name", "shop", "--for", "ada",
			"--command", "deploy " + home + "/app pin-of-" + name, "Tell bob@example.com?",
		}
		cmd, _ := cmdtest.Command(t, env, append(args, flags...)...)
		cmd.Dir = home
		return w.start(cmd)
	}
	job("first", "--no-wait").exits(t, 75, "")
	row := w.question()
	data := row.Questions[0].Data
	const prompt = "[WARNING: hidden text may run commands] [nightly] Tell [REDACTED:pii]@example.com? — deploy ~/app [REDACTED:secret]"
	if data["prompt"] != prompt || data["command"] == nil || fmt.Sprint(data["for"]) != "[ada]" {
		t.Errorf("question: %v", data)
	}
	if row.Agent != "ask" || row.Project != "shop" || row.Person != "first" {
		t.Errorf("row: %+v", row)
	}
	sum := sha256.Sum256([]byte("k"))
	events := w.events(row)
	if last := events[len(events)-1]; last["sluiceasker"] != fmt.Sprintf("ask-%x", sum[:16]) || last["capture"] != "redacted" {
		t.Errorf("event: %v", last)
	}
	w.respond(row, 0, "--option", "allow")
	job("second", "--keep-pii").exits(t, 1, "")
	job("second").exits(t, 0, "Allowed by ada")
}

// Covers R5064.
func TestAskWithAKeyInARetriedJob(t *testing.T) {
	t.Parallel()
	w := newKeptWorld(t)
	for signal, code := range map[os.Signal]int{syscall.SIGTERM: 1, syscall.SIGINT: diedOfSignal} {
		a := w.askAs("ci", "--key", "deploy-7", "--project-name", "shop", "Deploy abc?").waiting(t)
		fixture.NoError(t, a.Process.Signal(signal))
		a.exits(t, code, "")
	}
	job := func() *asking {
		dir := filepath.Join(t.TempDir(), "shop")
		fixture.NoError(t, os.MkdirAll(filepath.Join(dir, ".git"), 0o700))
		fixture.NoError(t, os.Symlink("/bin/echo", filepath.Join(dir, "deploy")))
		env := append(w.as(grantToken("ci")), "GITHUB_RUN_ID=7", "GITHUB_SHA=abc")
		return w.startIn(dir, env, "/bin/sh", "-c", strings.TrimSpace(askExample(t, "outlives the job"))+" deployed")
	}
	a := job().waiting(t)
	w.relay.Kill()
	w.relay = cmdtest.Serve(t, w.settings...)
	w.respond(w.question(), 0, "--option", "allow")
	a.exits(t, 0, "Allowed by ada\ndeployed")
	job().exits(t, 5, "")
}

// A proxy loses the response with the Allow, and then answers as an old node. Covers R5064.
func TestAskWithAKeyRetriesItsTake(t *testing.T) {
	t.Parallel()
	w := newKeptWorld(t)
	var requests atomic.Int32
	var hasLost atomic.Bool
	relay := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: w.relay.Addr})
	proxy := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		switch requests.Add(1) {
		case 2:
			http.NotFound(out, r)
			return
		case 3:
			refuseBinding(out, r)
			return
		}
		response := httptest.NewRecorder()
		relay.ServeHTTP(response, r)
		if strings.Contains(response.Body.String(), `"answered"`) && !hasLost.Swap(true) {
			panic(http.ErrAbortHandler)
		}
		out.WriteHeader(response.Code)
		_, _ = response.Body.WriteTo(out)
	}))
	t.Cleanup(proxy.Close)
	a := w.ask("--url", proxy.URL, "--key", "k", "Deploy?").waiting(t)
	w.respond(w.question(), 0, "--option", "allow")
	a.exits(t, 0, "Allowed by ada")
	if !hasLost.Load() {
		t.Error("no response was lost")
	}
}

// Covers R5064.
func TestAskWithAKeyReachesTheRelayAsOtherCommands(t *testing.T) {
	t.Parallel()
	w := newKeptWorld(t)
	relay := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: w.relay.Addr})
	private := httptest.NewTLSServer(relay)
	defer private.Close()
	socket := socketPath(t)
	listener, err := net.Listen("unix", socket)
	fixture.NoError(t, err)
	local := &httptest.Server{Listener: listener, Config: &http.Server{Handler: relay}}
	local.Start()
	defer local.Close()
	forward := httptest.NewServer(relay)
	defer forward.Close()

	authority, tokenFile := filepath.Join(t.TempDir(), "ca.pem"), filepath.Join(t.TempDir(), "token")
	fixture.NoError(t, os.WriteFile(authority, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: private.Certificate().Raw}), 0o600))
	fixture.NoError(t, os.WriteFile(tokenFile, []byte(w.ada.AdapterToken), 0o600))
	home := "HOME=" + t.TempDir()
	if o := cmdtest.Program(sluice).Run(t, strings.NewReader(w.ada.Encode()), []string{home}, "login", w.ada.URL); o.Code != 0 {
		t.Fatalf("login: %+v", o)
	}
	f := func(code int, env ...string) {
		t.Helper()
		cmd, _ := cmdtest.Command(t, env, "ask", "--key", "k", "--no-wait", "Deploy?")
		w.start(cmd).exits(t, code, "")
	}
	token := "AEP_TOKEN_FILE=" + tokenFile
	f(75, home, "SLUICE_URL="+w.ada.URL)
	f(75, token, "SLUICE_URL=unix:"+socket)
	f(75, token, "SLUICE_URL="+private.URL, "SLUICE_CA_FILE="+authority)
	f(1, token, "SLUICE_URL="+private.URL)
	f(75, token, "SLUICE_URL=http://relay.sluice.test", "HTTP_PROXY="+forward.URL, transport.EnvPlainProxy+"=1")
}
