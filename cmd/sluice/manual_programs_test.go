package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// adapterTypes are the types that the example adapters publish, in order.
var adapterTypes = []string{"session.started", "run.started", "tool.requested", "tool.completed", "run.finished", "session.ended"}

// programRunner returns a runner that has the files of docs/examples.
func programRunner(t *testing.T, env ...string) *manual.Runner {
	r := manual.NewRunner(t, env...)
	files, err := os.ReadDir(repository + "/docs/examples")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range slices.DeleteFunc(files, os.DirEntry.IsDir) {
		r.Save(file.Name(), manual.Page(t, "examples/"+file.Name()))
	}
	return r
}

// startProxy returns a proxy to the runner's relay, and its HTTP address.
func startProxy(r *manual.Runner) (*nodetest.Proxy, string) {
	p := nodetest.StartProxy(r.T, r.Rewrite("127.0.0.1:8787"))
	return p, strings.Replace(p.URL(), "ws", "http", 1)
}

// publishSession publishes a session of adapterTypes without any client package.
func publishSession(r *manual.Runner, name string) {
	const event = `{"aep":"0.1","id":"%s-%d","type":%q,"time":"2026-01-01T10:00:00Z","source":"urn:example:coder","agent":"coder","session":%[1]q,"seq":%[2]d}`
	var lines strings.Builder
	for seq, eventType := range adapterTypes {
		fmt.Fprintf(&lines, event+"\n", name, seq, eventType)
	}
	r.RunScript("sluice emit <<EOF\n" + lines.String() + "EOF")
}

func TestExampleAdapterRetriesAndReaderResumes(t *testing.T) {
	r := programRunner(t, "AEP_TOKEN=a+b")
	r.StartScript("node adapter.mjs s", "retrying")
	r.Serve("sluice serve")
	proxy, url := startProxy(r)
	output := r.StartScript("SLUICE_URL="+url+" node follow.mjs s", "5 session.ended")
	proxy.Drop(true)
	r.RunScript("node adapter.mjs s") // a new epoch, which the reader misses
	proxy.Release()
	var got []string
	poll.Until(t, "the reader catches up", func() bool {
		got = regexp.MustCompile(`(session|run|tool)\.\w+ed`).FindAllString(r.Read(output), -1)
		return len(got) >= 2*len(adapterTypes)
	})
	if want := slices.Repeat(adapterTypes, 2); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	r.StartScript("AEP_TOKEN=wrong node adapter.mjs s", "401")
}

func TestExampleAgentIsCancelled(t *testing.T) {
	r := programRunner(t, "AEP_TOKEN=secret")
	r.Serve("sluice serve")
	output := r.StartScript("node agent.mjs s && echo exited", "ready for commands")
	r.RunScript("sluice control cancel --session s --scope session")
	r.Await("accepted\nthe question was withdrawn\nexited", r.Last, output)
}

// The relay has no history, so the question is there only if the agent sends it again.
func TestExampleAgentIsAnsweredAfterARestart(t *testing.T) {
	r := programRunner(t, "AEP_TOKEN=secret")
	r.Serve("sluice serve")
	output := r.StartScript("node agent.mjs s && echo exited", "ready for commands")
	r.Serve("sluice serve")
	r.RunScript("! node answer.mjs s maybe")
	r.Await("answer with one of the question's options", r.Last)
	r.RunScript("node answer.mjs s allow")
	r.Await("allowed by (plain)\nexited", output)
	r.RunScript(`curl -fsS "$SLUICE_URL/stream?from=all&live=0&access_token=secret" | sed -n 's/^data: //p' >events
		grep attention.answered events; sluice validate events`)
}

// pageReporter makes the web server log the page's number of rows, and its problem.
const pageReporter = `<script>
new MutationObserver(() => {
	fetch("/?" + events.childNodes.length + "-rows," + problem.textContent.split(" ").pop());
}).observe(document.body, {childList: true, subtree: true});
</script>`

// The page shows earlier events and live ones, and those that it missed during
// a disconnect and a restart of the relay.
func TestManualClientsPageResumes(t *testing.T) {
	nodetest.Chromium(t)
	r := programRunner(t)
	r.Serve("sluice serve")
	proxy, url := startProxy(r)
	r.Save("page.js", strings.Replace(manual.Page(t, "examples/page.js"), "http://127.0.0.1:8787", url, 1))
	r.Save("index.html", manual.Page(t, "examples/index.html")+pageReporter)
	r.Start(manual.ExampleUnder(t, "reading.md", "In a browser", "sh"))
	log := r.Last

	publishSession(r, "earlier")
	nodetest.OpenPage(t, r.Rewrite("http://127.0.0.1:8000/"))
	r.Await("?6-rows", log)
	publishSession(r, "live")
	r.Await("?12-rows", log)

	proxy.Drop(true)
	publishSession(r, "missed")
	proxy.Release()
	r.Await("?18-rows", log)

	proxy.Drop(false)
	r.Serve("sluice serve")
	publishSession(r, "restarted")
	proxy.Release()
	r.Await("?24-rows,restored", log)
}

// firstPageReporter makes the web server log each connection and the number of rows.
const firstPageReporter = `
stream.onopen = () => fetch("/?connected");
stream.addEventListener("message", () => fetch("/?" + events.textContent.trim().split("\n").length + "-rows"));
</script>`

func TestManualClientsFirstPageResumes(t *testing.T) {
	nodetest.Chromium(t)
	r := programRunner(t)
	r.Serve("sluice serve")
	proxy, url := startProxy(r)
	page := manual.ExampleUnder(t, "reading.md", "In a browser", "html").Text
	// The reporter joins the page's script, so that no event can come between them.
	page = strings.Replace(page, "</script>", firstPageReporter, 1)
	r.Save("live.html", strings.Replace(page, "http://127.0.0.1:8787", url, 1))
	r.Start(manual.ExampleUnder(t, "reading.md", "In a browser", "sh"))
	log := r.Last

	nodetest.OpenPage(t, r.Rewrite("http://127.0.0.1:8000/live.html"))
	r.Await("?connected", log)
	publishSession(r, "live")
	r.Await("?6-rows", log)
	proxy.Drop(true)
	publishSession(r, "missed")
	proxy.Release()
	r.Await("?12-rows", log)
}
