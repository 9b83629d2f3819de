package main

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
)

func TestCommandsNameADroppedUpgrade(t *testing.T) {
	p := cmdtest.Serve(t, "SLUICE_SURFACES=aep,aepws,firehose", "SLUICE_DATA="+t.TempDir())
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Transport: &http.Transport{DisableKeepAlives: true},
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: p.Addr})
			r.Out.Header.Del("Upgrade")
			r.Out.Header.Del("Connection")
		},
	})
	defer proxy.Close()
	f := func(args ...string) {
		t.Helper()
		o := sluice.Run(t, strings.NewReader(exampleEvent), nil, append(args, "--url", proxy.URL)...)
		if o.Code != cmdline.ExitFailed || !strings.Contains(o.Stderr, "does a proxy drop the Upgrade header?") {
			t.Errorf("%v: exit %d, %s", args, o.Code, o.Stderr)
		}
	}
	file := cmdtest.File(t, "events.ndjson", exampleEvent)
	f("tail", "--ws")
	f("emit", "--ws", file)
	f("control", "pause", "--session", "s")
	f("demo")
	f("aepws", "tail")
	f("aepws", "emit", file)
	f("firehose", "tail")
}
