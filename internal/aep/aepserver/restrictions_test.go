package aepserver_test

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R4801.
func TestARestrictionWithoutEffectIsRefused(t *testing.T) {
	for target, want := range map[string]string{
		"/stream?fleet=secret":               "use a grant of that fleet",
		"/stream?live=0&session=secret":      `use filter={"session":"VALUE"}`,
		"/stream?session=":                   `"session" has no effect`,
		"/stream?%74ype=secret":              `"type" has no effect`,
		"/stream?sluiceproject=secret":       `"sluiceproject" has no effect`,
		"/stream?limit=5":                    "/stream reads only filter, capture",
		"/stream?filters=secret":             `"filters"`,
		"/stream?fitler=secret":              `"fitler"`,
		"/stream?captur=none":                `"captur"`,
		"/stream?curser=start":               `"curser"`,
		"/stream?Capture=none":               `"Capture"`,
		"/stream?filter[type]=secret":        `"filter[type]"`,
		"/stream?filter[%0A%1B]=secret":      `"filter[\n\x1b]"`,
		"/sessions?state=waiting":            `"state"`,
		"/sessions?session=secret":           `"session"`,
		"/sessions?flet=secret":              `"flet"`,
		"/sessions?watch=1&fleet=secret":     `"fleet"`,
		"/sessions?watch=1&limit=5":          `"limit"`,
		"/sessions?watch=1&states=waiting":   `"states"`,
		"/sessions/events?session=a&limit=5": `"limit"`,
		"/usage?project=secret":              `"project"`,
		"/usage?filter=secret":               `"filter"`,
		"/connections?session=secret":        `"session"`,
		"/fleets?fleet=secret":               `"fleet"`,
		"/cursor?id=secret":                  `"id"`,
	} {
		got := openingOf(aeptest.NewRig(t, 1<<20), target)
		aeptest.WantInOrder(t, got, " 400 ", "Access-Control-Allow-Origin: *", want)
		if strings.Contains(got, "secret") {
			t.Errorf("%s: the refusal repeats a value: %q", target, got)
		}
	}
}

// Covers R4801.
func TestOtherParametersPassWithoutAWord(t *testing.T) {
	const others = "_=1&t=1&r=1&v=1&ts=1&cb=1&nocache=1&lastEventId=&evs_preamble=1&evs_last_event_id=&utm_source=a&key=a&date=a&fresh_for=1"
	for _, target := range []string{
		"/stream?", "/stream?tz=UTC&delays=1&", "/sessions?check=1&heartbeat_ms=5000&", "/sessions?watch=1&state=waiting&notices=1&", "/connections?limit=0&",
	} {
		r := aeptest.NewRig(t, 1<<20)
		log := r.RecordWarnings()
		if got := openingOf(r, target+others); !strings.Contains(got, " 200 ") || strings.Contains(got, "warning") || log.Len() > 0 {
			t.Errorf("%s: response %q, log %q", target, got, log)
		}
	}
}

// Covers R34 and R4801.
func TestAnEmptySelectionIsRefused(t *testing.T) {
	for target, name := range map[string]string{
		"/usage?":                       "fleet",
		"/sessions?":                    "fleet",
		"/sessions?since=1h&":           "fleet",
		"/sessions/events?session=a&":   "fleet",
		"/sessions?watch=1&":            "person",
		"/sessions?watch=1&person=bob&": "person",
		"/sessions?watch=1&state=idle&": "project",
		"/sessions?watch=1&project=p&":  "agent",
		"/sessions?watch=1&agent=a&":    "host",
		"/sessions?watch=1&host=h&":     "state",
	} {
		for _, empty := range []string{name + "=", name} {
			aeptest.WantInOrder(t, openingOf(aeptest.NewRig(t, 1<<20), target+empty), " 400 ", "Access-Control-Allow-Origin: *", name+" is empty")
		}
		for _, other := range []string{"", name + "=idle"} {
			if got := openingOf(aeptest.NewRig(t, 1<<20), target+other); strings.Contains(got, " 400 ") {
				t.Errorf("%s: %q", target+other, got)
			}
		}
	}
}

// Covers R4801.
func TestASocketTakesNoRestrictionInItsQuery(t *testing.T) {
	for query, want := range map[string]string{"filter=a": " 400 ", "capture=none": " 400 ", "session=a": " 400 ", "_=1&access_token=t": " 101 "} {
		w := aeptest.NewRig(t, 1<<20).Dial()
		w.Send(relaytest.HandshakeRequest("localhost", "/socket?"+query, relaytest.WSOptions{}))
		aeptest.WantInOrder(t, w.Text(), want)
	}
}

// Covers R4802.
func TestADeletionRefusesUnknownAndEmptyParameters(t *testing.T) {
	r := aeptest.NewQueryRig(t)
	r.Publish("a0")
	for target, want := range map[string]string{
		"/sessions?session=a&flet=blue":  `"flet" is unknown`,
		"/sessions?session=a&_=1":        `"_" is unknown`,
		"/sessions?session=a&force=1":    `"force" is unknown`,
		"/sessions?session=a&fleet=":     "fleet is empty",
		"/sessions?session=a&fleet":      "fleet is empty",
		"/fleets?fleet=blue&session=a":   `"session" is unknown`,
		"/fleets?fleet=blue&force=":      "force is empty",
		"/devices?endpoint=https://a.b/": `"endpoint" is unknown`,
	} {
		aeptest.WantInOrder(t, r.Ask("DELETE "+target).Text(), " 400 ", want)
	}
	r.Delete("session=a&fleet=default&").WantResponse(" 200 ", `"found":true`)
}

// Covers R4803.
func TestAPollWithAnEmptyCursorNeedsAnotherStart(t *testing.T) {
	r := aeptest.NewRig(t, 1<<20)
	r.Post(relaytest.Event{Session: "job", Seq: 1}.JSON())
	for _, query := range []string{"cursor=", "cursor", "cursor=&since=&from=", "cursor=&from=[]", "cursor=&filter=" + url.QueryEscape(`{"session":"job"}`)} {
		aeptest.WantInOrder(t, openingOf(r, "/stream?live=0&"+query), " 400 ", "cursor is empty")
	}
	for _, query := range []string{"from=all", "since=1h", "from=" + url.QueryEscape(`[{"session":"job"}]`)} {
		aeptest.WantInOrder(t, openingOf(r, "/stream?live=0&cursor=&"+query), " 200 ", `"session":"job"`, ": replay-complete")
	}
	aeptest.WantInOrder(t, r.Ask("GET /stream?live=0&cursor=", "Last-Event-ID: job:0:0").Text(), " 200 ", `"session":"job"`)
	aeptest.WantInOrder(t, openingOf(r, "/stream?live=0"), " 200 ", ": replay-complete")
	aeptest.WantInOrder(t, openingOf(r, "/stream?live=0&since="), " 400 ", "since is empty")
	for _, query := range []string{"live=0&cursor=start", "live=0&from=all", "live=1"} {
		aeptest.WantInOrder(t, openingOf(r, "/stream?since=&"+query), " 200 ")
	}

	live := r.Ask("GET /stream?cursor=")
	r.Post(relaytest.Event{Session: "later"}.JSON())
	r.Pass(time.Second)
	if got := live.Text(); !strings.Contains(got, `"later"`) || strings.Contains(got, `"job"`) || strings.Contains(got, "warning") {
		t.Errorf("a live stream with an empty cursor got %q", got)
	}
}
