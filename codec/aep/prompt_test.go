package aep

import (
	"encoding/json"
	"testing"
	"unicode/utf8"
)

func readPromptOf(text []byte) (Prompt, map[string]any) {
	var data map[string]any
	_ = json.Unmarshal(text, &data) // anything else has no prompt
	return ReadPrompt(data), data
}

func TestReadPromptCountsCodePointsAndIgnoresBadOffsets(t *testing.T) {
	whole := Prompt{Before: "— 😀ls (x)"}
	for place, want := range map[string]Prompt{
		`{"start":2,"end":5}`:                   {Before: "— ", Command: "😀ls", After: " (x)"},
		`{"start":0,"end":9,"incomplete":true}`: {Command: whole.Before, Incomplete: true},
		`{"incomplete":true}`:                   {Before: whole.Before, Incomplete: true},
		`{"start":2,"end":10}`:                  whole,
		`{"start":-1,"end":5}`:                  whole,
		`{"start":5,"end":2}`:                   whole,
		`{"start":1.5,"end":5}`:                 whole,
		`{"start":"2","end":1e300}`:             whole,
		`{"incomplete":[]}`:                     whole,
		`"ls"`:                                  whole,
	} {
		if got, _ := readPromptOf([]byte(`{"prompt":"— 😀ls (x)","command":` + place + `}`)); got != want {
			t.Errorf("%s: got %#v, want %#v", place, got, want)
		}
	}
}

func TestReadPromptTakesADiffOnlyFromTheEnd(t *testing.T) {
	none := Prompt{Before: "— ", Command: "a", After: "\n\n-😀\n+y", Format: FormatMarkdown}
	withheld := none
	withheld.DiffWithheld = true
	for place, want := range map[string]Prompt{
		`{"start":5,"end":10}`: {Before: "— ", Command: "a", Diff: "-😀\n+y", Format: FormatMarkdown},
		`{"withheld":true}`:    withheld,
		`{"start":5,"end":9}`:  none,
		`{"start":6,"end":10}`: none,
		`{"start":0,"end":10}`: none,
	} {
		got, _ := readPromptOf([]byte(`{"prompt":"— a\n\n-😀\n+y","command":{"start":2,"end":3,"format":"markdown"},"diff":` + place + `}`))
		if got != want {
			t.Errorf("%s: got %#v, want %#v", place, got, want)
		}
	}
}

func FuzzReadPrompt(f *testing.F) {
	f.Add([]byte(`{"prompt":"a\n\n+b","command":{"start":0,"end":1,"format":"markdown"},"diff":{"start":3,"end":5}}`))
	f.Add([]byte(`{"prompt":"a — b (c)","command":{"start":4,"end":5,"incomplete":true}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		p, data := readPromptOf(text)
		if want, _ := data["prompt"].(string); p.String() != want || !utf8.ValidString(p.Command) {
			t.Fatalf("%s: %#v", text, p)
		}
		again := map[string]any{}
		p.Put(again)
		if got := ReadPrompt(again); got != p {
			t.Errorf("%#v became %#v", p, got)
		}
	})
}
