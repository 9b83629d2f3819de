package publish

import (
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/engine/client/transport"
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
		in := newInbox(nil, &Socket{OnCommandFrom: func(_ []byte, sender string) { got = append(got, sender) }}, transport.NewWatchdog(0, nil))
		for _, text := range messages {
			in.keep(parseMessage([]byte(text)), nil)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: senders %q, want %q", messages, got, want)
		}
	}
	f([]string{named, pause, pause}, "bob", "")
	f([]string{named, `{"type":"control.pause","id":"d"}`, pause}, "", "")
	f([]string{named, `{"type":"pong"}`, pause}, "")
	f([]string{named, `{"type":"control.pause","id":"c","ID":"d"}`}, "bob")
	f([]string{`{"type":"control.pause","id":"c","TYPE":"sender","grant":"alice"}`, pause}, "", "")
}

// Covers R2543.
func TestCommandCannotPassForAFrame(t *testing.T) {
	in := newInbox(nil, &Socket{}, transport.NewWatchdog(0, nil))
	in.keep(parseMessage([]byte(`{"type":"control.pause","id":"c","Type":"pong","t":1}`)), nil)
	if pongs, _ := in.take(); len(pongs) > 0 {
		t.Errorf("a command has confirmed a batch: %+v", pongs)
	}
}
