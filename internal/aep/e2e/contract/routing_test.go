package contract

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// TestRouteTable covers R30 to R32, R35, R36 and R41: who is asked for a
// token, what is not found, and where the CORS header stands.
// Covers R31.
func TestRouteTable(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, nil)
	const (
		open   = "without a token"
		authed = "with the token"
	)
	cases := []struct {
		rule, who, method, target string
		status                    int
		cors                      bool
		contentType               string
	}{
		{"R50", open, "GET", "/healthz", 200, false, fixture.JSON},
		{"R50", open, "GET", "/healthz?x=1", 200, false, fixture.JSON},
		{"R32 absolute form", open, "GET", "http://x/healthz", 200, false, fixture.JSON},
		{"R36", open, "OPTIONS", "/stream", 204, true, ""},
		{"R36", open, "OPTIONS", "/stream?x=1", 204, true, ""},
		{"R36", open, "OPTIONS", "/connections", 204, true, ""},
		{"R36", open, "OPTIONS", "/events", 204, true, ""},
		{"R36", authed, "OPTIONS", "/events", 204, true, ""},
		{"R30 no preflight", authed, "OPTIONS", "/healthz", 404, true, ""},
		{"R30 no preflight", open, "OPTIONS", "/socket", 401, true, "application/json"},
		{"R30 401 before 404", open, "GET", "/nope", 401, true, "application/json"},
		{"R30 401 before 404", open, "HEAD", "/stream", 401, true, "application/json"},
		{"R30 401 before 404", open, "POST", "/healthz", 401, true, "application/json"},
		{"R30 401 before 404", open, "GET", "/healthz/", 401, true, "application/json"},
		{"R41", open, "GET", "/", 401, true, "application/json"},
		{"R41", open, "GET", "/connections", 401, true, "application/json"},
		{"R41", open, "GET", "/events", 401, true, "application/json"},
		{"R41", open, "GET", "/.well-known/aep", 401, true, "application/json"},
		{"R41", open, "POST", "/events", 401, true, "application/json"},
		{"R41", open, "GET", "/stream", 401, true, "application/json"},
		{"R41", open, "GET", "/socket", 401, true, "application/json"},
		{"R31", authed, "GET", "/connections", 200, true, fixture.JSON},
		{"R31", authed, "GET", "/events", 200, true, fixture.JSON},
		{"R31", authed, "GET", "/.well-known/aep", 200, true, fixture.JSON},
		{"R31", authed, "GET", "/", 404, true, ""},
		{"R31", authed, "GET", "/nope", 404, true, ""},
		{"R31 HEAD", open, "HEAD", "/healthz", 200, false, ""},
		{"R31 HEAD", authed, "HEAD", "/stream", 200, true, ""},
		{"R31 HEAD", authed, "HEAD", "/events", 200, true, ""},
		{"R31 method", authed, "POST", "/stream", 404, true, ""},
		{"R31 method", authed, "POST", "/healthz", 404, true, ""},
		{"R31 method", authed, "DELETE", "/events", 404, true, ""},
		{"R31 method", authed, "PUT", "/events", 404, true, ""},
		{"R31 method", authed, "get", "/events", 404, true, ""},
		{"R31 slash", authed, "GET", "/healthz/", 404, true, ""},
		{"R31 slash", authed, "GET", "/stream/", 404, true, ""},
		{"R31 slash", authed, "GET", "/events/", 404, true, ""},
		{"R31 no upgrade", authed, "GET", "/socket", 426, true, "text/plain; charset=utf-8"},
		{"R32 escapes stay", authed, "GET", "/%65vents", 404, true, ""},
		{"R32 case counts", authed, "GET", "/Events", 404, true, ""},
	}
	for _, c := range cases {
		var headers []string
		if c.who == authed {
			headers = f.Auth()
		}
		r := f.Do(t, c.method, f.Request(c.method, c.target, headers...))
		name := c.rule + ": " + c.method + " " + c.target + " " + c.who
		if r.Status != c.status {
			t.Errorf("%s: status %d, want %d", name, r.Status, c.status)
			continue
		}
		wantCORS(t, name, r, c.cors)
		if got := r.Header.Get("Content-Type"); c.contentType != "" && got != c.contentType {
			t.Errorf("%s: Content-Type %q, want %q", name, got, c.contentType)
		}
		if c.contentType == "" && len(r.Body) != 0 {
			t.Errorf("%s: body %q, want none", name, r.Body)
		}
		if got := r.Header.Get("WWW-Authenticate"); (c.status == 401) != (got == "Bearer") {
			t.Errorf("R41: %s: WWW-Authenticate %q", name, got)
		}
	}
	if h := f.Health(t); h.Subscribers != 0 || h.Connections != 0 {
		t.Errorf("after refused requests: %+v", h)
	}
}

// TestRoutesRequireTheToken covers R33, R40, R41 and R43.
func TestRoutesRequireTheToken(t *testing.T) {
	t.Parallel()
	header := func(v string) []string { return []string{"Authorization: " + v} }
	cases := []struct {
		rule, token, query string
		headers            []string
		pass               bool
	}{
		{"R40 header", "tok", "", header("Bearer tok"), true},
		{"R40 query", "tok", "access_token=tok", nil, true},
		{"R40 wrong header, right query", "tok", "access_token=tok", header("Bearer no"), true},
		{"R40 right header, wrong query", "tok", "access_token=no", header("Bearer tok"), true},
		{"R40 foreign scheme, right query", "tok", "access_token=tok", header("Basic dG9r"), true},
		{"R40 both wrong", "tok", "access_token=no", header("Bearer no"), false},
		{"R40 nothing", "tok", "", nil, false},
		{"R34 empty is absent", "tok", "access_token=", nil, false},
		{"R40 longer", "tok", "", header("Bearer tokk"), false},
		{"R40 shorter", "tok", "", header("Bearer to"), false},
		{"R43 scheme case", "tok", "", header("bearer tok"), true},
		{"R43 scheme case", "tok", "", header("BEARER tok"), true},
		{"R43 token case", "tok", "", header("Bearer TOK"), false},
		{"R43 two spaces", "tok", "", header("Bearer  tok"), false},
		{"R43 tab", "tok", "", header("Bearer\ttok"), false},
		{"R43 no space", "tok", "", header("Bearertok"), false},
		{"R43 no token", "tok", "", header("Bearer"), false},
		{"R43 bare token", "tok", "", header("tok"), false},
		{"R43 other scheme", "tok", "", header("Basic tok"), false},
		{"R33 percent", "a b/c", "access_token=a%20b%2Fc", nil, true},
		{"R33 plus is a space", "a b;c", "access_token=a+b;c", nil, true},
		{"R33 semicolon is ordinary", "tok", "x=1;access_token=tok", nil, false},
		{"R33 broken escape stays", "50%", "access_token=50%", nil, true},
		{"R33 broken escape stays", "5%zz", "y=%&access_token=5%zz", nil, true},
		{"R33 escaped name", "tok", "access%5Ftoken=tok", nil, true},
		{"R43 token with a space", "a b;c", "", header("Bearer a b;c"), true},
	}
	relays := map[string]*fixture.Relay{}
	for _, c := range cases {
		f := relays[c.token]
		if f == nil {
			f = fixture.Start(t, map[string]string{"AEP_TOKEN": c.token})
			relays[c.token] = f
		}
		target := "/connections?" + c.query
		want := 401
		if c.pass {
			want = 200
		}
		if r := f.Do(t, "GET", f.Request("GET", target, c.headers...)); r.Status != want {
			t.Errorf("%s: token %q, query %q, headers %q: status %d, want %d", c.rule, c.token, c.query, c.headers, r.Status, want)
		}
	}
}

// Covers R40.
func TestQueryTokenOnEveryRoute(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, nil)
	body := relaytest.Event{Session: "s"}.JSON()
	cases := []struct {
		method, target string
		headers        []string
		body           string
		status         int
	}{
		{"GET", "/healthz", nil, "", 200},
		{"GET", "/connections", nil, "", 200},
		{"GET", "/events", nil, "", 200},
		{"GET", "/.well-known/aep", nil, "", 200},
		{"GET", "/nope", nil, "", 404},
		{"POST", "/events", []string{"AEP-Version: 0.1", "Content-Type: application/json", "Transfer-Encoding: chunked"}, chunks(body), 202},
	}
	for _, c := range cases {
		r := f.Do(t, c.method, f.Request(c.method, relaytest.WithToken(c.target, fixture.Token), c.headers...)+c.body)
		if r.Status != c.status {
			t.Errorf("%s %s: status %d, want %d", c.method, c.target, r.Status, c.status)
		}
		if c.target == "/healthz" && !strings.Contains(string(r.Body), "uptime_s") {
			t.Errorf("R50: with the query token: %s", r.Body)
		}
	}
	s, err := relaytest.OpenStream(f.Addr, relaytest.WithToken("/stream?capture=full", fixture.Token), relaytest.StreamOptions{})
	if err != nil || s.Response.Status != 200 {
		t.Fatalf("GET /stream: %v, %+v", err, s)
	}
	_ = s.Close()
	w, err := relaytest.DialWS(f.Addr, relaytest.WithToken("/socket", fixture.Token), relaytest.WSOptions{})
	if err != nil {
		t.Fatalf("GET /socket: %v", err)
	}
	_ = w.Close()
}

// chunks frames body in chunks of at most 7 bytes.
func chunks(body string) string {
	var b strings.Builder
	for len(body) > 0 {
		n := min(7, len(body))
		b.WriteString(string("01234567"[n]) + "\r\n" + body[:n] + "\r\n")
		body = body[n:]
	}
	return b.String() + "0\r\n\r\n"
}

// TestUpgradeElsewhere covers R44 and W30.
func TestUpgradeElsewhere(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	h2c := []string{"Connection: Upgrade, HTTP2-Settings", "Upgrade: h2c", "HTTP2-Settings: AAMAAABkAAQAoAAAAAIAAAAA"}
	ws := []string{"Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: " + relaytest.WSKey}
	for _, headers := range [][]string{h2c, ws} {
		for target, want := range map[string]int{"/healthz": 200, "/events": 200, "/stream?live=0": 200, "/nope": 404} {
			if r := f.Get(t, target, headers...); r.Status != want {
				t.Errorf("GET %s with %q: status %d, want %d", target, headers[1], r.Status, want)
			}
		}
	}
	if r := f.Get(t, "/socket", h2c...); r.Status == 101 || r.Status >= 500 {
		t.Errorf("GET /socket with an h2c offer: status %d", r.Status)
	}
}

// TestWebPageGuards: a relay without a token is closed to foreign pages.
// Covers R38 and W32.
func TestWebPageGuards(t *testing.T) {
	t.Parallel()
	loopback := fixture.Start(t, nil)
	listed := fixture.Start(t, map[string]string{"AEP_ORIGINS": "https://dash.example,http://other.example:8080"})
	anyOrigin := fixture.Start(t, map[string]string{"AEP_ORIGINS": "*"})
	wide := fixture.Start(t, map[string]string{"AEP_HOST": "0.0.0.0", "AEP_ALLOW_OPEN": "1"})
	token := fixture.StartWithToken(t, nil)
	cases := []struct {
		name         string
		f            *fixture.Relay
		host, origin string
		pass         bool
	}{
		{"plain", loopback, "", "", true},
		{"localhost host", loopback, "localhost:8787", "", true},
		{"v6 host", loopback, "[::1]:8787", "", true},
		{"foreign host", loopback, "evil.example", "", false},
		{"foreign host that looks near", loopback, "127.0.0.1.evil.example", "", false},
		{"foreign host with its own origin", loopback, "evil.example", "http://evil.example", false},
		{"local page", loopback, "", "http://localhost:3000", true},
		{"local page", loopback, "", "https://127.0.0.1", true},
		{"local page", loopback, "", "http://127.0.0.2:9", true},
		{"local page", loopback, "", "http://[::1]:80", true},
		{"foreign page", loopback, "", "https://evil.example", false},
		{"foreign page that looks near", loopback, "", "http://localhost.evil.example", false},
		{"foreign page that looks near", loopback, "", "http://127.0.0.1.evil.example", false},
		{"opaque origin", loopback, "", "null", false},
		{"listed page", listed, "", "https://dash.example", true},
		{"listed page", listed, "", "http://other.example:8080", true},
		{"page not listed", listed, "", "https://evil.example", false},
		{"listed host", listed, "dash.example", "", true},
		{"host not listed", listed, "evil.example", "", false},
		{"star", anyOrigin, "", "https://evil.example", true},
		{"star", anyOrigin, "evil.example", "", true},
		{"wide bind, any host", wide, "relay.example", "", true},
		{"wide bind, page of the host", wide, "relay.example", "http://relay.example", true},
		{"wide bind, foreign page", wide, "relay.example", "http://evil.example", false},
		{"token protects", token, "", "https://evil.example", true},
		{"token protects", token, "evil.example", "", true},
	}
	for _, c := range cases {
		for _, route := range guarded {
			r := c.f.Do(t, route.method, route.request(c.f, c.host, c.origin))
			name := "R38: " + c.name + ": " + route.method + " " + route.target + " Host " + c.host + " Origin " + c.origin
			if c.pass && r.Status != route.status {
				t.Errorf("%s: status %d, want %d", name, r.Status, route.status)
			}
			if c.pass {
				continue
			}
			if r.Status != 403 || len(r.Body) == 0 {
				t.Errorf("%s: status %d, body %q, want 403 with a text", name, r.Status, r.Body)
			}
			wantCORS(t, name, r, true)
		}
	}
	if got := loopback.Held(t); len(got) != 7 {
		t.Errorf("R38: refused posts: relay holds %d events, want the 7 of the accepted rows", len(got))
	}
}

type guardedRoute struct {
	method, target string
	status         int
}

var guarded = []guardedRoute{
	{"GET", "/connections", 200},
	{"GET", "/stream?live=0", 200},
	{"POST", "/events", 202},
	{"GET", "/socket", 101},
}

func (g guardedRoute) request(f *fixture.Relay, host, origin string) string {
	headers := f.Auth()
	if origin != "" {
		headers = append(headers, "Origin: "+origin)
	}
	if host == "" {
		host = f.Addr
	}
	body := ""
	switch g.target {
	case "/socket":
		headers = append(headers, "Upgrade: websocket", "Connection: Upgrade",
			"Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: "+relaytest.WSKey)
	case "/events":
		headers = append(headers, "AEP-Version: 0.1", "Content-Type: "+fixture.JSON, "Transfer-Encoding: chunked")
		body = chunks(relaytest.Event{Session: "s"}.JSON())
	}
	return g.method + " " + g.target + " HTTP/1.1\r\nHost: " + host + "\r\n" + fixture.Lines(headers) + "\r\n" + body
}

// Covers R38.
func TestLeavesTheRestAlone(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	for _, c := range []struct {
		method, target string
		status         int
	}{{"GET", "/healthz", 200}, {"GET", "/events", 200}, {"GET", "/.well-known/aep", 200}, {"OPTIONS", "/stream", 204}, {"GET", "/nope", 404}} {
		request := c.method + " " + c.target + " HTTP/1.1\r\nHost: evil.example\r\nOrigin: http://evil.example\r\n\r\n"
		if r := f.Do(t, c.method, request); r.Status != c.status {
			t.Errorf("%s %s from a foreign page: status %d, want %d", c.method, c.target, r.Status, c.status)
		}
	}
	if r := f.Do(t, "GET", "GET /connections HTTP/1.0\r\n\r\n"); r.Status != 200 {
		t.Errorf("HTTP/1.0 without Host: status %d, want 200", r.Status)
	}
}

// Covers R50.
func TestHealthNeedsNoToken(t *testing.T) {
	t.Parallel()
	token, open := fixture.StartWithToken(t, nil), fixture.Start(t, nil)
	for _, headers := range [][]string{nil, {"Authorization: Bearer wrong"}} {
		if r := token.Do(t, "GET", token.Request("GET", "/healthz", headers...)); string(r.Body) != `{"ok":true}` {
			t.Errorf("without the token: %s, want {\"ok\":true}", r.Body)
		}
	}
	for _, f := range []*fixture.Relay{token, open} {
		f.Post(t, relaytest.Event{Session: "a"}.JSON(), relaytest.Event{Session: "b"}.JSON())
		f.Stream(t, "", relaytest.StreamOptions{})
		w := f.Socket(t, "")
		w.Subscribe(`{"type":"subscribe","id":1}`)
		w.Subscribe(`{"type":"subscribe","id":2}`)
		silent := f.Dial(t, relaytest.WSOptions{})
		body := map[string]any{}
		if err := json.Unmarshal(f.Get(t, "/healthz").Body, &body); err != nil {
			t.Fatal(err)
		}
		for k, want := range map[string]any{"ok": true, "sessions": 2.0, "subscribers": 3.0, "connections": 2.0} {
			if body[k] != want {
				t.Errorf("%s is %v, want %v", k, body[k], want)
			}
		}
		if up, ok := body["uptime_s"].(float64); !ok || up != float64(int(up)) || len(body) != 5 {
			t.Errorf("members %v, want ok, sessions, subscribers, connections and whole uptime_s", body)
		}
		_ = silent.Reset()
		f.AwaitHealth(t, "R334: a connection before hello was reset", func(h fixture.Health) bool { return h.Connections == 1 })
	}
}

// Covers R52.
func TestConnectionsAreListed(t *testing.T) {
	t.Parallel()
	for _, f := range []*fixture.Relay{fixture.StartWithToken(t, nil), fixture.Start(t, nil)} {
		f.Dial(t, relaytest.WSOptions{}) // before hello: not listed
		w := f.Socket(t, `{"type":"hello","versions":["0.1"],"role":"emitter","identity":{"agent":"a","x":1},`+
			`"capabilities":{"control":{"accepts":["control.cancel"]}}}`)
		w.Say(relaytest.Event{Session: "s1"}.JSON())
		w.Subscribe(`{"type":"subscribe","id":"q"}`)
		f.Socket(t, `{"type":"hello","versions":["0.1"]}`)
		f.Stream(t, "", relaytest.StreamOptions{})
		var body map[string]json.RawMessage
		if err := json.Unmarshal(f.Get(t, "/connections").Body, &body); err != nil {
			t.Fatal(err)
		}
		var relayPart map[string]any
		if err := json.Unmarshal(body["relay"], &relayPart); err != nil {
			t.Fatal(err)
		}
		for k, want := range map[string]any{"sessions": 1.0, "subscribers": 2.0, "connections": 3.0, "control": f.Token != ""} {
			if relayPart[k] != want {
				t.Errorf("relay.%s is %v, want %v", k, relayPart[k], want)
			}
		}
		if _, ok := relayPart["uptime_s"].(float64); !ok || len(relayPart) != 5 || len(body) != 4 || string(body["ok"]) != "true" {
			t.Errorf("body %s", body)
		}
		if string(body["sse_subscribers"]) != "1" {
			t.Errorf("sse_subscribers %s, want 1", body["sse_subscribers"])
		}
		var list []json.RawMessage
		if err := json.Unmarshal(body["connections"], &list); err != nil || len(list) != 2 {
			t.Fatalf("connections %s, want 2 entries", body["connections"])
		}
		if strings.Contains(string(list[1]), "emitter") {
			list[0], list[1] = list[1], list[0]
		}
		wantJSON(t, "R52", string(list[0]), `{"role":"emitter","identity":{"agent":"a","x":1},"accepts":["control.cancel"],"sessions":["s1"],"subscriptions":1}`)
		wantJSON(t, "R52, R311", string(list[1]), `{"role":"both","identity":null,"accepts":null,"sessions":[],"subscriptions":0}`)
	}
}

// Covers R55.
func TestDiscoveryDescribesTheRelay(t *testing.T) {
	t.Parallel()
	for _, env := range []map[string]string{nil, {"AEP_TOKEN": fixture.Token, "AEP_BUFFER": "64"}} {
		f := fixture.Start(t, env)
		buffer := "10000"
		if env != nil {
			buffer = "64"
		}
		r := f.Get(t, "/events")
		wantJSON(t, "R55: both routes", string(f.Get(t, "/.well-known/aep").Body), string(r.Body))
		boot := bootOf(t, f)
		if boot == "" {
			t.Errorf("R55: no boot id in %s", r.Body)
		}
		capabilities := `{"filters":["attr-match"],"replay":{"buffer":` + buffer + `,"all":true},` +
			`"capture":["none","metadata","redacted","full"],"control":{"accepts":[]},"roster":{},` +
			`"experimental":{"boot":` + relaytest.Quote(boot) + `,"cursor":true,"kept_questions":true,"release":true,"token_subprotocol":true,"heartbeat_ms":25000}}`
		wantJSON(t, "R55", string(r.Body), `{"aep":["0.1"],"role":"collector",`+
			`"endpoints":{"events":"/events","stream":"/stream","socket":"/socket"},"capabilities":`+capabilities+`}`)
		w := f.Dial(t, relaytest.WSOptions{})
		w.Say(fixture.HelloBoth)
		wantJSON(t, "R56, R310", w.Text(), `{"type":"hello","versions":["0.1"],"role":"both",`+
			`"identity":{"agent":"aep-relay"},"capabilities":`+capabilities+`}`)
	}
}

// bootOf is the boot id of the discovery document.
func bootOf(t *testing.T, f *fixture.Relay) string {
	t.Helper()
	var doc struct {
		Capabilities struct {
			Experimental struct{ Boot string } `json:"experimental"`
		} `json:"capabilities"`
	}
	if err := json.Unmarshal(f.Get(t, "/events", f.Auth()...).Body, &doc); err != nil {
		t.Fatal(err)
	}
	return doc.Capabilities.Experimental.Boot
}

// Covers R55.
func TestBootDiffersPerStart(t *testing.T) {
	t.Parallel()
	if a, b := bootOf(t, fixture.Start(t, nil)), bootOf(t, fixture.Start(t, nil)); a == b {
		t.Errorf("two relays have the boot id %q", a)
	}
}
