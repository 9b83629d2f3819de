package contract

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R4800.
func TestEventsWithoutCaptureAreLoweredOnEveryStream(t *testing.T) {
	var cases []lowered
	f := func(ceiling, typ, data, kept string) {
		event := relaytest.Event{Session: "s", Seq: uint64(len(cases)), Type: typ, Data: data}.JSON()
		want := event
		if kept != data {
			want = withCapture(t, event, "metadata", kept)
		}
		cases = append(cases, lowered{typ, ceiling, event, want})
	}
	for _, ceiling := range []string{"metadata", "redacted"} {
		f(ceiling, "run.step.started", `{"name":"secret","initial_num_steps":2}`, `{"initial_num_steps":2}`)
		f(ceiling, "message.user.submitted", `{"text":"secret"}`, "")
		f(ceiling, "progress.status", `{ "percent": 5 }`, `{ "percent": 5 }`)
		f(ceiling, "x.sluice.message.replied", `{"text":"secret"}`, "")
		f(ceiling, "x.sluice.usage.reported", `{"gen_ai.usage.input_tokens":3}`, `{"gen_ai.usage.input_tokens":3}`)
		f(ceiling, "x.acme.step.done", `{"count":3}`, `{"count":3}`)
	}
	f("full", "progress.status", `{"message":"secret"}`, `{"message":"secret"}`)
	checkLowered(t, cases)
}

// Covers R4800, R1107.
func TestEventsWithoutCaptureAreLoweredInPagesAndRows(t *testing.T) {
	for name, env := range map[string]map[string]string{"memory": nil, "history": {"SLUICE_HISTORY": "8MiB", "SLUICE_DATA": t.TempDir()}} {
		t.Run(name, func(t *testing.T) {
			f := fixture.StartWithToken(t, env)
			f.Post(t, relaytest.Event{Session: "s", Type: "session.started", Data: `{"label":"secret label"}`}.JSON())
			f.Post(t, relaytest.Event{Session: "s", Seq: 1, Type: "x.sluice.session.titled", Data: `{"title":"secret title"}`}.JSON())
			f.Post(t, relaytest.Event{Session: "s", Seq: 2, Type: "attention.requested", Data: `{"kind":"input","prompt":"secret prompt"}`}.JSON())
			for _, target := range []string{"/stream?cursor=start&live=0&", "/sessions?", "/sessions?since=1h&", "/sessions/events?session=s&"} {
				for ceiling, isShown := range map[string]bool{"metadata": false, "redacted": false, "full": true, "": true} {
					got := string(f.Get(t, target+"capture="+ceiling).Body)
					for _, text := range []string{"secret label", "secret title", "secret prompt"} {
						if strings.Contains(got, text) != isShown || strings.Contains(got, "probe requests input") == isShown {
							t.Errorf("%s under %q: %s", target, ceiling, got)
						}
					}
				}
			}
		})
	}
}
