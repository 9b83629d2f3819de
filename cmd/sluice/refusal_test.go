package main

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/urfave/cli/v3"
)

func TestCommandsNameADroppedUpgrade(t *testing.T) {
	p := startProcess(t, "", "SLUICE_SURFACES=aep,aepws,firehose", "SLUICE_DATA="+t.TempDir())
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Transport: &http.Transport{DisableKeepAlives: true},
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: p.addr})
			r.Out.Header.Del("Upgrade")
			r.Out.Header.Del("Connection")
		},
	})
	defer proxy.Close()
	f := func(command func(*app) *cli.Command, args ...string) {
		t.Helper()
		o := runOne(t, command, exampleEvent, append(args, "--url", proxy.URL)...)
		if o.code != exitFailed || !strings.Contains(o.stderr, "does a proxy drop the Upgrade header?") {
			t.Errorf("%v: exit %d, %s", args, o.code, o.stderr)
		}
	}
	file := write(t, exampleEvent)
	f((*app).tailCommand, "--ws")
	f((*app).emitCommand, "--ws", file)
	f((*app).controlCommand, "pause", "--session", "s")
	f((*app).demoCommand)
	f((*app).aepwsCommand, "tail")
	f((*app).aepwsCommand, "emit", file)
	f((*app).firehoseCommand, "tail")
}
