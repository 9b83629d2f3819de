package sessions

import (
	"encoding/json"
	"testing"
)

// Covers R2506.
func TestOnlyAPlainDenialIsOne(t *testing.T) {
	for data, want := range map[string]string{
		`{"answer":{"option":"decline"}}`:                 `{"answer":{"option":"decline"}}`,
		`{"answer":{"text":"no","option":"deny"}}`:        `{"answer":{"option":"deny","text":"no"}}`,
		`{"answer":{"option":"allow","option":"deny"}}`:   `{"answer":{"option":"deny"}}`,
		`{"answer":{"option":"deny","Option":"allow"}}`:   "",
		`{"answer":{"option":"deny"},"Answer":{}}`:        "",
		`{"answer":{"option":"deny","values":{"a":"b"}}}`: "",
		`{"answer":{"option":"no"}}`:                      "",
		`{}`:                                              "",
	} {
		if got := Denial([]byte(data)); string(got) != want {
			t.Errorf("%s: got %s, want %s", data, got, want)
		}
	}
}

// Covers R2502 and R2505.
func TestARelayThatStatesNoCeilingProvesNothing(t *testing.T) {
	question := `{"id":"q","type":"attention.requested","source":"aep://ci/a","capture":"full","data":{}}`
	s := Session{Title: "staging", Questions: []json.RawMessage{[]byte(question)}}
	s.Project = "staging"
	if asked := s.AsAsked("q"); asked.Phrase() != "on ci" || asked.Title != "" {
		t.Errorf("shown %s as %q", asked.Phrase(), asked.Title)
	}
	reading := Reading{ID: "q"}
	reading.AddListed(s)
	data, _, err := reading.Bind([]byte(`{}`))
	if want := `{"sluicedigests":["` + reading.Digest + `"]}`; err != nil || string(data) != want {
		t.Errorf("got %s, %v", data, err)
	}

	s.Ceiling = "full"
	if asked := s.AsAsked("q"); asked.Phrase() != "in staging on ci" || asked.Title != "staging" {
		t.Errorf("shown %s as %q", asked.Phrase(), asked.Title)
	}
}
