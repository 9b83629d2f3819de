package relay_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R922.
func TestBodiesNameTheirEncoding(t *testing.T) {
	t.Parallel()
	f := fixture.StartAllSurfaces(t)
	for path, text := range map[string]string{
		"/events": relaytest.Event{Session: "s"}.JSON(), "/v1/events": fixture.PushBody,
	} {
		wide := strings.Join(strings.Split(text+"\n", ""), "\x00") + "\x00"
		for body, want := range map[string]string{
			"\uFEFF" + text: "byte order mark", "\xff\xfe" + wide: "UTF-16", wide + "\xe9\x00": "UTF-16", "\x00" + wide: "UTF-16",
		} {
			fixture.WantStatusText(t, path, f.PostTo(t, path, body, fixture.PublishAuth), 400, want)
			if path == "/events" {
				head := f.Request("POST", path, fixture.PublishAuth, "AEP-Version: 0.1", "Content-Type: application/x-ndjson", "Content-Length: "+strconv.Itoa(len(body)))
				fixture.WantStatusText(t, "NDJSON", f.Do(t, "POST", head+body), 400, want)
			}
		}
	}
}
