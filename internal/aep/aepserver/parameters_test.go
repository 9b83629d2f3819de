package aepserver_test

import (
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepserver"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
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
		"/stream?live=false":                        "live is ignored: it must be 0 or 1",
		"/stream?notices=secret&notices=secret":     "notices is ignored: it must be 0 or 1",
		"/sessions?watch=1&compress=yes":            "compress is ignored: it must be 0 or 1",
		"/sessions?watch=1&state=waiting":           "",
		"/stream?cursor=now":                        "",
		"/stream?&notices=&access_token=t&%6Cive=1": "",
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
func TestOtherRoutesLogIgnoredParameters(t *testing.T) {
	for _, target := range []string{
		"/sessions?watch=true&limit=x", "/sessions/events?fresh=yes", "/sessions/events?bytes=1kB",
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

// Covers R4940.
func TestTheParameterLastEventIdResumesLikeTheHeader(t *testing.T) {
	r := aeptest.NewRig(t, 1<<20)
	r.Publish("a0")
	first := r.Ask("GET /stream?cursor=start&live=0").Text()
	ids := regexp.MustCompile(`(?m)^id: (.+)$`).FindAllStringSubmatch(first, -1)
	cursor := ids[len(ids)-1][1]
	r.Publish("b0")
	r.Publish("a1")
	f := func(query, header, want string) {
		t.Helper()
		w := r.Ask("GET /stream?"+query, "Last-Event-ID: "+header)
		r.Pass(time.Second)
		var sessions string
		for _, match := range regexp.MustCompile(`"session":"(\w)"`).FindAllStringSubmatch(w.Text(), -1) {
			sessions += match[1]
		}
		if sessions != want {
			t.Errorf("%s with the header %q: events of %q, want %q", query, header, sessions, want)
		}
	}
	for _, start := range []string{"", "cursor=now&", "cursor=start&", "since=1h&", "cursor=&live=0&"} {
		f(start+"lastEventId="+url.QueryEscape(cursor), "", "ba")
	}
	f("lastEventId=a%3A0%3A0", "", "ba")
	f("lastEventId=a%3A0%3A0", "b:0:0", "a")                                              // a browser sends the header to an unchanged URL
	f("lastEventId=a%3A0%3A1&live=0&from="+url.QueryEscape(`[{"session":"b"}]`), "", "b") // from wins
	f("cursor=now&lastEventId=", "", "")

	// Unlike the header, the parameter can hold a line break.
	for _, query := range []string{"", "live=0&", "cursor=now&"} {
		if got := openingOf(r, "/stream?notices=1&"+query+"lastEventId=a%0Aevent%3A%20b%3A0%3A5"); strings.Contains(got, "\nevent: b") {
			t.Errorf("%s: %q", query, got)
		}
	}
}
