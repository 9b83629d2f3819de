package aepserver_test

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepserver"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// openingOf returns what a GET has answered so far.
func openingOf(r *aeptest.Rig, target string) string {
	w := r.Dial()
	w.Send("GET " + target + " HTTP/1.0\r\n\r\n")
	return w.Text()
}

// Covers R2404.
func TestAStreamWarnsOfIgnoredParameters(t *testing.T) {
	for target, want := range map[string]string{
		"/stream?session=job":                         `"session" in the query`,
		"/stream?session=a&session=b&agent=secret":    `ignoring "session", "agent" in the query`,
		"/stream?live=false":                          "live is ignored: it must be 0 or 1",
		"/stream?%0A%0Adata:%1B%E2%80%AE=secret":      `"\n\ndata:\x1b\u202e" in the query`,
		"/stream?" + strings.Repeat("n", 99) + "=1":   `"` + strings.Repeat("n", 64) + `" in the query`,
		"/stream?a=1&b=1&c=1&d=1&e=1&f=1&g=1&h=1&i=1": `"h" in the query`,
		"/sessions?watch=1&limit=5":                   `"limit" in the query`,
		"/sessions?watch=1&state=waiting":             "",
		"/stream?session=":                            `"session" in the query`,
		"/stream?cursor=&live=0":                      "cursor is ignored: it is empty",
		"/stream?cursor=&since=1h":                    "cursor is ignored: it is empty",
		"/stream?cursor=now":                          "",
		"/stream?&notices=&access_token=t&%6Cive=1":   "",
	} {
		r := aeptest.NewRig(t, 1<<20)
		log := r.RecordWarnings()
		got := openingOf(r, target)
		_, warning, warned := strings.Cut(got, "\n: warning ")
		if !strings.Contains(got, " 200 ") || warned != (want != "") || !strings.Contains(warning, want) {
			t.Errorf("%s: got %q, want a warning with %q", target, got, want)
		}
		if strings.Contains(log.String(), "is ignored") != warned || strings.Contains(got+log.String(), "secret") {
			t.Errorf("%s: response %q, log %q", target, got, log)
		}
	}
}

// Covers R2404.
func TestAnIgnoredParameterLeavesTheResultAlone(t *testing.T) {
	r := aeptest.NewRig(t, 1<<20)
	r.Post(relaytest.Event{Session: "other"}.JSON())
	aeptest.WantInOrder(t, openingOf(r, "/stream?from=all&live=0&session=job"), `filter={"session":"NAME"}`, `"session":"other"`, ": replay-complete")
	aeptest.WantInOrder(t, openingOf(r, "/stream?from=all&live=0&cursor="), "cursor is ignored", `"session":"other"`, ": replay-complete")
}

// Covers R2404.
func TestOtherRoutesLogIgnoredParameters(t *testing.T) {
	for _, target := range []string{
		"/sessions?state=waiting&limit=x", "/sessions?watch=true&limit=x", "/sessions/events?limit=5", "/sessions/events?bytes=1kB",
		"/usage?project=a&by=x", "/connections?session=a&limit=0", "/cursor?id=a", "/socket?filter=a",
	} {
		r := aeptest.NewRig(t, 1<<20)
		log := r.RecordWarnings()
		for range 20 {
			openingOf(r, target)
		}
		r.Clock.Advance(time.Minute)
		openingOf(r, target)
		if got := log.String(); strings.Count(got, "a query parameter is ignored") != 6 || !strings.Contains(got, "lines_left_out=15") {
			t.Errorf("%s: want five lines, and one a minute later:\n%s", target, got)
		}
	}
}

// Covers R2402.
func TestAResumeWithFromWarnsOfNewSessions(t *testing.T) {
	from := "from=" + url.QueryEscape(`[{"session":"a","seq":0}]`)
	for query, want := range map[string]bool{
		from: true,
		from + "&filter=" + url.QueryEscape(`{"session":["a","b"]}`): true,
		from + "&filter=" + url.QueryEscape(`{"session":"a"}`):       false,
		from + "&live=0": false,
		"from=all":       false,
		"from=[]":        false,
		"cursor=start":   false,
	} {
		got := openingOf(aeptest.NewRig(t, 1<<20), "/stream?"+query)
		if !strings.Contains(got, " 200 ") || strings.Contains(got, "\n: warning "+aepserver.FromWarning+"\n\n") != want {
			t.Errorf("%s: got %q, want a warning: %v", query, got, want)
		}
	}
}
