package aep

import (
	"encoding/json"
	"strings"
	"testing"
)

const wordedQuestion = `{"id":"q","seq":1,"time":"t","source":"x","agent":"a","subject":"Bash","capture":"full",` +
	`"sluiceproject":"shop","sluiceperson":"ann","data":{"respond_via":["control"],"prompt":"Deploy?"}}`

// Covers R2500, R2501 and R3060.
func TestWordingIsWhatIsAskedAndByWhom(t *testing.T) {
	f := func(old, changed string, same bool) {
		t.Helper()
		other := strings.Replace(wordedQuestion, old, changed, 1)
		if got := WordingOfRepeat([]byte(other), []byte(wordedQuestion)) == WordingOf([]byte(wordedQuestion)); got != same {
			t.Errorf("the same wording: %t, for %s", got, other)
		}
	}
	f(`"seq":1,"time":"t"`, `"seq":2,"time":"u"`, true)
	f(`"respond_via":["control"],`, ``, true)
	f(`["control"]`, `["oob"], "expires_at": "soon"`, true)
	f(`Deploy?`, `Deploy\u003f`, true)
	f(`"source":"x"`, `"source":"y"`, true)
	for _, value := range []string{"a", "Bash", "full", "shop", "ann", "Deploy?"} {
		f(`"`+value+`"`, `"other"`, false)
	}
	f(`"prompt"`, `"prompt":"List?","prompt"`, false)
	f(`"data"`, `"DATA"`, false)
}

func FuzzWordingOf(f *testing.F) {
	f.Add([]byte(wordedQuestion))
	f.Add([]byte(` {"data" : [ ] } `))
	f.Fuzz(func(t *testing.T, event []byte) {
		if !json.Valid(event) {
			return
		}
		if wording := WordingOf(event); len(wording) != 64 {
			t.Errorf("the wording is %q", wording)
		}
	})
}
