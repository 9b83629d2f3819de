package aepserver

import (
	"encoding/json"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// openingOf returns what a GET has answered so far.
func (r *rig) openingOf(target string) string {
	w := r.dial()
	w.send("GET " + target + " HTTP/1.0\r\n\r\n")
	return w.text()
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
		"/stream?&notices=&access_token=t&%6Cive=1":   "",
	} {
		r := newRig(t, 1<<20)
		log := r.recordWarnings()
		got := r.openingOf(target)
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
	r := newRig(t, 1<<20)
	r.post(relaytest.Event{Session: "other"}.JSON())
	wantInOrder(t, r.openingOf("/stream?from=all&live=0&session=job"), `filter={"session":"NAME"}`, `"session":"other"`, ": replay-complete")
}

// Covers R2404.
func TestOtherRoutesLogIgnoredParameters(t *testing.T) {
	for _, target := range []string{
		"/sessions?state=waiting&limit=x", "/sessions?watch=true&limit=x", "/sessions/events?limit=5",
		"/usage?project=a&by=x", "/connections?session=a&limit=0", "/cursor?id=a", "/socket?filter=a",
	} {
		r := newRig(t, 1<<20)
		log := r.recordWarnings()
		for range 20 {
			r.openingOf(target)
		}
		r.clock.Advance(time.Minute)
		r.openingOf(target)
		if got := log.String(); strings.Count(got, "a query parameter is ignored") != 6 || !strings.Contains(got, "lines_left_out=15") {
			t.Errorf("%s: want five lines, and one a minute later:\n%s", target, got)
		}
	}
}

// A parameter that is missing from the table would get a false warning.
func TestParametersAreThoseOfOpenAPI(t *testing.T) {
	type parameter struct {
		Name, In string
		Ref      string `json:"$ref"`
	}
	var document struct {
		Paths map[string]struct {
			Get struct{ Parameters []parameter }
		}
		Components struct{ Parameters map[string]parameter }
	}
	text, err := os.ReadFile("openapi.json")
	if err == nil {
		err = json.Unmarshal(text, &document)
	}
	if err != nil {
		t.Fatal(err)
	}
	for path, item := range document.Paths {
		var described []string
		for _, p := range item.Get.Parameters {
			if p.Ref != "" {
				p = document.Components.Parameters[strings.TrimPrefix(p.Ref, "#/components/parameters/")]
			}
			if p.In == "query" {
				described = append(described, p.Name)
			}
		}
		known := slices.Concat(parametersOf[path], parametersOf[path+"?watch=1"])
		slices.Sort(known)
		slices.Sort(described)
		if !slices.Equal(slices.Compact(known), described) {
			t.Errorf("%s reads %q, and openapi.json has %q", path, known, described)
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
		got := newRig(t, 1<<20).openingOf("/stream?" + query)
		if !strings.Contains(got, " 200 ") || strings.Contains(got, "\n: warning "+fromWarning+"\n\n") != want {
			t.Errorf("%s: got %q, want a warning: %v", query, got, want)
		}
	}
}
