package store

import (
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

func eventWith(members string) []byte {
	return []byte(`{"aep":"0.1","id":"1","type":"x.acme.chat.delta","time":"2026-01-01T00:00:00Z","source":"urn:acme","agent":"a","session":"s","seq":0,` + members + `}`)
}

var needleCases = []struct {
	filter, members string
	ruledOut        bool
}{
	{`{"user":"ann"}`, `"user":"bob"`, true},
	{`{"user":"ann"}`, `"user":"anna"`, true},
	{`{"user":"ann","type":"run.*"}`, `"user":"ann"`, true},
	{`{"user":"ann","severity":"info"}`, `"user":"bob"`, true},
	{`{"user":["bob","ann"]}`, `"user" : "ann"`, false},
	{`{"user":"ann"}`, `"user":"\u0061nn"`, false},
	{`{"user":"a/b"}`, `"user":"a\/b"`, false},
	{`{"user":"a\"b"}`, `"user":"a\"b"`, false},
	{`{"user":"€"}`, `"user":"\u20ac"`, false},
	{`{"user":["ann",10]}`, `"user":1e1`, false},
	{`{"type":"x.acme.*"}`, `"user":"ann"`, false},
	{`{"severity":"info","capture":"metadata","epoch":0}`, `"user":"ann"`, false},
}

// Covers R3114.
func TestNeedlesRuleOutOnlyWhatCannotMatch(t *testing.T) {
	for _, c := range needleCases {
		filter, err := aep.ParseFilter([]byte(c.filter))
		if err != nil {
			t.Fatal(err)
		}
		if got := needlesOf(filter).ruleOut(eventWith(c.members)); got != c.ruledOut {
			t.Errorf("%s rules out %s: %t", c.filter, c.members, got)
		}
	}
}

func FuzzNeedles(f *testing.F) {
	for _, c := range needleCases {
		f.Add([]byte(c.filter), c.members)
	}
	f.Fuzz(func(t *testing.T, filterText []byte, members string) {
		var scanner aep.Scanner
		filter, err := aep.ParseFilter(filterText)
		if err != nil || scanner.Scan(eventWith(members)) != nil {
			return
		}
		if ev, err := scanner.Event(); err == nil && filter.Match(ev) && needlesOf(filter).ruleOut(ev.Text()) {
			t.Error("a matching event is ruled out")
		}
	})
}
