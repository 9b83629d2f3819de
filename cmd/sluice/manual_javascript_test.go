package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
)

// The tarball that "make dist" builds has all that the examples need.
func TestManualClientsTarballRunsItsExamples(t *testing.T) {
	for _, tool := range []string{"npm", "tar"} {
		version, err := exec.Command(tool, "--version").Output()
		if err != nil || (tool == "tar" && !strings.Contains(string(version), "GNU")) {
			t.Skip("this test needs npm and GNU tar")
		}
	}
	pack, err := filepath.Abs(repository + "/.ci/packaging/npm")
	if err != nil {
		t.Fatal(err)
	}
	r := programRunner(t, "AEP_TOKEN=secret")
	r.Serve("sluice serve")
	r.RunScript(`rm -r node_modules; echo {} >package.json
		'` + pack + `' 1.2.3+4.gabcdef0 .
		npm install --offline --no-audit --no-fund --no-update-notifier ./sluice-relay-client-*.tgz
		cd node_modules/@sluice-relay/client
		test ! -L ../client; ls client.d.mts LICENSE; grep -F 1.2.3+4 package.json`)

	r.RunScript("node adapter.mjs published")
	r.StartScript("node follow.mjs published", "0 session.started\n5 session.ended")
	agent := r.StartScript("node agent.mjs asking && echo exited", "ready for commands")
	r.RunScript("node answer.mjs asking allow")
	r.Await("allowed by (plain)\nexited", agent)
}

// askingPage asks, finds its own question, answers it, and makes the web server
// log the result.
const askingPage = `<script type="module">
import { connect } from "http://127.0.0.1:8787/client.mjs";
const log = ["subtle:" + typeof crypto.subtle];
const sluice = connect({ token: "secret" });
const asking = sluice.session("page").ask("Deploy \u00e9?");
const { value: { event: question } } = await sluice.follow({ cursor: "start" }).next();
const answer = (question) => sluice.command("page", "control.attention.respond", { answer: { option: "allow" } }, { question });
await answer({ ...question, data: { ...question.data, prompt: "List?" } }).catch((error) => log.push(error.reason));
await answer(question);
log.push((await asking).option);
await sluice.close();

const stranger = connect({ token: "wrong" });
stranger.session().emit("session.started");
await stranger.flush().catch((error) => log.push(error.kind));
await fetch("/?" + log.join() + ";");
</script>`

// A page on plain HTTP and of another origin has no crypto.subtle. Covers R2770.
func TestManualClientsPageImportsTheModule(t *testing.T) {
	nodetest.Chromium(t)
	r := programRunner(t, "AEP_TOKEN=secret")
	r.Serve("sluice serve")
	r.Save("index.html", askingPage)
	r.Start(manual.ExampleUnder(t, "reading.md", "In a browser", "sh"))
	nodetest.OpenPage(t, r.Rewrite("http://dashboard.example:8000/"))
	r.Await("?subtle:undefined,question-differs,allow,unauthorized;", r.Last)
}
