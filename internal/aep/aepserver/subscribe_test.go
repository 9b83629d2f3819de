package aepserver_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R325.
func TestRefusalsNameTheLimit(t *testing.T) {
	t.Parallel()
	f := func(subscriptions int, members, want string) {
		t.Helper()
		w := aeptest.NewRig(t, 64<<20).Socket()
		for i := range subscriptions {
			w.Say(fmt.Sprintf(`{"type":"subscribe","id":"%d",%s}`, i, members))
		}
		if got := w.Frames(); !strings.Contains(got[len(got)-1], want) {
			t.Errorf("got %s, want %q", got[len(got)-1], want)
		}
	}
	filter := func(n int) string { return `"filter":{"agent":"` + strings.Repeat("a", n) + `"}` }
	f(1, filter(65536), "65536 bytes (fixed limit)")
	f(17, filter(65000), "1048576 bytes in all (fixed limit)")
	f(256, filter(1), "256 subscriptions (fixed limit)")
	f(1, `"from":[`+strings.Repeat("{},", 10)+`{}]`, "10 positions (AEP_MAX_FROM)")
}
