package main

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/test/manual"
	"github.com/sluice-relay/sluice/internal/test/nodetest"
)

const (
	firstGrant  = "[[grant]]\nname = 'page'\ntoken = 'first'\nmay = ['observe']\n"
	laterGrants = "[[grant]]\nname = 'page'\ntoken = 'second'\nmay = ['observe']\n" +
		"[[grant]]\nname = 'page'\ntoken = 'old'\nmay = ['observe']\nexpires = 2020-01-01T00:00:00Z\n"
)

// renewingPage renews its first token at once, and also tries an expired one. It
// makes the web server log what happens.
const renewingPage = `<script type="module">
import { follow } from "./renew.mjs";
const url = "http://127.0.0.1:8787/stream?filter=" + JSON.stringify({type: "session.ended"}), log = [];
const report = (text) => log.push(text) && fetch("/?" + log.join() + ";");
const tokens = [{access_token: "first", expires_in: 0}, {access_token: "second", expires_in: 3600}];
follow({url, getToken: async () => tokens.shift(), onEvent: (e) => report(e.session), onState: report});
follow({url, getToken: async () => ({access_token: "old", expires_in: 3600}), onState: (s) => fetch("/?" + s)});
</script>`

func TestManualClientsPageRenewsItsToken(t *testing.T) {
	nodetest.Chromium(t)
	r := programRunner(t, "AEP_TOKEN=secret")
	r.Save("access.toml", firstGrant+laterGrants)
	r.Serve("sluice serve --access access.toml")
	r.Save("index.html", renewingPage)
	r.Start(manual.ExampleUnder(t, "reading.md", "In a browser", "sh"))
	log := r.Last

	nodetest.OpenPage(t, r.Rewrite("http://127.0.0.1:8000/"))
	r.Await("?live,live;\n?failed:...expired", log)
	r.RunScript("python3 adapter.py before")
	r.Save("next.toml", laterGrants)
	r.RunScript("mv next.toml access.toml")
	r.RunScript("python3 adapter.py renewed")
	r.Await("?live,live,before,renewed;", log)
}

// A reader whose token ends continues with the one now in its file. A reader
// without a new token exits with the relay's reason.
func TestTailRereadsItsTokenFile(t *testing.T) {
	r := programRunner(t, "AEP_TOKEN=secret")
	r.Save("access.toml", firstGrant+laterGrants)
	r.Serve("sluice serve --access access.toml")
	r.RunScript("echo first >renewed; echo first >stale; python3 adapter.py before")
	outputs := map[string]string{}
	for _, flags := range []string{"renewed", "renewed --ws", "stale", "stale --ws"} {
		outputs[flags] = r.StartScript("sluice tail --since all --token-file "+flags+" || echo exited", "before")
	}
	r.Save("next.toml", laterGrants)
	r.RunScript("curl -fsS http://127.0.0.1:8788/consumers")
	r.Await("sse...default page\nwebsocket...default page", r.Last)
	r.RunScript("echo second >renewed; echo old >stale; mv next.toml access.toml")
	for _, output := range outputs {
		r.Await("token-revoked", output)
	}
	r.RunScript("python3 adapter.py afterwards")
	for flags, output := range outputs {
		if strings.HasPrefix(flags, "renewed") {
			r.Await("afterwards", output)
		} else {
			r.Await("401...expired\nexited", output)
		}
	}
}
