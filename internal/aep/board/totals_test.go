package board_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	"github.com/sluice-relay/sluice/internal/aep/usage/breakdown"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// A row of the shared cases is published with the token that is named like its owner or its fleet.
const publishers = `grant = [
	{name = "ann/adapter", token = "ann", may = ["publish"]},
	{name = "bob/adapter", token = "bob", may = ["publish"]},
	{name = "blue", token = "blue", fleet = "blue", may = ["publish"]},
]
[fleet.default]
owners = true`

// The relay's totals are the sum of the rows that the clients show, whichever half of a pair
// comes first. Covers R2302 and R2650.
func TestRelayCountsTheSharedCases(t *testing.T) {
	p := fixture.Start(t, map[string]string{
		"AEP_TOKEN":     "plain",
		"SLUICE_ACCESS": strings.TrimPrefix(testrelay.Access(t, publishers), "SLUICE_ACCESS="),
	})
	for i, c := range readCases(t).Pairs {
		if c.Want == nil {
			t.Fatalf("%s: the clients must agree on paired sessions", c.Name)
		}
		want := sumOf(*c.Want, c.UnshownCost)
		backwards := slices.Clone(c.Given)
		slices.Reverse(backwards)
		for j, rows := range [][]sessions.Session{c.Given, backwards} {
			agent := fmt.Sprintf("case%d-%d", i, j)
			for _, row := range rows {
				publish(t, p, agent, row)
			}
			got := totalOf(t, p, agent)
			if got.InputTokens != want.InputTokens || got.OutputTokens != want.OutputTokens || !maps.Equal(got.Cost, want.Cost) {
				t.Errorf("%s, beginning with %s: got %v, want %v", c.Name, rows[0].Name, got, want)
			}
		}
	}
}

func sumOf(shown usages, unshownCost map[string]float64) breakdown.Sum {
	sum := breakdown.Sum{Cost: map[string]float64{}}
	maps.Copy(sum.Cost, unshownCost)
	for _, u := range shown {
		sum.InputTokens += int64(u.InputTokens)
		sum.OutputTokens += int64(u.OutputTokens)
		if u.Cost > 0 {
			sum.Cost[strings.ToUpper(u.Currency)] += u.Cost
		}
	}
	return sum
}

// publish sends the event that makes a row. The agent's name keeps the cases apart.
func publish(t *testing.T, p *fixture.Relay, agent string, row sessions.Session) {
	t.Helper()
	data := map[string]any{"gen_ai.usage.input_tokens": row.Usage.InputTokens, "gen_ai.usage.output_tokens": row.Usage.OutputTokens}
	if row.Usage.Cost > 0 {
		data["cost"] = map[string]any{"total": row.Usage.Cost, "currency": row.Usage.Currency}
	}
	text, err := json.Marshal(data)
	fixture.NoError(t, err)
	event := relaytest.Event{Type: aep.TypeUsage, Agent: agent, Session: agent + row.Name, Data: string(text)}
	token := "Bearer " + cmp.Or(row.Owner, row.Fleet, "plain")
	r := p.Do(t, "POST", p.Bearing("POST", "/events", token, event.JSON(), "AEP-Version: 0.1", "Content-Type: "+fixture.JSON))
	if r.Status != 202 {
		t.Fatalf("%s: %d %s", row.Name, r.Status, r.Body)
	}
}

func totalOf(t *testing.T, p *fixture.Relay, agent string) breakdown.Sum {
	t.Helper()
	var answer breakdown.Answer
	fixture.NoError(t, json.Unmarshal(p.Get(t, "/usage?by=agent", p.Auth()...).Body, &answer))
	for _, row := range answer.Rows {
		if *row.Agent == agent {
			return row.Sum
		}
	}
	return breakdown.Sum{}
}
