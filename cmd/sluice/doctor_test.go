package main

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/admin/doctor"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/process"
)

func TestDoctor(t *testing.T) {
	p := cmdtest.Serve(t, "AEP_TOKEN="+cmdtest.Secret, "SYNC_REGISTRATION=nobody")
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
	f("no token", nil, exitChecksFailed, "-> set AEP_TOKEN or --token-file", "1 of 37 checks failed", "--quick", "--admin", "off", p.Addr)
	f("not a relay", env, exitChecksFailed, "check the URL", "1 of 37 checks failed", "--admin", "off", nowhere.URL)
	f("twice", env, cmdline.ExitUsage, "", "given twice", "--url", "http://x", p.Addr)
	f("two URLs", env, cmdline.ExitUsage, "", "takes one URL", p.Addr, p.Addr)
	f("bad URL", env, cmdline.ExitUsage, "", "not http or https", "ftp://x")
	f("admin off", env, cmdline.ExitOK, "skip  admin        the admin listener was turned off", "", "--quick", "--admin", "off", p.Addr)
	hangsUp := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer hangsUp.Close()
	f("no admin", env, cmdline.ExitOK, "warn  admin        no admin listener at "+hangsUp.URL, "", "--quick", "--admin", hangsUp.Listener.Addr().String(), p.Addr)
	f("bad admin", env, cmdline.ExitUsage, "", `"foo" is not host:port, a URL or off`, "--quick", "--admin", "foo", p.Addr)
	f("empty admin", env, cmdline.ExitUsage, "", "--admin is empty", "--quick", "--admin", "", p.Addr)
	f("bad path", env, cmdline.ExitUsage, "", "must begin with a slash", "--aepws-path", "aep", "--admin", "off", p.Addr)
	f("timeout", env, cmdline.ExitUsage, "", "--timeout is not between", "--timeout", "1h", p.Addr)
}

// Covers R1342.
func TestDoctorWarnsAndSucceeds(t *testing.T) {
	env := []string{"AEP_TOKEN=" + cmdtest.Secret}
	p := cmdtest.Serve(t) // only doctor has a token
	o := sluice.Run(t, nil, env, "doctor", "--quick", "--timeout", "1m", "--admin", "off", p.Addr)
	if o.Code != cmdline.ExitOK || !strings.Contains(o.Stdout, "warn  sync ") {
		t.Errorf("exit %d:\n%s%s", o.Code, o.Stdout, o.Stderr)
	}
}

func TestDoctorKeepsATokenFileFromTheOutsider(t *testing.T) {
	p, l := cmdtest.Serve(t, "AEP_TOKEN="+cmdtest.Secret), newLaptop(t)
	l.write(l.state("token"), cmdtest.Secret)
	l.expect("", "doctor --quick --timeout 1m --admin off --token-file "+l.state("token")+" --url "+p.Addr, cmdline.ExitOK, "closed to outsiders: /stream")
}

// Covers R1343.
func TestFindingsWrapBetweenWords(t *testing.T) {
	f := doctor.Finding{Check: "stream", Verdict: doctor.Fail, Seen: "the headers arrived, but no data", Advice: "set proxy_buffering off"}
	const want = `fail  stream       the headers arrived,
                   but no data
                   -> set
                      proxy_buffering
                      off
`
	if got := findingText(f, render.Options{Width: 40}); got != want {
		t.Errorf("at 40 columns:\n%s", got)
	}
	if got := findingText(f, render.Options{}); got != f.Line(false) {
		t.Errorf("in a pipe:\n%s", got)
	}
}

// What cannot be written was not told: that is no success.
func TestDoctorUnwritten(t *testing.T) {
	p := cmdtest.Serve(t)
	for _, format := range [][]string{nil, {"--json"}} {
		var stderr bytes.Buffer
		env := &cmdline.Env{Stdout: failingWriter{}, Stderr: &stderr}
		args := append([]string{"doctor", "--quick", "--admin", "off", p.Addr}, format...)
		if code := sluice.RunIn(cmdtest.Context(t), env, args...); code != cmdline.ExitFailed || !strings.Contains(stderr.String(), "no room") {
			t.Errorf("%v: exit %d\n%s", format, code, &stderr)
		}
	}
}

// failingWriter is a full disk.
type failingWriter struct{}

func (failingWriter) Write([]byte) (int, error) { return 0, errors.New("no room") }

// Covers R2819 and R2828.
func TestDoctorInTheRelaysContainer(t *testing.T) {
	t.Parallel()
	r, err := process.StartRelay(process.RelayCommand(cmdtest.Binary(t), []string{"serve"}, cmdtest.AsProgram, "SLUICE_SURFACES=aep", "AEP_TOKEN="+cmdtest.Secret))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Kill)
	_, port, _ := strings.Cut(r.Admin, ":")
	l := newLaptop(t)
	l.variables = []string{"SLUICE_ADMIN=:" + port, "SLUICE_URL=" + r.Addr}
	l.expect(cmdtest.Secret, "doctor --quick --timeout 1m --token-file -", cmdline.ExitOK, "ok    readers")
	l.expect("", "doctor --quick --timeout 1m", exitChecksFailed, "ok    readers")
}
