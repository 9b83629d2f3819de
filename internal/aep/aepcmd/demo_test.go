package aepcmd

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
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
	f("one second", env, cmdline.ExitOK, ", 0 sessions open", "--agents", "4", "--rate", "200", "--seed", "5", "--duration", "1s")
	f("by POST", env, cmdline.ExitOK, `{"demofleet":"0005"}`, "--http", "--rate", "200", "--seed", "5", "--duration", "1s")
	f("plain names", env, cmdline.ExitOK, ", 0 sessions open", "--plain-names", "--rate", "200", "--seed", "6", "--duration", "1s")
	for agent, tag := range map[string]string{"demo-coder-1": "0005", "coder-1": "0006"} {
		o := sluice.Run(t, nil, env, "sessions", "--json", "--state", "ended", "--agent", agent)
		if !strings.Contains(o.Stdout, `"session":"coder-1.`+tag) {
			t.Errorf("%s has no session in the fleet %s:\n%s%s", agent, tag, o.Stdout, o.Stderr)
		}
	}
	f("no token", []string{at}, cmdline.ExitFailed, "it wants a token: set AEP_TOKEN or --token-file", "--duration", "5s")
	f("wrong token", []string{at, "AEP_TOKEN=wrong"}, cmdline.ExitFailed, "it wants another token: set", "--duration", "5s")
	const nobody = "the relay accepted no event: cannot reach the relay: connection refused"
	f("nobody", env, cmdline.ExitFailed, nobody, "--duration", "1s", "--url", "http://"+relaytest.RefusingAddr(t))
	f("nobody by POST", env, cmdline.ExitFailed, nobody, "--duration", "1s", "--http", "--url", "http://"+relaytest.RefusingAddr(t))
	f("too many agents", env, cmdline.ExitUsage, "6000 agents, want 1 to 5000", "--agents", "6000")
	f("no rate", env, cmdline.ExitUsage, "0 events a second", "--rate", "0")
	f("too short", env, cmdline.ExitUsage, "--duration is less than 1s", "--duration", "5ms")
	f("negative seed", env, cmdline.ExitUsage, "see sluice demo --help", "--seed", "-1")
	f("argument", env, cmdline.ExitUsage, "takes no argument", "http://x")
	f("bad URL", []string{"SLUICE_URL=ftp://x"}, cmdline.ExitUsage, "not http or https")
}
