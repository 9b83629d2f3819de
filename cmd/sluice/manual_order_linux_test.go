package main

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
)

// TestManualInReadingOrder runs pages as a reader meets them: after the quick start,
// and each with the relay, the login and the files that those before it left behind.
func TestManualInReadingOrder(t *testing.T) {
	t.Parallel()
	r := manual.NewRunner(t, "TZ=UTC")
	r.RunAll([]manual.Example{{Mode: "serve", Text: "sluice up --no-open --port 8787", Argument: "Press Ctrl-C"}})
	for _, page := range []string{"publishing.md", "reading.md", "reference/wire.md", "reference/history.md", "reference/usage.md"} {
		t.Log(page)
		for _, e := range manual.Examples(manual.Page(t, page)) {
			if e.Heading == "Deleting a session" { // few readers tidy up
				continue
			}
			if e.Mode == "test" && e.Argument == t.Name() {
				keepTokens(r, e.Text)
				continue
			}
			r.RunAll([]manual.Example{e})
			if out := r.Read(r.Last); strings.Contains(out, `"error":"unauthorized"`) {
				t.Fatalf("%s:%d was refused:\n%s", page, e.Line, out)
			}
		}
	}
}

// keepTokens gives later examples the tokens that a script sets, as the reader's shell would.
func keepTokens(r *manual.Runner, script string) {
	r.RunScript("set -a\n" + script + "env | grep '^[A-Z]*_TOKEN=' >tokens.env")
	r.Env = append(r.Env, strings.Fields(r.Read(r.Dir+"/tokens.env"))...)
}
