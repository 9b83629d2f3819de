package aepwscmd

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsclient"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
)

// agentOf runs a subcommand of aepws under the name "agent".
func agentOf(t *testing.T, stdin string, env []string, args ...string) cmdtest.Outcome {
	t.Helper()
	return sluice.Run(t, strings.NewReader(stdin), env, append([]string{"agent"}, args...)...)
}

func TestAEPWSReportsUnderTheNameTyped(t *testing.T) {
	for _, name := range []string{"aepws", "agent"} {
		missing := filepath.Join(t.TempDir(), "none")
		o := sluice.Run(t, nil, nil, name, "emit", "--url", "unix:"+missing, missing)
		if o.Code != cmdline.ExitFailed || !strings.Contains(o.Stderr, name+" emit: open ") {
			t.Errorf("%s: exit %d, stderr %q", name, o.Code, o.Stderr)
		}
	}
}

// Invalid command lines are refused before anything is asked.
func TestAEPWSUsage(t *testing.T) {
	f := func(stderr string, env []string, args ...string) {
		t.Helper()
		o := agentOf(t, "", env, args...)
		if o.Code != cmdline.ExitUsage || o.Stdout != "" || !regexp.MustCompile(stderr).MatchString(o.Stderr) {
			t.Errorf("%q: exit %d, stdout %q, stderr %q, want %s", args, o.Code, o.Stdout, o.Stderr, stderr)
		}
	}
	f("say which command: tail or emit: see sluice agent --help", nil)
	f(`unknown command "x"`, nil, "x")
	f("takes no argument", nil, "tail", "x")
	f("takes one file, or - for standard input", nil, "emit")
	f("takes one file, or - for standard input", nil, "emit", "a", "b")
	f("--type is empty", nil, "tail", "--type", "")
	f("--task is empty", nil, "tail", "--task", "a", "--task", "")
	f("--cursor is empty", nil, "tail", "--cursor", "")
	f("--cursor-file is empty", nil, "tail", "--cursor-file", "")
	f(`--cursor: cursor is not <event id>:<sequence>, got "42"`, nil, "tail", "--cursor", "42")
	f("--count must be at least 1", nil, "tail", "--count", "0")
	f("--mode is empty", nil, "tail", "--mode", "")
	f(`--mode: "maybe" is not one of best_effort, at_least_once, replayable`, nil, "tail", "--mode", "maybe")
	f(`--mode: "maybe" is not one of`, nil, "emit", "--mode", "maybe", "-")
	f("--source is empty", nil, "emit", "--source", "", "-")
	f("--tenant is empty", nil, "tail", "--tenant", "")
	f(`--session-id must be 1 to 128 visible ASCII characters, got "a b"`, nil, "emit", "--session-id", "a b", "-")
	f("--token-file ", nil, "tail", "--token-file", "")
	f("token file .*none", nil, "tail", "--token-file", filepath.Join(t.TempDir(), "none"))
	f("AEPWS_TOKEN: ", []string{"AEPWS_TOKEN=" + cmdtest.Secret + "\nx"}, "tail")
	f("bad relay URL", nil, "tail", "--url", "ftp://x")
	f("bad relay URL", []string{"SLUICE_URL=ws://h/?access_token=" + cmdtest.Secret}, "emit", "-")
}

// B7: what a relay answers before the upgrade, and what to do about it. The
// token goes in a header.
func TestAEPWSRefused(t *testing.T) {
	var authorization, path string
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		authorization, path = r.Header.Get("Authorization"), r.URL.String()
		w.WriteHeader(http.StatusUnauthorized)
		_, _ = w.Write(aepws.AppendRefusal(nil, aepws.Unauthorized, "bad\x1b[2J"))
	}))
	defer s.Close()
	env := []string{"SLUICE_URL=" + s.URL, "AEPWS_TOKEN=" + cmdtest.Secret}
	const refused = `: the relay refuses with 401 Unauthorized: unauthorized: bad\x1b[2J: the relay requires a valid token; see --token-file in sluice agent `
	f := func(want string, args ...string) {
		t.Helper()
		o := agentOf(t, `{"type":"a.b","payload":1}`, env, args...)
		if o.Code != cmdline.ExitFailed || o.Stdout != "" || !strings.Contains(o.Stderr, want) {
			t.Errorf("%q: exit %d, %q", args, o.Code, o.Stderr)
		}
		if authorization != "Bearer "+cmdtest.Secret || path != "/aep" {
			t.Errorf("%q: asks for %s with %q", args, path, authorization)
		}
	}
	f("agent tail"+refused+"tail --help\n", "tail")
	f("0 events acknowledged", "emit", "-")
	f("agent emit stdin"+refused+"emit --help\n", "emit", "-")
	if o := agentOf(t, "", env, "emit", filepath.Join(t.TempDir(), "none")); o.Code != cmdline.ExitFailed || !strings.HasPrefix(o.Stderr, "sluice: agent emit: open ") {
		t.Errorf("no file: exit %d, %q", o.Code, o.Stderr)
	}
}

// With --json an event is printed as it was delivered, on one line.
func TestAEPWSJSON(t *testing.T) {
	text := []byte("{\n\"payload\": 1.10,\"x\":\"\u202e\u009b\"}")
	e := &aepwsclient.Event{Text: text}
	if got := aepwsJSON([]byte("_"), e); string(got) != "_{\"payload\":1.10,\"x\":\"\u202e\u009b\"}\n" {
		t.Errorf("%q", got)
	}
	one := bytes.ReplaceAll(text, []byte("\n"), nil)
	if got := aepwsJSON(nil, &aepwsclient.Event{Text: one}); string(got) != string(one)+"\n" {
		t.Errorf("changed: %q", got)
	}
}

// Without a token of its own the surface takes the relay's.
func TestAEPWSTokenFallsBack(t *testing.T) {
	f := func(env map[string]string, want string) {
		t.Helper()
		a := &app{Env: &cmdline.Env{Lookup: func(name string) (string, bool) { return env[name], true }}}
		if p, err := a.aepwsPeer(&cli.Command{}); err != nil || p.Relay.Token != want {
			t.Errorf("%q: %v, want the token %q", env, err, want)
		}
	}
	f(nil, "")
	f(map[string]string{"AEPWS_TOKEN": " own\n", "AEP_TOKEN": "shared"}, "own")
	f(map[string]string{"AEP_TOKEN": "shared\r\n"}, "shared")
	f(map[string]string{"AEP_TOKEN_FILE": cmdtest.File(t, "token", "filed\n")}, "filed")
}
