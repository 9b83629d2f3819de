package aep

import "testing"

func TestSourceHost(t *testing.T) {
	for source, want := range map[string]string{
		"aep://laptop/agent/codex": "laptop", "aep://a%20b/agent/x": "a b", "aep://100%": "100%",
		"aep:///agent/x": "", "urn:example:deployer": "", "https://example.com/a": "",
	} {
		if got := SourceHost(source); got != want {
			t.Errorf("%s: got %q, want %q", source, got, want)
		}
	}
}
