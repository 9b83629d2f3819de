package doctor

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// The faults that people make with nginx, by the real one.
func TestNginx(t *testing.T) {
	t.Parallel()
	relay := startRelay(t, "AEP_TOKEN="+testToken)
	for _, c := range []struct {
		name, upstream, location string
		wait                     bool // for the heartbeat
		check                    string
		v                        Verdict
		texts                    []string
		also                     []string // checks that suffer too
	}{
		{"well", relay, relaytest.NginxPassOn, false, "stream", OK, []string{"behind a proxy: Server: nginx"}, nil},
		{"buffering left on is turned off by the relay", relay, strings.Replace(relaytest.NginxPassOn, "proxy_buffering off;", "", 1), false, "stream", OK, nil, nil},
		{
			// With HTTP/1.0 to the relay, which is the default: chunks are passed on.
			"buffering, and the relay's word ignored", relay, "proxy_ignore_headers X-Accel-Buffering;", false,
			"stream", Fail,
			[]string{"no response headers", "proxy_buffering off"},
			[]string{"websocket", "publish"},
		},
		{
			"gzip and buffering", relay, strings.Replace(relaytest.NginxPassOn, "proxy_buffering off;", "proxy_ignore_headers X-Accel-Buffering;", 1) +
				"gzip on; gzip_types text/event-stream; gzip_proxied any; gzip_min_length 0;", false,
			"compression", Fail,
			[]string{"stalls", "gzip off"},
			nil,
		},
		{
			"gzip", relay, relaytest.NginxPassOn + "gzip on; gzip_types text/event-stream; gzip_proxied any; gzip_min_length 0;", false,
			"compression", Fail,
			[]string{"compressed with gzip", "gzip off"},
			nil,
		},
		{
			"no upgrade", relay, "proxy_buffering off;", false, "websocket", Fail,
			[]string{"426", "drops the Upgrade header", "proxy_http_version 1.1"},
			[]string{"publish"},
		},
		{"a short timeout", relay, strings.Replace(relaytest.NginxPassOn, "120s", "8s", 1), true, "heartbeat", Fail, []string{" after ", "on the stream", "proxy_read_timeout"}, nil},
		{"no relay behind", "http://127.0.0.1:" + testrelay.FixedPort(t), relaytest.NginxPassOn, false, "health", Fail, []string{"502", "does not reach the relay"}, nil},
		{"no token comes through", relay, relaytest.NginxPassOn + `proxy_set_header Authorization "";`, false, "token", Fail, []string{"pass Authorization on"}, nil},
		{"bodies of 100 bytes", relay, relaytest.NginxPassOn + "client_max_body_size 100;", false, "publish", Fail, []string{"413", "client_max_body_size"}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			o := Options{Publish: true}
			if strings.Contains(c.name, "buffering") {
				o.Timeout = shortTimeout // nothing comes
			}
			if c.wait {
				o.heartbeat, o.slack = heartbeatInterval, patience
			}
			found := examine(t, relaytest.StartNginx(t, c.upstream, c.location), testToken, o)
			want(t, found, c.check, c.v, c.texts...)
			onlyThese(t, found, append(c.also, c.check)...)
		})
	}
}
