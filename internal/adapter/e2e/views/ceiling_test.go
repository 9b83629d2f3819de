package views

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/timeline"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/outside"
)

// underCeiling returns the events as a reader with the ceiling metadata gets them.
func underCeiling(t *testing.T, events ...json.RawMessage) (lowered []json.RawMessage) {
	for _, event := range events {
		text, err := aep.Downlevel(nil, event, aep.LevelMetadata)
		fixture.NoError(t, err)
		lowered = append(lowered, text)
	}
	return lowered
}

// Covers R4930.
func TestACeilingLeavesTheSameSteps(t *testing.T) {
	for tool, version := range recordings {
		t.Run(tool, func(t *testing.T) {
			t.Parallel()
			p := newPublisher(t, tool, "full")
			for payload := range bytes.Lines(outside.Read(t, "agents/payloads/"+tool+"-"+version+"/all.ndjson")) {
				p.hook(payload)
			}
			var whole, lowered [][]json.RawMessage
			for name, events := range p.sessions {
				low := underCeiling(t, events...)
				whole = append(whole, events)
				lowered = append(lowered, low)
				got, want := inTimeline(timeline.New(name), low...), inTimeline(timeline.New(name), events...)
				if !slices.Equal(got, want) {
					t.Errorf("the timeline has %q, want %q", got, want)
				}
			}
			boards := onBoard(t, slices.Concat(whole, lowered)...)
			if got, want := boards[len(whole):], boards[:len(whole)]; !reflect.DeepEqual(got, want) {
				t.Errorf("the board has %q, want %q", got, want)
			}
		})
	}
}

// Covers R4930.
func TestACeilingLeavesWhatTheAdapterCallsMetadata(t *testing.T) {
	for tool, version := range recordings {
		p := newPublisher(t, tool, "metadata")
		for payload := range bytes.Lines(outside.Read(t, "agents/payloads/"+tool+"-"+version+"/all.ndjson")) {
			p.hook(payload)
		}
		for _, events := range p.sessions {
			for i, lowered := range underCeiling(t, events...) {
				var got, want struct {
					Type string
					Data map[string]any
				}
				fixture.NoError(t, json.Unmarshal(lowered, &got))
				fixture.NoError(t, json.Unmarshal(events[i], &want))
				delete(got.Data, "prompt") // R249
				delete(want.Data, "prompt")
				if !strings.HasPrefix(want.Type, "x."+tool+".") && !reflect.DeepEqual(got, want) {
					t.Errorf("%s: %v is lowered to %v", tool, want, got)
				}
			}
		}
	}
}

// The clients label every event with data as full.
//
// Covers R4930.
func TestACeilingLeavesATimelineItsUsage(t *testing.T) {
	const event = `{"aep":"0.1","id":"e","seq":0,"type":"x.sluice.usage.reported","session":"s","agent":"x",` +
		`"source":"aep://test/agent/x","time":"2026-01-01T00:00:00Z","capture":"full",` +
		`"data":{"gen_ai.usage.input_tokens":300,"gen_ai.usage.output_tokens":20,"cost":{"total":0.5,"currency":"USD"}}}`
	b := timeline.New("s")
	b.Add(underCeiling(t, []byte(event))[0])
	want := timeline.Usage{Requests: 1, InputTokens: 300, OutputTokens: 20, Cost: 0.5, Currency: "USD"}
	if got := b.Timeline().Usage; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
