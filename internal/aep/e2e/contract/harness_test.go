package contract

import (
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/sluice-relay/sluice/internal/test/fixture"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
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

// fixtureFile reads a file of the published fixtures, which lie next to the
// checkout. Without them the test is skipped: the rule then has its own table.
func fixtureFile(t *testing.T, name string) []byte {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			break
		}
		if dir == filepath.Dir(dir) {
			t.Skip("no go.mod above the working directory")
		}
		dir = filepath.Dir(dir)
	}
	b, err := os.ReadFile(filepath.Join(dir, "..", "shared", "aep", name))
	if err != nil {
		t.Skipf("published fixtures are not next to the checkout: %v", err)
	}
	return b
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
