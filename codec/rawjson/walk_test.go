package rawjson

import (
	"encoding/json"
	"reflect"
	"testing"
	"unicode/utf8"
)

// FuzzIterators checks that Members and Elements agree with encoding/json on
// valid text, and do not panic on any other.
func FuzzIterators(f *testing.F) {
	for _, seed := range []string{
		`{}`, `[ ]`, `{"a`, `{"a":`, `["\`, `[[`, `[ 1 , "]" , [{}] , null]`,
		`{ "a\"" : {"b":["}\\"]} , "\ud83d\ude00\ud800":-1e3 ,"c":true}`,
		`["0123456789012345678901234567890\"12345678\\",""]`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		valid := json.Valid(text) && utf8.Valid(text)
		members, elements := map[string]json.RawMessage{}, []json.RawMessage{}
		for m := MembersOf(text); m.Next(); {
			if name := m.Name(); valid && text[0] == '{' {
				members[string(AppendUnescaped(nil, name))] = m.Value
			}
		}
		for e := ElementsOf(text); e.Next(); {
			elements = append(elements, e.Value)
		}
		if valid && text[0] == '{' {
			checkDecodesTo(t, text, members)
		} else if valid && text[0] == '[' {
			checkDecodesTo(t, text, elements)
		}
	})
}

func checkDecodesTo[T any](t *testing.T, text []byte, got T) {
	t.Helper()
	var want T
	if err := json.Unmarshal(text, &want); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %v, want %v (%v)", text, got, want, err)
	}
}
