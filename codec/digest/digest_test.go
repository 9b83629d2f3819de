package digest

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
)

// R1730
func TestCanonicalForm(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if got := Canonical([]byte(text)); string(got) != want {
			t.Errorf("%.80s: got %.80s, want %.80s", text, got, want)
		}
	}
	// RFC 8785, sections 3.2.2 to 3.2.4.
	f(`{ "numbers": [333333333.33333329, 1E30, 4.50, 2e-3, 0.000000000000000000000000001],
		"string": "\u20ac$\u000F\u000aA'\u0042\u0022\u005c\\\"\/", "literals": [null, true, false] }`,
		`{"literals":[null,true,false],"numbers":[333333333.3333333,1e+30,4.5,0.002,1e-27],"string":"€$\u000f\nA'B\"\\\\\"/"}`)
	f(`{"\ufb33":1,"\ud83d\ude00":2,"1":3,"\r":4}`, "{\"\\r\":4,\"1\":3,\"😀\":2,\"\ufb33\":1}")
	f(`[-0,1e21,1e20,1e-6,1e-7,1e400,1e-400]`, `[0,1e+21,100000000000000000000,0.000001,1e-7,null,0]`)
	f(`["\uD83D","\ud83dx\ude00","\u003c\u2028",{},[]]`, "[\"\\ud83d\",\"\\ud83dx\\ude00\",\"<\u2028\",{},[]]")

	f(`{"data":[{"a":1,"\u0061":2}]}`, "")
	f(strings.Repeat("[", maxDepth+1)+strings.Repeat("]", maxDepth+1), "")
}

func FuzzCanonicalFormKeepsTheMeaning(f *testing.F) {
	for _, seed := range []string{`{}`, `{"b":[1.0,"\ud83d\ude00\n"], "a":{"":null}}`, `{"a":1,"a":2}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		form := Canonical(text)
		if form == nil {
			return
		}
		if again := Canonical(form); !bytes.Equal(again, form) {
			t.Fatalf("%s becomes %s", form, again)
		}
		// Package json fails on a number out of range, and merges names with lone surrogates.
		var got, want any
		if json.Unmarshal(text, &want) != nil || bytes.Contains(form, []byte(`\ud`)) {
			return
		}
		if err := json.Unmarshal(form, &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v", form, err)
		}
	})
}
