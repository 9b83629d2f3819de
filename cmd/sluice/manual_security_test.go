package main

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
)

const (
	firstGrant  = "[[grant]]\nname = 'page'\ntoken = 'first'\nmay = ['observe']\n"
	laterGrants = "[[grant]]\nname = 'page'\ntoken = 'second'\nmay = ['observe']\n" +
		"[[grant]]\nname = 'page'\ntoken = 'old'\nmay = ['observe']\nexpires = 2020-01-01T00:00:00Z\n"
)

// renewingPage gets another token for its second connection, and also tries an
// expired one. It makes the web server log what happens.
const renewingPage = `<script type="module">
import { connect } from "http://127.0.0.1:8787/client.mjs";
const tokens = ["first"], log = [];
connect({token: "old"}).follow().next().catch((error) => fetch("/?" + error.reason));
const sluice = connect({token: async () => tokens.shift() ?? "second"});
for await (const {event} of sluice.follow({filter: {type: "session.ended"}, cursor: "start"})) {
	log.push(event.session);
	fetch("/?" + log.join() + ";");
}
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
	publishSession(r, "before")
	r.Await("?before;\n?token-expired", log)
	r.Save("next.toml", laterGrants)
	r.RunScript("mv next.toml access.toml; while curl -fs 'http://127.0.0.1:8787/events?access_token=first'; do sleep 0.1; done")
	publishSession(r, "renewed")
	r.Await("?before,renewed;", log)
}

// A reader whose token ends continues with the one now in its file. A reader
// without a new token exits with the relay's reason.
func TestTailRereadsItsTokenFile(t *testing.T) {
	t.Parallel()
	r := programRunner(t, "AEP_TOKEN=secret")
	r.Save("access.toml", firstGrant+laterGrants)
	r.Serve("sluice serve --access access.toml")
	r.RunScript("echo first >renewed; echo first >stale")
	publishSession(r, "before")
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
	publishSession(r, "afterwards")
	for flags, output := range outputs {
		if strings.HasPrefix(flags, "renewed") {
			r.Await("afterwards", output)
		} else {
			r.Await("401...expired...trying again", output) // the file may still get a good token
		}
	}
}
