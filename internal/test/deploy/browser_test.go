package deploy

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestMain(m *testing.M) {
	testrelay.Main()
	os.Exit(m.Run())
}

// streamTarget has the token in the query, because EventSource sets no headers.
const streamTarget = "/stream?access_token=" + testToken

// bearer makes a browser send a preflight request first.
var bearer = map[string]string{"Authorization": "Bearer " + testToken}

// TestBrowser runs all scenarios in one Chromium, which is slow to start.
func TestBrowser(t *testing.T) {
	p := openPage(t)
	run := func(name string, f func(*testing.T, *page)) {
		t.Run(name, func(t *testing.T) { t.Parallel(); f(t, p) })
	}
	run("reads discovery", readsDiscovery)
	run("reads refusals", readsRefusals)
	run("resumes all sessions", resumesAllSessions)
	run("learns of a gap", learnsOfGap)
	run("waits at the cap", func(t *testing.T, p *page) { waitsAtCap(t, p, "SLUICE_MAX_CONNS", 503) })
	run("waits at the cap per address", func(t *testing.T, p *page) { waitsAtCap(t, p, "SLUICE_MAX_CONNS_PER_IP", 429) })
	for _, kind := range proxyKinds {
		for _, stop := range []string{"stop", "drain", "crash"} {
			run("returns after a "+stop+" behind "+kind.name, func(t *testing.T, p *page) { returnsAfter(t, p, kind, stop) })
		}
	}
}

// R36: a page of another origin reads what a dashboard needs for its history
// and its roster.
func readsDiscovery(t *testing.T, p *page) {
	f := startRelay(t)
	base, e := "http://"+f.back, event("deploy-7", 0)
	watcher := f.live(f.back)
	f.front = f.back // no proxy
	f.send(f.socket(), e)
	f.block(watcher, "data: ")
	for _, path := range []string{"/.well-known/aep", "/events"} {
		p.wantFetch(t, base+path, bearer, http.StatusOK, `"all":true`)
		p.wantFetch(t, base+path+"?access_token="+testToken, nil, http.StatusOK, `"roster":{`)
	}
	p.wantFetch(t, base+"/connections", bearer, http.StatusOK, `"connections"`)
	p.wantFetch(t, base+"/stream?from=all&live=0", bearer, http.StatusOK, e)
	roster := p.call(t, pageCommand{Action: "roster", URL: "ws://" + f.back + "/socket?access_token=" + testToken})
	if !strings.Contains(roster.Data, `"deploy-7"`) {
		t.Errorf("the roster lacks the session: %+v", roster)
	}
}

// R36: a page of another origin can say why it was refused.
func readsRefusals(t *testing.T, p *page) {
	base := "http://" + startRelay(t).back
	p.wantFetch(t, base+"/.well-known/aep", map[string]string{"Authorization": "Bearer wrong"}, http.StatusUnauthorized, "")
	p.wantFetch(t, base+"/stream?filter=nonsense", bearer, http.StatusBadRequest, "filter")
	p.wantFetch(t, base+"/missing?access_token="+testToken, nil, http.StatusNotFound, "")
	p.wantFetch(t, base+"/socket?access_token="+testToken, nil, http.StatusUpgradeRequired, "WebSocket")
	p.wantFetch(t, "http://"+startRelay(t, "AEP_TOKEN=").back+"/stream", nil, http.StatusForbidden, "AEP_ORIGINS")
}

// R276: Last-Event-ID names one session, yet the page gets what it missed of
// every session, once and in arrival order.
func resumesAllSessions(t *testing.T, p *page) {
	f := startRelay(t)
	link := startLink(t, f.back)
	s := p.listen(t, link.URL+streamTarget)
	f.awaitSubscribers(1)
	seen := []string{event("a", 0), event("b", 0)}
	f.post(seen...)
	s.wantEvents(seen...)

	missed := []string{event("a", 1), event("c", 0), event("b", 1), event("a", 2)}
	link.interrupt(func() { f.awaitSubscribers(0); f.post(missed...) })
	s.wantEvents(missed...)
	live := event("c", 1)
	f.post(live)
	s.wantEvents(live)
}

// With notices=1 a page sees a restart and the gap that it causes. Notices do
// not change the position that the page resumes from.
func learnsOfGap(t *testing.T, p *page) {
	port := "AEP_PORT=" + testrelay.FixedPort(t)
	f := startRelay(t, port)
	s := p.listen(t, "http://"+f.back+streamTarget+"&notices=1")
	f.awaitSubscribers(1)
	f.post(event("deploy-7", 3))
	boot, position := s.next("open").Data, s.next(eventType).LastEventID
	if err := f.shutdown(); err != nil {
		t.Fatal(err)
	}
	f = startRelay(t, port)
	if r := s.next("open"); r.Data == boot || r.LastEventID != position {
		t.Errorf("after the restart: %+v, want another boot than %s and the position %s", r, boot, position)
	}
	if r := s.next("replay-exhausted"); !strings.Contains(r.Data, `"deploy-7"`) || r.LastEventID != position {
		t.Errorf("the gap: %+v, want the session and the position %s", r, position)
	}
	live := event("deploy-7", 20)
	f.post(live)
	s.wantEvents(live)
}

// At a connection cap EventSource retries until there is room, while fetch gets
// a refusal that names the setting.
func waitsAtCap(t *testing.T, p *page, setting string, status int) {
	f := startRelay(t, setting+"=4")
	var closers []func() error
	for range 4 {
		closers = append(closers, f.live(f.back).Close)
	}
	url := "http://" + f.back + streamTarget + "&notices=1"
	s := p.listen(t, url)
	s.next("retrying")
	p.wantFetch(t, url, nil, status, setting)
	p.wantFetch(t, "http://"+f.back+"/.well-known/aep", bearer, status, setting)
	for _, leave := range closers {
		_ = leave()
	}
	s.next("open")
}

// Every EventSource behind a proxy, over TLS and HTTP/2, outlasts the relay's
// absence and gets what was published before it returned.
func returnsAfter(t *testing.T, p *page, kind proxyKind, stop string) {
	port := testrelay.FixedPort(t)
	settings := []string{"AEP_PORT=" + port, "AEP_TOKEN=" + testToken, "SLUICE_DATA=" + t.TempDir()}
	if stop == "drain" {
		settings = append(settings, "SLUICE_DRAIN=3s") // the first pages retry within it
	}
	old := testrelay.SpawnKilled(t, settings...)
	f := &deployment{t: t, back: "127.0.0.1:" + port}
	base := "https://" + startProxy(t, kind, f.back).addr
	sources := make([]*eventSource, 8)
	for i := range sources {
		sources[i] = p.listen(t, base+streamTarget)
	}
	f.awaitSubscribers(int64(len(sources)))
	publish := func(seq uint64) {
		e := event("s", seq)
		f.post(e)
		for _, s := range sources {
			s.wantEvents(e)
		}
	}
	publish(0)

	if stop == "crash" {
		old.Kill()
	} else if err := old.Stop(); err != nil {
		t.Fatal(err)
	}
	for _, s := range sources {
		s.next("retrying") // the stream ended
		s.next("retrying") // a reconnect found no relay
	}
	p.wantFetch(t, base+"/.well-known/aep", bearer, awayStatus[kind.name], "unavailable")
	f = startRelay(t, "AEP_PORT="+port)
	publish(1)
}
