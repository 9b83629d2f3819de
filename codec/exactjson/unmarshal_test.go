package exactjson

import (
	"encoding/json"
	"errors"
	"reflect"
	"testing"
)

type inner struct {
	Kind string `json:"kind,omitempty"`
}

type outer struct {
	inner
	Option string           `json:"option,omitempty"`
	Child  *inner           `json:"child,omitempty"`
	List   []inner          `json:"list,omitempty"`
	ByName map[string]inner `json:"by_name,omitempty"`
	Raw    json.RawMessage  `json:"raw,omitempty"`
}

var cases = []struct {
	text, want string
	repeats    bool
}{
	{` { "option" : "deny" , "other" : 1 } `, `{"option":"deny"}`, false},
	{`{"Option":"allow"}`, `{}`, false},
	{`{"\u006fption":"deny"}`, `{"option":"deny"}`, false},
	{`{"\u212aind":"a Kelvin sign folds to k"}`, `{}`, false},
	{`{"kind":"a","child":{"KIND":"b"},"list":[{"Kind":"c"},{"kind":"d"}]}`, `{"kind":"a","child":{},"list":[{},{"kind":"d"}]}`, false},
	{`{"by_name":{"a":{"Kind":"b"},"A":{"kind":"c"}},"list":[]}`, `{"by_name":{"A":{"kind":"c"},"a":{}}}`, false},
	{`{"raw":{"a":"a","A":{"a":"\":{"}},"child":null}`, `{"raw":{"a":"a","A":{"a":"\":{"}}}`, false},
	{`{"option":"deny","Option":"allow"}`, `{"option":"deny"}`, true},
	{`{"OPTION":"deny","option":"allow"}`, `{"option":"allow"}`, true},
	{`{"option":"deny","\u006fption":"allow"}`, `{"option":"allow"}`, true},
	{`{"child":{"kind":"a"},"child":{}}`, `{"child":{}}`, true},
	{`{"other":[{"a":1,"b":{},"a":2}]}`, `{}`, true},
	{`{"by_name":{"a":{}},"by_name":{"b":{}}}`, `{"by_name":{"b":{}}}`, true},
	{`{"list":[{"kind":"a"}],"list":[{}]}`, `{"list":[{}]}`, true},
	{`{"option":"allow","option":null}`, `{}`, true},
	{`{"raw":{"a":1,"a":2}}`, `{"raw":{"a":1,"a":2}}`, true},
	{`{"Child":1,"option":"deny"}`, `{"option":"deny"}`, false},
	{`{"Child":1,"option":"deny","Option":"allow"}`, `{"option":"deny"}`, true},
	{`{"byname":{},"by-name":{},"by_name":{}}`, `{}`, false},
	{"{\"option\":\"a\xff\\ud800\"}", "{\"option\":\"a\ufffd\ufffd\"}", false},
	{"{\"a\xff\":1,\"a\xfe\":2}", `{}`, true},
}

func TestNamesAreExact(t *testing.T) {
	for _, c := range cases {
		var loose, unique outer
		err := Unmarshal([]byte(c.text), &loose)
		if got, _ := json.Marshal(loose); err != nil || string(got) != c.want {
			t.Errorf("%s: got %s, %v; want %s", c.text, got, err, c.want)
		}
		want := loose
		if c.repeats {
			want = outer{}
		}
		err = UnmarshalUnique([]byte(c.text), &unique)
		if errors.Is(err, ErrRepeated) != c.repeats || !reflect.DeepEqual(unique, want) {
			t.Errorf("%s: unique %+v, %v", c.text, unique, err)
		}
	}
	for _, text := range []string{``, `{"option":`, `[]`, `{"option":1}`, `{"list":{}}`, `{"option":1,"option":"allow"}`} {
		if Unmarshal([]byte(text), &outer{}) == nil || UnmarshalUnique([]byte(text), &outer{}) == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

// A struct gets what a map has under the same name.
func FuzzUnmarshal(f *testing.F) {
	for _, c := range cases {
		f.Add([]byte(c.text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		_ = UnmarshalUnique(text, &outer{}) // must not panic
		var got struct {
			Option json.RawMessage `json:"option"`
		}
		var want map[string]json.RawMessage
		gotErr := Unmarshal(text, &got)
		wantErr := json.Unmarshal(text, &want)
		if (gotErr == nil) != (wantErr == nil) || string(got.Option) != string(want["option"]) {
			t.Errorf("got %s, %v; want %s, %v", got.Option, gotErr, want["option"], wantErr)
		}
	})
}
