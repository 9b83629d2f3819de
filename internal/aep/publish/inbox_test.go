package publish

import (
	"encoding/json"
	"slices"
	"testing"
)

// Covers R1733.
func TestSenderCountsForTheNextMessageOnly(t *testing.T) {
	const (
		named = `{"type":"sender","id":"c","grant":"bob"}`
		pause = `{"type":"control.pause","id":"c"}`
	)
	f := func(messages []string, want ...string) {
		t.Helper()
		var got []string
		in := newInbox(nil, &Socket{OnCommandFrom: func(_ []byte, sender string) { got = append(got, sender) }})
		for _, text := range messages {
			m := &message{text: []byte(text)}
			if err := json.Unmarshal(m.text, m); err != nil {
				t.Fatal(err)
			}
			in.keep(m, nil)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: senders %q, want %q", messages, got, want)
		}
	}
	f([]string{named, pause, pause}, "bob", "")
	f([]string{named, `{"type":"control.pause","id":"d"}`, pause}, "", "")
	f([]string{named, `{"type":"pong"}`, pause}, "")
	f([]string{named, `{"type":"control.pause","id":"c","ID":"d"}`}, "bob")
	f([]string{`{"type":"control.pause","id":"c","TYPE":"sender","grant":"alice"}`, pause}, "")
}
