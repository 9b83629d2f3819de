package doctor

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client"
)

// Covers R1513.
func TestReloadsInMetrics(t *testing.T) {
	f := func(metrics string, verdict Verdict, seen ...string) {
		t.Helper()
		d := doctor{Options: Options{Relay: &client.Relay{}}, metrics: readMetrics(metrics)}
		got := d.checkReloads(t.Context())
		for _, text := range seen {
			if got.verdict != verdict || !strings.Contains(got.seen, text) {
				t.Errorf("%q: got %v, want %s and %q", metrics, got, verdict, text)
			}
		}
	}
	const keys = "sluice_issuer_keys_failing{issuer=\"https://id.test\"} 1\nsluice_issuer_keys{issuer=\"https://id.test\"} "
	f(`sluice_reload_failing{kind="grants"} 0`, OK, "no file")
	f(keys+"2", Warn, "the keys of https://id.test")
	f(keys+"0", Fail, "the keys of https://id.test")
	f(keys+"2\nsluice_reload_failing{kind=\"grants\"} 1\nsluice_reload_failing{kind=\"certificate\"} 1", Fail, "keys of", "access file", "certificate")
}
