package aep

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
)

// Covers R2801.
func TestAppendWithFleetReplacesOnlyThePublishersAttribute(t *testing.T) {
	f := func(before, after, fleet, want string) {
		t.Helper()
		text := "{" + before + ownedMembers + after + "}"
		want = "kept{" + ownedMembers + want + "}"
		if got := AppendWithFleet([]byte("kept"), []byte(text), fleet); string(got) != want {
			t.Errorf("%s:\n got %s\nwant %s", text, got, want)
		}
	}
	const blue = `,"sluicefleet":"blue"`
	f("", "", "blue", blue)
	f(`"sluicefleet":"red",`, "", "blue", blue)
	f("", `,"sluicefleet":7,"x":1.0`, "blue", `,"x":1.0`+blue)
	f("", `, "\u0073luicefl\u0065et" : "red"`, "blue", blue)
	f("", `,"data":{"sluicefleet":"red"}`, "blue", `,"data":{"sluicefleet":"red"}`+blue)
	f("", `,"sluicefleet":"red"`, "", "")
}

func FuzzAppendWithFleet(f *testing.F) {
	f.Add(`{"sluicefleet":"red",` + ownedMembers + `}`)
	f.Add(`{` + ownedMembers + `, "sluicefl\u0065et" : true ,"data":{"sluicefleet":1} }`)
	f.Fuzz(func(t *testing.T, text string) {
		var s Scanner
		ev := scannedEvent(&s, text)
		if ev == nil {
			return
		}
		for _, sent := range [][]byte{ev.Text(), ev.AppendDownlevel(nil, LevelMetadata)} {
			var got, want map[string]json.RawMessage
			if json.Unmarshal(sent, &want) != nil {
				return
			}
			want[AttrFleet] = json.RawMessage(`"blue"`)
			named := AppendWithFleet(nil, sent, "blue")
			isEvent := scannedEvent(&s, string(named)) != nil // so no member occurs twice
			isLast := bytes.HasSuffix(named, []byte(`,"sluicefleet":"blue"}`))
			if !isEvent || !isLast || json.Unmarshal(named, &got) != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("%s became %s", sent, named)
			}
		}
	})
}
