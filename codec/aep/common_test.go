package aep

import (
	"strings"
	"testing"
)

// Covers R846.
func TestMatchCommon(t *testing.T) {
	event := func(members string) *Event {
		var s Scanner
		if err := s.Scan([]byte(`{"aep":"0.1","id":"e","type":"run.started","time":"t","source":"x","agent":"a","session":"s","seq":1,` +
			`"level":7,"ok":true,"long":"` + strings.Repeat("x", 256) + `",` + members + `}`)); err != nil {
			t.Fatal(err)
		}
		e, err := s.Event()
		if err != nil {
			t.Fatal(err)
		}
		return e
	}
	other := event(`"run":"b","kind":"1","capture":"full"`)
	common := CommonOf(event(`"run":"a","step":"t","kind":1`)).With(other)
	for text, want := range map[string]bool{
		`{}`: true,
		`{"session":"s","agent":["a","b"],"source":"x"}`: true,
		`{"type":"run.*","epoch":0,"level":7,"ok":true}`: true,
		`{"severity":{"gte":"info"}}`:                    true,
		`{"severity":{"gte":"notice"}}`:                  false,
		`{"session":"t"}`:                                false,
		`{"agent":"a","level":"7"}`:                      false,
		`{"run":["a","b"]}`:                              false, // they differ
		`{"kind":[1,"1"]}`:                               false,
		`{"capture":["metadata","full"]}`:                false,
		`{"step":"t"}`:                                   false, // one has none
		`{"id":"e"}`:                                     false, // left out
		`{"long":"` + strings.Repeat("x", 256) + `"}`:    false,
	} {
		f, err := ParseFilter([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if got := f.MatchCommon("s", common); got != want {
			t.Errorf("%.60s: got %t", text, got)
		}
		if got := meetsEachSet(common.AppendKeys(nil, "s"), f.Candidates()); got != want {
			t.Errorf("%.60s: by its keys, got %t", text, got)
		}
	}
	if !common.IsValid() || common[:len(common)-1].IsValid() || (common + "\x00").IsValid() {
		t.Errorf("%q alone must be valid, not one byte less or more", common)
	}
	if n := testing.AllocsPerRun(10, func() { common = common.With(other) }); n != 0 {
		t.Errorf("%v allocations for an event that agrees", n)
	}
}

// Covers R2524.
func TestCommonKeepsItsNote(t *testing.T) {
	for _, session := range []string{"s", strings.Repeat("s", 300)} {
		var s Scanner
		err := s.Scan([]byte(`{"aep":"0.1","id":"e","type":"run.started","time":"2026-01-01T00:00:00Z","source":"x","agent":"a","seq":0,"session":"` + session + `"}`))
		if err != nil {
			t.Fatal(err)
		}
		e, err := s.Event()
		if err != nil {
			t.Fatal(err)
		}
		plain := CommonOf(e)
		noted := plain.WithNote(session, "note").With(e)
		if plain.Note() != "" || noted.Note() != "note" || !noted.IsValid() || !strings.HasSuffix(string(noted), string(plain)) {
			t.Errorf("%q became %q", plain, noted)
		}
	}
}
