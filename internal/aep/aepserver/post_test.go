package aepserver_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R73.
func TestPrettyPrintedNDJSONIsExplained(t *testing.T) {
	r := aeptest.NewRig(t, 1<<20)
	for _, c := range []struct {
		mediaType, body string
		hint            bool
	}{
		{"x-ndjson", "{\r\n  \"aep\": \"0.1\"\r\n}", true},
		{"x-ndjson", "{\"aep\": \"0.1\",\n \"id\": \"a\"}", true},
		{"x-ndjson", "[\n{}\n]", true},
		{"x-ndjson", "{},\n{}", false},
		{"x-ndjson", "x", false},
		{"json", "{", false},
		{"json", "", false},
	} {
		w := r.Dial()
		w.Send(fmt.Sprintf("POST /events HTTP/1.1\r\nHost: localhost\r\nAEP-Version: 0.1\r\n"+
			"Content-Type: application/%s\r\nContent-Length: %d\r\n\r\n%s", c.mediaType, len(c.body), c.body))
		if got := w.WantResponse(" 400 ", "invalid-json"); strings.Contains(got, "on one line") != c.hint {
			t.Errorf("%s %q: %s", c.mediaType, c.body, got)
		}
	}
}
