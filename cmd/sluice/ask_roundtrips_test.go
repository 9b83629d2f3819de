package main

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R4253.
func TestAskConnectsWhileItProbes(t *testing.T) {
	relay := cmdtest.Serve(t)
	gate := relaytest.StartGate(t, relay.Addr, 2)
	o := sluice.Run(t, nil, nil, "ask", "--url", gate.URL, "--timeout", "1s", "Deploy?")
	if o.Code != cmdline.ExitFailed || !strings.Contains(o.Stderr, "the relay has no token") {
		t.Errorf("%+v", o)
	}
	if got := gate.Requests(); got != "/connections /socket" {
		t.Errorf("requests %q", got)
	}
	list, err := relaytest.Get(relay.Addr, "/sessions", time.Minute)
	fixture.NoError(t, err)
	if !strings.Contains(string(list.Body), `"sessions":[]`) {
		t.Errorf("something was published: %s", list.Body)
	}
}

// Whichever of the two is refused, the check is made and the question is published. Covers R4462.
func TestAskWorksBehindNginxsLimit(t *testing.T) {
	t.Parallel()
	relaytest.EachConnLimit(t, func(t *testing.T, front func(string) string) {
		for token, want := range map[string]string{"": "the relay has no token", cmdtest.Secret: "nobody answered"} {
			env := []string{"AEP_TOKEN=" + token}
			o := sluice.Run(t, nil, env, "ask", "--url", front(cmdtest.Serve(t, env...).Addr), "--timeout", "1s", "Deploy?")
			if !strings.Contains(o.Stderr, want) {
				t.Errorf("want %q: %+v", want, o)
			}
		}
	})
}
