package redact

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/outside"
)

// readCases decodes a set of the published fixtures, which lie beside the checkout.
func readCases(t *testing.T, set string, into any) {
	t.Helper()
	text := outside.Read(t, "aep/conformance/fixtures/"+set+"/cases.json")
	if err := json.Unmarshal(text, into); err != nil {
		t.Fatal(err)
	}
}

func TestRedactionFixtures(t *testing.T) {
	type testCase struct {
		Name  string
		Input any
		Opts  struct {
			Home         string
			SecretValues []string
			PII          *bool
		}
		Kept    []string `json:"must_contain"`
		Removed []string `json:"must_not_contain"`
	}
	var file struct {
		Texts  []testCase `json:"text_cases"`
		Values []testCase `json:"value_cases"`
	}
	readCases(t, "redaction", &file)
	if len(file.Texts) == 0 || len(file.Values) == 0 {
		t.Fatal("no cases")
	}
	for _, c := range append(file.Texts, file.Values...) {
		r := New(Options{Home: c.Opts.Home, Secrets: c.Opts.SecretValues, KeepPII: c.Opts.PII != nil && !*c.Opts.PII})
		data := r.Data(Event{Type: "tool.completed", Data: map[string]any{"result": c.Input}}, aep.LevelRedacted)
		got := string(encode(data["result_redacted"]))
		for _, s := range c.Kept {
			if !strings.Contains(got, s) {
				t.Errorf("%s: %s lacks %q", c.Name, got, s)
			}
		}
		for _, s := range c.Removed {
			if strings.Contains(got, s) {
				t.Errorf("%s: %s contains %q", c.Name, got, s)
			}
		}
	}
}

func TestFormGatingFixtures(t *testing.T) {
	var file struct {
		Cases []struct {
			Name, Ceiling          string
			Fields, Values, Expect any
		}
	}
	readCases(t, "capture-gating", &file)
	if len(file.Cases) == 0 {
		t.Fatal("no cases")
	}
	levels := map[string]aep.Level{"none": aep.LevelNone, "metadata": aep.LevelMetadata, "redacted": aep.LevelRedacted}
	for _, c := range file.Cases {
		rd := reducer{Event{Fields: c.Fields}, New(Options{}), levels[c.Ceiling]}
		if got, want := encode(rd.formValues(c.Values)), encode(c.Expect); string(got) != string(want) {
			t.Errorf("%s: got %s, want %s", c.Name, got, want)
		}
	}
}
