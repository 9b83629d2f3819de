package openapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/board"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/pushtest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	boardFile = "/board/board.css"
	version   = "AEP-Version: 0.1"
	asJSON    = "Content-Type: application/json"
	asProto   = "Content-Type: application/x-protobuf"
	asNDJSON  = "Content-Type: application/x-ndjson"

	plain  = "plain-token"
	access = `grant = [
  { name = "blue", token = "blue", fleet = "blue", may = ["publish", "observe"] },
  { name = "idle", token = "idle", may = ["control"] },
  { name = "narrow", token = "narrow", may = ["publish"], filter = { session = "allowed.otel" } },
  { name = "slow", token = "slow", may = ["publish"], events_per_second = 1 },
  { name = "old", token = "old", may = ["observe"], expires = 2020-01-01T00:00:00Z },
]`
	usageLog = `{"resourceLogs":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"claude-code"}}]},
		"scopeLogs":[{"logRecords":[{"timeUnixNano":"1767225600000000000","body":{"stringValue":"claude_code.api_request"},"attributes":[
		{"key":"event.name","value":{"stringValue":"api_request"}},{"key":"input_tokens","value":{"intValue":"1"}},
		{"key":"session.id","value":{"stringValue":"fast"}}]}]}]}]}`
)

var exportPaths = []string{"/v1/logs", "/v1/traces", "/v1/metrics"}

func publish(events ...string) request {
	return call("POST /events", version, asNDJSON).with(relaytest.NDJSON(events...))
}

// Real responses are as described, and each described response occurs.
// Covers R1351.
func TestResponsesAreAsDescribed(t *testing.T) {
	seen := map[string]bool{}
	start := func(env map[string]string) checker {
		f := fixture.Start(t, env)
		return checker{t: t, doc: load(t, f), relay: f, token: f.Token, seen: seen}
	}
	accessFile := (&fixture.Issuer{T: t, Dir: t.TempDir()}).Write("access.toml", access)
	var c checker
	for _, history := range []string{"", "64MiB"} {
		c = start(map[string]string{
			"AEP_TOKEN": plain, "SLUICE_ACCESS": accessFile, "SLUICE_HISTORY": history, "AEP_MAX_BATCH": "200", "AEP_MAX_BODY": "64KiB",
		})
		c.relay.AwaitProbe(t, "GET", "/readyz", 200, "ready\n")
		c.sessions()
		c.streams()
		c.publishing()
		c.exports()
		c.status()
		c.tokenRefusals()
	}
	start(map[string]string{"AEP_TOKEN": plain, "SLUICE_HISTORY": "64MiB", "SLUICE_QUESTIONS": "1MiB"}).questions()
	service := pushtest.Start(t)
	start(service.Settings(map[string]string{"AEP_TOKEN": plain, "SLUICE_ACCESS": accessFile})).devices(service.Subscribe())
	start(nil).withoutTokens()
	start(map[string]string{"SLUICE_USAGE_DAYS": "0"}).want(404, call("GET /usage"))
	start(map[string]string{"SLUICE_MAX_CONNS": "1"}).atConnectionLimit(503)
	start(map[string]string{"SLUICE_MAX_CONNS_PER_IP": "1"}).atConnectionLimit(429)

	for path, item := range c.doc.Paths.Map() {
		for method, operation := range item.Operations() {
			for status := range operation.Responses.Map() {
				if name := responseName(method, path, status); status != "default" && !seen[name] {
					t.Errorf("no request provokes %s", name)
				}
			}
		}
	}
}

func (c checker) devices(d *pushtest.Device) {
	endpoint := fmt.Sprintf(`{"endpoint":%q}`, d.Endpoint)
	c.want(200, call("POST /devices", asJSON).with(d.Registration(true, true)))
	c.want(200, call("POST /devices/test", asJSON).with(endpoint))
	d.AnswerWith(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	c.want(502, call("POST /devices/test", asJSON).with(endpoint))
	for _, line := range []string{"POST /devices", "DELETE /devices", "POST /devices/test"} {
		c.want(400, call(line, asJSON).with("{}"))
		c.as("old").want(401, call(line, asJSON).with(endpoint))
		c.as("idle").want(403, call(line, asJSON).with(endpoint))
	}
	c.want(204, call("DELETE /devices", asJSON).with(endpoint))
}

// sessions fills in every member of a session, in two fleets, and reads them.
func (c checker) sessions() {
	events := fullSession()
	huge := relaytest.Event{Session: "huge", Extra: fmt.Sprintf(`"pad":%q`, strings.Repeat("x", 20_000))}
	c.want(202, publish(append(events, huge.JSON())...))
	c.as("blue").want(202, publish(events...))
	c.claimFullSession(plain)
	c.claimFullSession("blue")
	c.relay.Socket(c.t, "")

	c.want(200, call("GET /fleets"))
	c.want(200, call("GET /connections"))
	c.want(200, call("GET /connections?limit=1"))
	c.want(200, call("GET /sessions"))
	c.want(200, call("GET /sessions?check=1"))
	c.want(200, call("GET /sessions?fleet=blue&capture=none&filter={}"))
	c.want(200, call("GET /sessions/events?session=unknown"))
	c.want(200, call("GET /usage?since=2026-01-01&until=2999-01-01&by=day,model&fleet=default&format=json"))
	c.want(200, call("GET /usage?format=csv"))
	c.want(200, call("GET /usage?format=table"))
	c.want(200, call("GET /usage?since=1w&until=today&tz=Asia/Kolkata&large=1"))
	c.want(400, call("GET /usage?by=session"))
	c.want(400, call("GET /usage?tz=Mars/Olympus"))
	for _, first := range []string{"GET /sessions?since=1h&limit=1", "GET /sessions/events?session=s&last=1"} {
		next := fixture.Submatch(c.t, `"next":"(.*?)"`, string(c.want(200, call(first)).Body))
		c.want(200, call(first+"&page="+next))
	}
	c.want(200, call("GET /sessions/events?session=s&fleet=blue&capture=metadata&filter={}"))
	for _, line := range []string{"GET /sessions?limit=0", "GET /sessions?watch=1&state=odd", "GET /sessions/events", "DELETE /sessions"} {
		c.want(400, call(line))
	}

	readUntil := c.stream("/sessions?watch=1&state=waiting&agent=probe&project=shop&host=test&person=alice&delay=0", "WatchMessage")
	readUntil("row")
	readUntil("snapshot.end")
	c.want(200, call("DELETE /sessions?session=s&fleet=blue"))
	readUntil("row.removed")

	c.want(200, call("DELETE /fleets?fleet=gone&force=1"))
	c.want(400, call("DELETE /fleets?fleet=default"))
}

func (c checker) streams() {
	c.stream("/stream?cursor=start&notices=1&delay=1h&capture=full", "StreamMessage")("attention.requested")
	c.stream("/stream?cursor=nonsense", "StreamMessage")("gap")
	c.stream(`/stream?from=[{"session":"unknown","seq":3}]&notices=1`, "StreamMessage")("replay-exhausted")
	c.want(200, call("GET /stream?since=1h&live=0&compress=1&filter={}"))
	c.want(200, call("GET /stream?live=0", "Last-Event-ID: s:0:1"))
	c.want(400, call("GET /stream?filter=nonsense"))

	c.check(101, call("GET /socket"), c.relay.Dial(c.t, relaytest.WSOptions{}).Response)
	c.want(426, call("GET /socket"))
	c.want(400, upgrade("12"))
}

func upgrade(version string) request {
	return call("GET /socket", "Connection: Upgrade", "Upgrade: websocket",
		"Sec-WebSocket-Version: "+version, "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==")
}

func (c checker) publishing() {
	event := relaytest.Event{Session: "p"}.JSON()
	one := call("POST /events", version, asJSON)
	cursor := c.want(202, one.with(event)).Header.Get("Sluice-Cursor")
	c.want(200, call("GET /cursor?cursor="+cursor))
	c.want(400, call("GET /cursor"))

	c.want(400, one.with("{"))
	c.want(400, publish("{}"))
	c.want(400, one.with(event, "Content-Encoding: gzip"))
	c.want(403, publish(relaytest.Command("control.cancel", "p").JSON()))
	c.as("narrow").want(403, publish(event))
	fixture.WantStatusText(c.t, "a long batch", c.want(413, publish(strings.Repeat(event+"\n", 201))), 413, "too-many-events")
	c.want(413, one.with(strings.Repeat(" ", 65<<10)))
	c.want(415, call("POST /events", version))
	c.want(415, one.with(event, "Content-Encoding: br"))
	c.want(426, call("POST /events", asJSON))
	c.as("slow").want(202, publish(strings.Repeat(event+"\n", 200))) // minutes of its allowance
	c.as("slow").want(429, publish(event))
}

func (c checker) exports() {
	for _, path := range exportPaths {
		export := call("POST " + path)
		for contentType, empty := range map[string]string{asJSON: "{}", asProto: "\x0a\x00"} {
			c.want(200, export.with(empty, contentType))
			c.want(400, export.with("this is not gzip", contentType, "Content-Encoding: gzip"))
			c.want(413, export.with(strings.Repeat(" ", 65<<10), contentType))
		}
		c.want(415, export)
	}
	traces := call("POST /v1/traces", asJSON)
	partial := c.as("narrow").want(200, traces.with(relaytest.Traces(relaytest.ChatSpan("allowed", 1), relaytest.ChatSpan("other", 2))))
	fixture.WantStatusText(c.t, "a partial success", partial, 200, "rejectedSpans")
	// The grant has used up its rate in publishing.
	c.as("slow").want(429, traces.with(relaytest.Traces(relaytest.ChatSpan("fast", 1))))
	c.as("slow").want(429, call("POST /v1/logs", asJSON).with(usageLog))
}

func (c checker) status() {
	for _, path := range []string{"/events", "/.well-known/aep", "/healthz"} {
		c.want(200, call("GET "+path))
	}
	anyone := c.as("")
	for _, path := range []string{"/healthz", "/readyz", "/openapi.json", "/about"} {
		anyone.want(200, call("GET "+path))
	}
	for _, path := range []string{"/", boardFile, "/client.mjs"} {
		page := call("GET "+path, "Accept: text/html")
		anyone.want(304, page.with("", "If-None-Match: "+anyone.want(200, page).Header.Get("ETag")))
	}
}

// eachWith visits a request for each operation that describes a status.
func (c checker) eachWith(status int, visit func(request)) {
	for path, item := range c.doc.Paths.Map() {
		for method, operation := range item.Operations() {
			if operation.Responses.Status(status) != nil {
				visit(call(method+" "+strings.Replace(path, board.Route, boardFile, 1), asJSON))
			}
		}
	}
}

func (c checker) tokenRefusals() {
	c.eachWith(401, func(r request) {
		c.as("").want(401, r)
		c.as("old").want(401, r)
		if strings.HasPrefix(r.line, "GET") {
			c.want(400, call(r.line+"?access_token=a&access_token=b"))
		}
	})
	c.eachWith(403, func(r request) {
		if r.line != "GET /socket" { // which checks the rights of each message
			c.as("idle").want(403, r)
		}
	})
}

func (c checker) withoutTokens() {
	c.stream("/sessions?watch=1", "WatchMessage")("snapshot.end")
	c.eachWith(403, func(r request) {
		if r.line == "GET /socket" {
			r = upgrade("13")
		}
		c.want(403, r.with("", "Origin: https://foreign.example"))
	})
}

// atConnectionLimit takes the relay's only place, and makes every request.
func (c checker) atConnectionLimit(status int) {
	poll.NoError(c.t, func() error { // the previous connection may still count
		s, err := relaytest.DialWS(c.relay.Addr, "/socket", relaytest.WSOptions{})
		if err == nil {
			c.t.Cleanup(func() { _ = s.Close() })
			err = s.SendText(fixture.HelloBoth)
		}
		return err
	})
	c.eachWith(status, func(r request) {
		if strings.HasPrefix(r.line, "POST /v1/") {
			c.want(503, r) // at either limit (R1222)
		} else {
			c.want(status, r)
		}
	})
}
