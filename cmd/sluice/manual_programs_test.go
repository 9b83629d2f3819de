package main

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/test/nodetest"
	"github.com/sluice-relay/sluice/internal/test/testrelay"
)

// adapterTypes are the types that the example adapters publish, in order.
var adapterTypes = []string{"session.started", "run.started", "tool.requested", "tool.completed", "run.finished", "session.ended"}

// programRunner returns a runner that has the files of docs/examples.
func programRunner(t *testing.T, env ...string) *exampleRunner {
	r := newExampleRunner(t, env...)
	files, err := os.ReadDir(repository + "/docs/examples")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range slices.DeleteFunc(files, os.DirEntry.IsDir) {
		r.save(file.Name(), manualPage(t, "examples/"+file.Name()))
	}
	return r
}

// startScript starts a script, waits until it prints ready, and returns the file
// with its output.
func (r *exampleRunner) startScript(script, ready string) string {
	r.start(example{language: "sh", text: script, argument: ready})
	return r.last
}

func (r *exampleRunner) runScript(script string) string {
	return r.run(example{language: "sh", text: script})
}

// proxy returns a proxy to the runner's relay, and its HTTP address.
func (r *exampleRunner) proxy() (*nodetest.Proxy, string) {
	p := nodetest.StartProxy(r.t, r.rewrite("127.0.0.1:8787"))
	return p, strings.Replace(p.URL(), "ws", "http", 1)
}

func TestExampleAdaptersRetryAndReadersResume(t *testing.T) {
	for adapter, reader := range map[string]string{"python3 adapter.py": "python3 follow.py", "node adapter.mjs": "node follow.mjs"} {
		t.Run(adapter, func(t *testing.T) {
			r := programRunner(t, "AEP_TOKEN=a+b")
			r.startScript(adapter+" s", "retrying")
			r.serve("sluice serve")
			proxy, url := r.proxy()
			output := r.startScript("SLUICE_URL="+url+" "+reader+" s", "5 session.ended")
			proxy.Drop(true)
			r.runScript(adapter + " s") // a new epoch, which the reader misses
			proxy.Release()
			var got []string
			testrelay.Await(t, "the reader catches up", func() bool {
				got = regexp.MustCompile(`(session|run|tool)\.\w+ed`).FindAllString(r.read(output), -1)
				return len(got) >= 2*len(adapterTypes)
			})
			if want := slices.Repeat(adapterTypes, 2); !slices.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
			r.startScript("AEP_TOKEN=wrong "+adapter+" s", "refused: 401")
		})
	}
}

func TestManualClientsAgentsReconnect(t *testing.T) {
	for _, language := range []string{"JavaScript", "Python"} {
		t.Run(language, func(t *testing.T) {
			script := strings.TrimSpace(exampleUnder(t, "commands.md", "An agent in "+language, "sh").text)
			if language == "Python" && exec.Command("python3", "-c", "import websockets").Run() != nil {
				t.Skip("this test needs Python with websockets: run make test-clients")
			}
			r := programRunner(t, "AEP_TOKEN=secret", "SESSION="+script[strings.LastIndex(script, " ")+1:])
			output := r.startScript(script, "disconnected")
			for i, step := range []struct{ command, want string }{
				{"! node answer.mjs $SESSION maybe", "control.rejected invalid"},
				{"node answer.mjs $SESSION allow", "control.accepted"},
				{"! sluice control cancel --session $SESSION --run r1", "rejected"}, // the run has finished
			} {
				r.serve("sluice serve")
				testrelay.Await(t, "the agent connects", func() bool { return strings.Count(r.read(output), "ready for commands") > i })
				if got := r.runScript(step.command); !strings.Contains(got, step.want) {
					t.Errorf("%s: got %q, want %q", step.command, got, step.want)
				}
			}
			r.runScript(`curl -fsS "$SLUICE_URL/stream?from=all&live=0&access_token=secret" | sed -n 's/^data: //p' >events
				grep run.finished events; sluice validate events`)
		})
	}
}

// pageReporter makes the web server log the page's state and number of rows.
const pageReporter = `<script>
new MutationObserver(() => {
	const text = (id) => document.getElementById(id).textContent;
	fetch("/?" + text("state") + "-" + text("events").split("\n").length + "-rows");
}).observe(document.body, {childList: true, subtree: true});
</script>`

// The page shows earlier events and live ones, and those that it missed during
// a disconnect and a restart of the relay.
func TestManualClientsPageResumes(t *testing.T) {
	nodetest.Chromium(t)
	r := programRunner(t)
	r.serve("sluice serve")
	proxy, url := r.proxy()
	r.save("page.js", strings.Replace(manualPage(t, "examples/page.js"), "http://127.0.0.1:8787", url, 1))
	r.save("index.html", manualPage(t, "examples/index.html")+pageReporter)
	r.start(exampleUnder(t, "reading.md", "A first page", "sh"))
	log := r.last

	r.runScript("python3 adapter.py earlier")
	nodetest.OpenPage(t, r.rewrite("http://127.0.0.1:8000/"))
	r.await("live-6-rows", log)
	r.runScript("python3 adapter.py live")
	r.await("live-12-rows", log)

	proxy.Drop(true)
	r.await("reconnecting-12-rows", log)
	r.runScript("python3 adapter.py missed")
	proxy.Release()
	r.await("live-18-rows", log)

	proxy.Drop(false)
	r.serve("sluice serve")
	r.runScript("python3 adapter.py restarted")
	proxy.Release()
	r.await("live-24-rows", log)
}

// firstPageReporter makes the web server log each connection and the number of rows.
const firstPageReporter = `
stream.onopen = () => fetch("/?connected");
stream.addEventListener("run.finished", () => fetch("/?" + events.textContent.trim().split("\n").length + "-rows"));
</script>`

func TestManualClientsFirstPageResumes(t *testing.T) {
	nodetest.Chromium(t)
	r := programRunner(t)
	r.serve("sluice serve")
	proxy, url := r.proxy()
	page := exampleUnder(t, "reading.md", "A first page", "html").text
	// The reporter joins the page's script, so that no event can come between them.
	page = strings.Replace(page, "</script>", firstPageReporter, 1)
	r.save("live.html", strings.Replace(page, "http://127.0.0.1:8787", url, 1))
	r.start(exampleUnder(t, "reading.md", "A first page", "sh"))
	log := r.last

	nodetest.OpenPage(t, r.rewrite("http://127.0.0.1:8000/live.html"))
	r.await("?connected", log)
	r.runScript("python3 adapter.py live")
	r.await("?3-rows", log)
	proxy.Drop(true)
	r.runScript("python3 adapter.py missed")
	proxy.Release()
	r.await("?6-rows", log)
}
