package fleet

import (
	"encoding/json"
	"strings"
	"testing"
)

// FLEET-6.
func TestCostIsReportedUnderDemoNames(t *testing.T) {
	f := newTestFleet(t, Config{Seed: 1, Agents: 150, Rate: 50})
	for range 2000 {
		text := next(t, f).Text
		var e struct {
			Type, Source, Agent, SluiceProject, SluicePerson string
			Data                                             map[string]any
		}
		if err := json.Unmarshal(text, &e); err != nil {
			t.Fatal(err)
		}
		names := []string{strings.TrimPrefix(e.Source, "aep://"), e.Agent, e.SluiceProject, e.SluicePerson}
		if e.Type == "session.started" {
			model, _ := e.Data["gen_ai.request.model"].(string)
			names = append(names, model)
		}
		for _, name := range names {
			if !strings.HasPrefix(name, "demo-") {
				t.Fatalf("%q could be a real name: %s", name, text)
			}
		}
	}
}

// FLEET-6.
func TestPlainNamesLackOnlyThePrefix(t *testing.T) {
	marked := newTestFleet(t, Config{Seed: 1, Agents: 150, Rate: 50})
	plain := newTestFleet(t, Config{Seed: 1, Agents: 150, Rate: 50, PlainNames: true})
	for range 2000 {
		want := strings.ReplaceAll(string(next(t, marked).Text), "demo-", "")
		if got := string(next(t, plain).Text); got != want {
			t.Fatalf("got  %s\nwant %s", got, want)
		}
	}
}
