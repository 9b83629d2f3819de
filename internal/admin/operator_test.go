package admin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/surface/report"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	getViewer      = "GET /api/viewer"
	getSeries      = "GET /api/series"
	getTables      = "GET /api/tables"
	postDisconnect = `POST /api/actions/disconnect {"target":"7"}`
	postCompact    = "POST /api/actions/compact {}"
)

var apiRequests = []string{getViewer, getSeries, getTables, postDisconnect, postCompact}

// apiRig is a server without sockets, and its source.
type apiRig struct {
	fakeSource
	net.Listener // only Addr is used

	t           *testing.T
	ip          net.IP
	server      *Server
	log         relaytest.LogBuffer
	delay       time.Duration // of Tables
	actErr      error
	loads, acts atomic.Int64
}

func newAPIRig(t *testing.T, cfg Config) *apiRig {
	a := &apiRig{t: t, ip: net.IPv6loopback}
	cfg.Source, cfg.Log = a, slog.New(slog.NewTextHandler(&a.log, nil))
	var err error
	if a.server, err = newServer(cfg, defaultTiming, a); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.server.cancel)
	return a
}

func (a *apiRig) Addr() net.Addr { return &net.TCPAddr{IP: a.ip} }

func (a *apiRig) Hour(since int64) adminapi.Hour { return adminapi.Hour{Now: since} }

func (a *apiRig) Tables() ([]report.Table, error) {
	fill := func(_ context.Context, t *adminapi.Table, fleet string) error {
		a.loads.Add(1)
		time.Sleep(a.delay) // simulated time
		t.Title = "of [" + fleet + "]"
		return nil
	}
	whole := func(context.Context, *adminapi.Table, string) error { return nil }
	return []report.Table{{Fill: fill, PerFleet: true}, {Head: adminapi.Table{ID: "whole-relay"}, Fill: whole}}, nil
}

func (a *apiRig) Actions() []string {
	return []string{adminapi.Disconnect, "compact", "connect-host", "ban-host", "unban-host"}
}

func (a *apiRig) Pages() []report.Page {
	return []report.Page{{Path: "/extra", About: "a surface's page", Text: func() string { return "its text" }}}
}

func (a *apiRig) Act(_ context.Context, who Operator, action, target string) (string, error) {
	a.acts.Add(1)
	return fmt.Sprintf("%s %s in [%s]", action, target, who.Fleet), a.actErr
}

// want sends "METHOD PATH [BODY]" with pairs of headers, and checks the answer.
func (a *apiRig) want(request string, status int, text string, headers ...string) http.Header {
	a.t.Helper()
	parts := append(strings.Fields(request), "")
	r := httptest.NewRequest(parts[0], parts[1], strings.NewReader(parts[2]))
	r.Header = http.Header{"Content-Type": {"application/json"}, "Host": {"localhost:8788"}}
	for i := 0; i < len(headers); i += 2 {
		if headers[i] != "Authorization" {
			r.Header.Del(headers[i])
		}
		r.Header.Add(headers[i], headers[i+1])
	}
	r.Host = r.Header.Get("Host")
	w := httptest.NewRecorder()
	a.server.ServeHTTP(w, r)
	if w.Code != status || !strings.Contains(w.Body.String(), text) {
		a.t.Errorf("%s %q: %d %s, want %d %s", request, headers, w.Code, w.Body, status, text)
	}
	return w.Header()
}

const tokenSuffix = "-s3cret-0123456789abcdef"

func bearing(name string, headers ...string) []string {
	return append(headers, "Authorization", "Bearer "+name+tokenSuffix)
}

func newGrantRig(t *testing.T) *apiRig {
	access, operate := &auth.Access{}, []string{"operate"}
	for _, spec := range []auth.GrantSpec{
		{Name: "ops", May: operate},
		{Name: "tenant", May: operate, Fleet: "blue"},
		{Name: "filtered", May: operate, Filter: `{"agent":"a"}`},
		{Name: "expired", May: operate, Expires: time.Unix(1, 0)},
		{Name: "wall", May: []string{"observe", "publish", "control"}},
	} {
		if err := access.Add(spec.Name+tokenSuffix, spec); err != nil {
			t.Fatal(err)
		}
	}
	tokens := auth.New()
	if _, err := tokens.Load([]string{"plain" + tokenSuffix}, access); err != nil {
		t.Fatal(err)
	}
	return newAPIRig(t, Config{Auth: tokens})
}

// Covers R680.
func TestAPINeedsOperateInAHeader(t *testing.T) {
	a := newGrantRig(t)
	for _, request := range apiRequests {
		a.want(request, 401, "no token")
		a.want(request, 401, "not valid", bearing("wrong")...)
		a.want(request, 401, "expired", bearing("expired")...)
		a.want(request, 403, textNoRight, bearing("wall")...)
		a.want(request, 403, textFiltered, bearing("filtered")...)
		a.want(request, 200, "", bearing("ops")...)
		a.want(request, 200, "", bearing("plain")...)
		a.want(request, 200, "", bearing("ops", "Authorization", "Basic eDp5")...)
	}
	a.want(getTables+"?access_token=ops"+tokenSuffix, 401, "no token")
	for _, path := range []string{"/", "/metrics", "/readyz", "/livez", "/consumers"} {
		a.want("GET "+path, 200, "")
	}
	if err := a.server.cfg.Auth.Set([]string{"another"}); err != nil {
		t.Fatal(err)
	}
	a.want(getTables, 401, "", bearing("ops")...)
}

// Covers R680.
func TestAPIConfinesAnOperatorToItsFleet(t *testing.T) {
	a, tenant := newGrantRig(t), bearing("tenant")
	a.want(getTables, 200, "of []", bearing("ops")...)
	a.want(getTables, 200, `{"id":"whole-relay"`, bearing("ops")...)
	a.want(getTables, 200, `"of [blue]","columns":null,"rows":null}]}`, tenant...) // and no further table
	a.want(getViewer, 200, `"grant":"tenant","fleet":"blue"`, tenant...)
	a.want(postDisconnect, 200, "disconnect 7 in [blue]", tenant...)
	a.want(getSeries, 403, textOneFleet, tenant...)
	for _, name := range []string{"compact", "connect-host", "ban-host", "unban-host"} {
		a.want("POST /api/actions/"+name+" {}", 403, textOneFleet, tenant...)
		if log := a.log.String(); !strings.Contains(log, "action="+name+" grant=tenant") {
			t.Errorf("the attempt to %s is not in:\n%s", name, log)
		}
	}
}

// Covers R681.
func TestAPIIsOpenOnlyOnLoopbackWithoutSecrets(t *testing.T) {
	open, exposed, secret := newAPIRig(t, Config{}), newAPIRig(t, Config{}), newAPIRig(t, Config{OtherSecrets: true})
	exposed.ip = net.IPv4zero
	for _, request := range apiRequests {
		open.want(request, 200, "")
		exposed.want(request, 403, textExposed, bearing("any")...)
		secret.want(request, 403, textOtherSecrets, bearing("any")...)
	}
}

// Covers R682.
func TestAPIAnswersOnlyItsOwnOrigin(t *testing.T) {
	a, locked := newAPIRig(t, Config{}), newGrantRig(t)
	proxied := []string{"Origin", "http://ops.example", "X-Forwarded-Host", "ops.example"}
	for _, request := range apiRequests {
		for _, origin := range []string{"http://localhost:3000", "http://localhost", "https://evil.example", "null", "", ":"} {
			a.want(request, 403, textOrigin, "Origin", origin)
			locked.want(request, 403, textOrigin, bearing("ops", "Origin", origin)...)
		}
		a.want(request, 403, textOrigin, "Sec-Fetch-Site", "same-site")
		a.want(request, 403, textOrigin, "Sec-Fetch-Site", "cross-site")
		a.want(request, 403, textHost, "Host", "evil.example", "Sec-Fetch-Site", "same-origin")
		a.want(request, 200, "", "Host", "localhost:9000", "Origin", "http://localhost:9000") // a tunnel
		a.want(request, 200, "", "Origin", "https://ops.example", "Sec-Fetch-Site", "same-origin")
		a.want(request, 403, textOrigin, proxied...)
		locked.want(request, 200, "", bearing("ops", proxied...)...)
	}
	h := a.want(getTables, 200, "")
	if !strings.Contains(h.Get("Content-Security-Policy"), "frame-ancestors 'none'") || h.Get("Access-Control-Allow-Origin") != "" {
		t.Errorf("headers: %v", h)
	}
}

// Covers R683.
func TestAPIRefusesMalformedRequests(t *testing.T) {
	a := newAPIRig(t, Config{})
	a.want(getSeries+"?since=12", 200, `"now":12`)
	a.want(getSeries+"?since=noon", 400, "since")
	a.want("GET /api/actions/compact {}", 405, "")
	a.want("POST /api/actions/reboot {}", 404, "")
	a.want(postCompact, 415, "", "Content-Type", "text/plain")
	a.want(postCompact+"}", 400, "JSON")
	a.want("POST /api/actions/compact \uFEFF{}", 400, "byte order mark") // R922
	a.want(postCompact+strings.Repeat("x", maxActionBytes), 413, "1024 bytes (fixed limit)")
	if n := a.acts.Load(); n != 0 {
		t.Errorf("%d actions ran", n)
	}
}

// Covers R683.
func TestAPILogsActionsWithTheirGrant(t *testing.T) {
	a := newGrantRig(t)
	a.want(postDisconnect, 200, "", bearing("tenant")...)
	a.actErr = report.RefusedError("gone")
	a.want(postDisconnect, 409, "gone", bearing("ops")...)
	a.actErr = errors.New("stopping")
	a.want(postCompact, 503, "stopping", bearing("ops")...)
	for _, want := range []string{"action=disconnect grant=tenant fleet=blue", `ok=true outcome="disconnect 7`, "ok=false outcome=gone", "action=compact grant=ops"} {
		if log := a.log.String(); !strings.Contains(log, want) || strings.Contains(log, tokenSuffix) {
			t.Errorf("want %q and no token in:\n%s", want, log)
		}
	}
}

func TestSourcesPagesAreServedAndListed(t *testing.T) {
	a := newGrantRig(t)
	a.want("GET /extra", 200, "its text")
	a.want("GET /", 200, "a surface's page")
}

// Covers R684.
func TestAPIViewersShareTables(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAPIRig(t, Config{})
		a.delay = time.Second
		var viewers sync.WaitGroup
		for range maxAPIRequests {
			viewers.Go(func() { a.want(getTables, 200, "of []") })
		}
		synctest.Wait()
		a.want(getTables, 503, "(fixed limit)")
		a.want("GET /metrics", 200, "sluice_")
		viewers.Wait()
		wantLoads := func(n int64) {
			t.Helper()
			if a.want(getTables, 200, "of []"); a.loads.Load() != n {
				t.Errorf("%d loads, want %d", a.loads.Load(), n)
			}
		}
		wantLoads(1)
		time.Sleep(time.Second) // simulated time
		wantLoads(2)
		a.delay = 0
		time.Sleep(shareTime * 2 / 3)
		a.want(postDisconnect, 200, "")
		wantLoads(3)
		time.Sleep(shareTime * 2 / 3) // only the result from before the action expires
		wantLoads(3)
		a.actErr = report.RefusedError("gone")
		a.want(postDisconnect, 409, "")
		wantLoads(3)
	})
}

// ADMIN-5. Covers R684.
func TestAPIViewersLeaveConnectionsToProbes(t *testing.T) {
	limits := defaultTiming
	limits.idle = time.Hour
	f := serveSource(t, &fakeSource{}, limits)
	for range 2 * maxConns {
		viewer := *f
		viewer.client = &http.Client{Transport: &http.Transport{}, Timeout: patience}
		if got := viewer.get(adminapi.PathViewer); got.status != 200 {
			t.Fatalf("viewer: %+v", got)
		}
	}
	if got := f.get("/livez"); got.status != 200 {
		t.Errorf("probe: %+v", got)
	}
}
