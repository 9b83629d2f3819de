package client

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
	"time"
)

// R2543
func TestEventIsReadByExactNames(t *testing.T) {
	e := eventOf(parseObject([]byte(` { "TYPE":"pong", "\u0074ype" : "a.b", "ID":"x", "id":"\"1", "seq":5.0, "epoch":9007199254740993,
		"data" : {"id":"}"} }`)))
	e.Raw = nil
	want := Event{ID: `"1`, Type: "a.b", Seq: 5, Epoch: 9007199254740993, Data: json.RawMessage(`{"id":"}"}`)}
	if !reflect.DeepEqual(e, want) {
		t.Errorf("got %+v, want %+v", e, want)
	}
}

func FuzzMembersAgreeWithPackageJSON(f *testing.F) {
	for _, seed := range []string{``, `{}`, `[1]`, `{"a":1}`, ` {"a" : [ {"b":"]\\"} , 1 ] , "\u0061":null,"":-1e3 } `} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		v := parseObject(text)
		if v == nil {
			return
		}
		var want map[string]json.RawMessage
		if err := json.Unmarshal(text, &want); err != nil {
			t.Fatal(err)
		}
		got := map[string]json.RawMessage{}
		for name, member := range v.members() {
			got[string(name)] = json.RawMessage(member)
		}
		if !reflect.DeepEqual(got, want) || !bytes.Equal(eventOf(v).Data, want["data"]) {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func FuzzShortcutsAgreeWithTheStandardLibrary(f *testing.F) {
	for i, seed := range []string{"", "run.started", `"`, `\`, "<", ">", "&", "\n", "\x7f", "é", "\xff"} {
		f.Add(seed, int64(i)*99_999_999)
	}
	f.Fuzz(func(t *testing.T, s string, nanos int64) {
		if got := appendString(nil, s); !bytes.Equal(got, encode(s)) {
			t.Errorf("%q becomes %s", s, got)
		}
		at := time.Unix(0, nanos).In(time.FixedZone("", 3600))
		if got := appendTime(nil, at); string(got) != at.UTC().Format("2006-01-02T15:04:05.000Z") {
			t.Errorf("%v becomes %s", at, got)
		}
	})
}
