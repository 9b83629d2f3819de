package main

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/test/cmdtest"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

func TestDemo(t *testing.T) {
	p := cmdtest.Serve(t, "AEP_TOKEN="+cmdtest.Secret)
	at := "SLUICE_URL=http://" + p.Addr
	f := func(name string, env []string, code int, want string, args ...string) {
		t.Helper()
		o := sluice.Run(t, nil, env, append([]string{"demo"}, args...)...)
		if o.Code != code || !strings.Contains(o.Stderr, want) || o.Stdout != "" {
			t.Errorf("%s: exit %d, want %d and %q:\n%s%s", name, o.Code, code, want, o.Stderr, o.Stdout)
		}
	}
	env := []string{at, "AEP_TOKEN=" + cmdtest.Secret}
	f("one second", env, cmdline.ExitOK, "0 sessions open\n", "--agents", "4", "--rate", "200", "--seed", "5", "--duration", "1s")
	f("by POST", env, cmdline.ExitOK, `{"demofleet":"0005"}`, "--http", "--rate", "200", "--seed", "5", "--duration", "1s")
	f("no token", []string{at}, cmdline.ExitFailed, "it wants a token: set AEP_TOKEN or --token-file", "--duration", "5s")
	f("wrong token", []string{at, "AEP_TOKEN=wrong"}, cmdline.ExitFailed, "it wants another token: set", "--duration", "5s")
	const nobody = "the relay accepted no event: cannot reach the relay: connection refused"
	f("nobody", env, cmdline.ExitFailed, nobody, "--duration", "1s", "--url", "http://"+relaytest.RefusingAddr(t))
	f("nobody by POST", env, cmdline.ExitFailed, nobody, "--duration", "1s", "--http", "--url", "http://"+relaytest.RefusingAddr(t))
	f("too many agents", env, cmdline.ExitUsage, "2000 agents, want 1 to 1000", "--agents", "2000")
	f("no rate", env, cmdline.ExitUsage, "0 events a second", "--rate", "0")
	f("too short", env, cmdline.ExitUsage, "--duration is less than 1s", "--duration", "5ms")
	f("negative seed", env, cmdline.ExitUsage, "see sluice demo --help", "--seed", "-1")
	f("argument", env, cmdline.ExitUsage, "takes no argument", "http://x")
	f("bad URL", []string{"SLUICE_URL=ftp://x"}, cmdline.ExitUsage, "not http or https")
}

func TestDoctor(t *testing.T) {
	p := cmdtest.Serve(t, "AEP_TOKEN="+cmdtest.Secret)
	env := []string{"AEP_TOKEN=" + cmdtest.Secret}
	f := func(name string, env []string, code int, stdout, stderr string, args ...string) {
		t.Helper()
		if !slices.Contains(args, "--timeout") {
			args = append([]string{"--timeout", "1m"}, args...)
		}
		var o cmdtest.Outcome
		for range 20 { // a busy machine is warned of: it is slow
			o = sluice.Run(t, nil, env, append([]string{"doctor"}, args...)...)
			if !strings.Contains(o.Stderr, "nothing failed") {
				break
			}
		}
		if o.Code != code || !strings.Contains(o.Stdout, stdout) || !strings.Contains(o.Stderr, stderr) {
			t.Errorf("%s: exit %d, want %d, %q and %q:\n%s%s", name, o.Code, code, stdout, stderr, o.Stdout, o.Stderr)
		}
	}
	nowhere := httptest.NewServer(http.NotFoundHandler())
	defer nowhere.Close()
	f("well", env, cmdline.ExitOK, "ok    websocket    upgraded", "all is well", "--quick", "--publish", "--admin", "off", p.Addr)
	f("from the environment", append(env, "SLUICE_URL=http://"+p.Addr), cmdline.ExitOK, "skip  publish", "all is well", "--quick", "--admin", "off")
	f("JSON", env, cmdline.ExitOK, `"verdict": "ok"`, "all is well", "--quick", "--json", "--admin", "off", p.Addr)
	f("no token", nil, exitChecksFailed, "-> set AEP_TOKEN or --token-file", "1 of 22 checks failed", "--quick", "--admin", "off", p.Addr)
	f("not a relay", env, exitChecksFailed, "check the URL", "1 of 22 checks failed", "--admin", "off", nowhere.URL)
	f("twice", env, cmdline.ExitUsage, "", "given twice", "--url", "http://x", p.Addr)
	f("two URLs", env, cmdline.ExitUsage, "", "takes one URL", p.Addr, p.Addr)
	f("bad URL", env, cmdline.ExitUsage, "", "not http or https", "ftp://x")
	f("admin off", env, cmdline.ExitOK, "skip  admin        the admin listener was turned off", "", "--quick", "--admin", "off", p.Addr)
	hangsUp := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer hangsUp.Close()
	f("no admin", env, cmdline.ExitOK, "warn  admin        no admin listener at "+hangsUp.URL, "", "--quick", "--admin", hangsUp.Listener.Addr().String(), p.Addr)
	f("bad admin", env, cmdline.ExitUsage, "", `"foo" is not host:port, a URL or off`, "--quick", "--admin", "foo", p.Addr)
	f("empty admin", env, cmdline.ExitUsage, "", "bad address of the admin listener", "--quick", "--admin", "", p.Addr)
	f("bad path", env, cmdline.ExitUsage, "", "must begin with a slash", "--aepws-path", "aep", "--admin", "off", p.Addr)
	f("timeout", env, cmdline.ExitUsage, "", "--timeout is not between", "--timeout", "1h", p.Addr)
}

// What cannot be written was not told: that is no success.
func TestDoctorUnwritten(t *testing.T) {
	p := cmdtest.Serve(t)
	for _, format := range [][]string{nil, {"--json"}} {
		var stderr bytes.Buffer
		env := &cmdline.Env{Stdout: failingWriter{}, Stderr: &stderr}
		args := append([]string{"doctor", "--quick", "--admin", "off", p.Addr}, format...)
		if code := sluice.RunIn(t.Context(), env, args...); code != cmdline.ExitFailed || !strings.Contains(stderr.String(), "no room") {
			t.Errorf("%v: exit %d\n%s", format, code, &stderr)
		}
	}
}

// failingWriter is a full disk.
type failingWriter struct{}

func (failingWriter) Write([]byte) (int, error) { return 0, errors.New("no room") }
