package aepcmd

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/timeline"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
)

// The exit status and the output of sluice timeline.
func TestTimelineCommand(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.URL.Query().Get("filter"), `"demo"`) {
			_, _ = io.WriteString(w, ": replay-complete\n\n")
			return
		}
		end := ": replay-complete\n\n"
		if r.Header.Get("Authorization") == "Bearer cut" {
			end = ": shutting-down\n\n"
		}
		_, _ = io.WriteString(w, "data: "+cmdtest.Event+"\n\n"+end)
	}))
	defer server.Close()
	f := func(name, stdin string, code int, stdout, stderr string, args ...string) {
		t.Helper()
		o := sluice.Run(t, strings.NewReader(stdin), nil, append([]string{"timeline", "--utc"}, args...)...)
		if o.Code != code || !strings.Contains(o.Stdout, stdout) || !strings.Contains(o.Stderr, stderr) ||
			code != cmdline.ExitOK && o.Stdout != "" {
			t.Errorf("%s: exit %d, stdout %q, stderr %q", name, o.Code, o.Stdout, o.Stderr)
		}
	}
	const shown = "session demo of demo\n1 event, 2026-01-01 00:00:00.000"
	f("a relay", "", cmdline.ExitOK, shown, "", "demo", "--url", server.URL)
	f("a replay that is cut off", "", cmdline.ExitOK, shown, "is incomplete", "--url", server.URL,
		"--token-file", cmdtest.File(t, "token", "cut"), "demo")
	f("nothing held", "", cmdline.ExitFailed, "", `holds no events of session "other"`, "other", "--url", server.URL)
	f("a file", "", cmdline.ExitOK, shown, "", "--file", cmdtest.File(t, "events.ndjson", cmdtest.Event), "demo")
	f("standard input", cmdtest.Event+"\nx", cmdline.ExitOK, shown, "line 2 is not an event (1 skipped", "--file", "-", "demo")
	f("another session", cmdtest.Event, cmdline.ExitFailed, "", `no events of session "x"; it has demo`, "x", "--file", "-")
	f("no such file", "", cmdline.ExitFailed, "", "absent", "demo", "--file", "/absent/file")
	f("no session", "", cmdline.ExitUsage, "", "which session", "--url", server.URL)
	f("two sessions", "", cmdline.ExitUsage, "", "one session", "a", "b")
	f("file and relay", "", cmdline.ExitUsage, "", "used together", "demo", "--file", "-", "--url", server.URL)
	f("a bad address", "", cmdline.ExitUsage, "", "not http", "demo", "--url", "ftp://x")

	o := sluice.Run(t, strings.NewReader(cmdtest.Event), nil, "timeline", "--json", "demo", "--file", "-")
	var tl timeline.Timeline
	if err := json.Unmarshal([]byte(o.Stdout), &tl); err != nil || tl.Session != "demo" || tl.Events != 1 ||
		len(tl.Children) != 1 || tl.Children[0].Kind != timeline.KindEvent {
		t.Errorf("%v: %s", err, o.Stdout)
	}
}
