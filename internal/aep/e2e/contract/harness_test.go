package contract

import (
	"net/url"
	"reflect"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// TestShutdownLeavesNoGoroutine runs alone, so that every goroutine counts.
func TestShutdownLeavesNoGoroutine(t *testing.T) {
	if left := fixture.Leaked(); left != "" {
		t.Skipf("another test leaked already:\n%s", left)
	}
	for range 5 {
		f := fixture.Start(t, nil)
		s, w := f.Stream(t, "", relaytest.StreamOptions{}), f.Socket(t, "")
		w.Subscribe(`{"type":"subscribe","id":"a"}`)
		f.Post(t, relaytest.Event{Session: "s"}.JSON())
		s.Event()
		w.Text()
		_ = w.Close()
		_ = s.Close()
		if err := f.Shutdown(); err != nil {
			t.Fatalf("Shutdown: %v", err)
		}
	}
	if left := fixture.Leaked(); left != "" {
		t.Errorf("goroutines left:\n%s", left)
	}
}

// query builds a query string from pairs of name and value.
func query(pairs ...string) string {
	v := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		v.Set(pairs[i], pairs[i+1])
	}
	return v.Encode()
}

// sameJSON tells whether two texts are the same JSON value, numbers compared by
// spelling.
func sameJSON(t *testing.T, got, want string) bool {
	t.Helper()
	return reflect.DeepEqual(fixture.Decode(t, got), fixture.Decode(t, want))
}

func wantJSON(t *testing.T, what, got, want string) {
	t.Helper()
	if !sameJSON(t, got, want) {
		t.Errorf("%s:\ngot  %s\nwant %s", what, got, want)
	}
}
