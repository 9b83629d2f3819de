package aep

import (
	"encoding/json"
	"reflect"
	"testing"
	"unicode/utf8"
)

const ownedMembers = `"aep":"0.1","id":"1","type":"run.started","time":"t","source":"x","agent":"a","session":"s","seq":1`

func scannedEvent(s *Scanner, text string) *Event {
	if s.Scan([]byte(text)) != nil {
		return nil
	}
	ev, _ := s.Event()
	return ev
}

// Covers R1711.
func TestWithOwnerKeepsAllOtherMembers(t *testing.T) {
	f := func(before, after, owner, wantBefore, wantAfter string) {
		t.Helper()
		var s Scanner
		text := "{" + before + ownedMembers + after + "}"
		got := s.WithOwner(scannedEvent(&s, text), owner)
		if want := "{" + wantBefore + ownedMembers + wantAfter + "}"; string(got.Text()) != want || got.Owner() != owner {
			t.Errorf("%s for %q:\n got %s\nwant %s", text, owner, got.Text(), want)
		}
	}
	f("", "", "", "", "")
	f("", " ", `a"b`, "", ` ,"sluiceowner":"a\"b"`)
	f(`"sluiceowner":"ann",`, "", "ann", `"sluiceowner":"ann",`, "")
	f(`"sluiceowner":"a,b" ,`, "", "ann", "", `,"sluiceowner":"ann"`)
	f("", ` , "\u0073luiceowner":"bob","x":1`, "", "", `,"x":1`)
	f("", `,"sluiceowner":7`, "", "", "")
	f("", `,"sluiceowner":""`, "", "", "")
	f("", `,"data":{"sluiceowner":"bob"}`, "", "", `,"data":{"sluiceowner":"bob"}`)
}

func FuzzWithOwner(f *testing.F) {
	f.Add(`{"sluiceowner":"bob",`+ownedMembers+`}`, "ann")
	f.Add(`{`+ownedMembers+`, "sluiceowner" : true ,"data":{}}`, "")
	f.Fuzz(func(t *testing.T, text, owner string) {
		var s Scanner
		var got, want map[string]json.RawMessage
		ev := scannedEvent(&s, text)
		if ev == nil || !utf8.ValidString(owner) || json.Unmarshal(ev.Text(), &want) != nil {
			return
		}
		ev = s.WithOwner(ev, owner)
		if err := json.Unmarshal(ev.Text(), &got); err != nil || ev.Owner() != owner {
			t.Fatalf("%s: %v", ev.Text(), err)
		}
		delete(want, AttrOwner)
		if owner != "" {
			delete(got, AttrOwner)
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("%s became %s", text, ev.Text())
		}
	})
}
