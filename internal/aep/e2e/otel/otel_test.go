package otel

import (
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/otlptest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestMain(m *testing.M) {
	testrelay.Main()
	os.Exit(m.Run())
}

func TestVercelAISDK(t *testing.T) {
	checkFramework(t, otlptest.VercelAISDK, func(u scriptmodel.Usage) scriptmodel.Usage { return u })
}

func TestLangChain(t *testing.T) {
	checkFramework(t, otlptest.LangChain, func(u scriptmodel.Usage) scriptmodel.Usage {
		u.CacheWrite = 0 // the instrumentation reports it only as part of the input
		return u
	})
}

// checkFramework runs a framework's agent with the manual's telemetry.mjs.
// exported returns what the framework exports of the model's usage.
func checkFramework(t *testing.T, framework otlptest.Framework, exported func(scriptmodel.Usage) scriptmodel.Usage) {
	modules := framework.Packages.Modules(t)
	eachEncoding(t, func(t *testing.T, e exporter) (scriptmodel.Usage, []string) {
		model := new(scriptmodel.Model)
		server := httptest.NewServer(model)
		defer server.Close()
		input := map[string]string{"customer": otlptest.Planted + "-argument"}
		prompt := model.Script(scriptmodel.Use("lookup", input), scriptmodel.Use("refund", input))
		out := e.run(`ln -s "$1" node_modules; printf %s "$2" >agent.mjs; printf %s "$3" >telemetry.mjs; shift 3
			exec node --import ./telemetry.mjs agent.mjs "$@"`,
			modules, framework.Script, e.proxy.Example(t, framework.Heading, "js"),
			server.URL, prompt+" "+otlptest.Planted+"-prompt", otlptest.Planted+"-output")
		if out != scriptmodel.Finished(prompt)+"\n" {
			t.Errorf("the agent printed %q", out)
		}
		for _, text := range []string{"-prompt", "-argument", "-output"} {
			if !e.proxy.Saw(otlptest.Planted + text) {
				t.Errorf("no export has %s", otlptest.Planted+text)
			}
		}
		return exported(model.Usage()), []string{"run.finished", "tool.completed lookup", "tool.failed refund"}
	})
}

func TestGoExporter(t *testing.T) {
	if os.Getenv("SLUICE_CLIENTS") == "" {
		t.Skip("SLUICE_CLIENTS is not set: run make test-clients")
	}
	if out, err := exec.Command("go", "-C", "testdata/goagent", "mod", "download").CombinedOutput(); err != nil {
		t.Skipf("cannot fetch the Go exporter: %v\n%s", err, out)
	}
	program := filepath.Join(t.TempDir(), "goagent")
	if out, err := exec.Command("go", "-C", "testdata/goagent", "build", "-o", program).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	eachEncoding(t, func(_ *testing.T, e exporter) (scriptmodel.Usage, []string) {
		e.run(`exec "$@"`, program, otlptest.Planted)
		return scriptmodel.Usage{Requests: 2, Input: 2001, Output: 101, CacheRead: 401},
			[]string{"run.finished", "run.finished", "tool.completed lookup", "tool.failed lookup"}
	})
}

// exporter starts programs that export through a proxy.
type exporter struct {
	t         *testing.T
	proxy     *otlptest.Proxy
	variables string // shell commands that follow the manual's
}

// run runs a shell script in a new directory, and returns its output.
func (e exporter) run(script string, args ...string) string {
	e.t.Helper()
	script = "echo secret-agents >agent.token\n" + e.proxy.Example(e.t, "Settings for every tool", "sh") + e.variables + script
	cmd := exec.CommandContext(cmdtest.Context(e.t), "sh", append([]string{"-ec", script, "sh"}, args...)...)
	cmd.Dir, cmd.Env = e.t.TempDir(), []string{"PATH=" + os.Getenv("PATH"), "USER=alice"}
	out, err := cmd.CombinedOutput()
	if err != nil {
		e.t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

// eachEncoding checks a program that reports one session. The program returns
// its usage, and how its runs and tool calls have ended.
func eachEncoding(t *testing.T, program func(*testing.T, exporter) (scriptmodel.Usage, []string)) {
	f := func(protocol, contentType, compression, batch string) {
		t.Run(strings.TrimPrefix(protocol, "http/")+"-"+compression, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			settings := []string{
				testrelay.Access(t, `grant = [{name = "agents", token = "secret-agents", may = ["publish"]}]`),
				"AEP_TOKEN=secret-all", "AEP_PORT=" + testrelay.FixedPort(t), "SLUICE_DATA=" + dir, "SLUICE_HISTORY=64MiB",
				"SLUICE_LOG_LEVEL=debug", "SLUICE_ACCESS_LOG=on",
			}
			process := testrelay.SpawnKilled(t, settings...)
			relay := otlptest.Relay{URL: "http://" + process.Addr, Token: "secret-all"}
			proxy := otlptest.StartProxy(t, relay.URL)
			proxy.Lose.Store(true)
			usage, ends := program(t, exporter{t, proxy, "export OTEL_SERVICE_NAME=support OTEL_EXPORTER_OTLP_PROTOCOL=" + protocol +
				" OTEL_EXPORTER_OTLP_COMPRESSION=" + compression + " OTEL_BSP_MAX_EXPORT_BATCH_SIZE=" + batch + "\n"})
			if !proxy.Retried() || !proxy.Saw(otlptest.Planted) {
				t.Errorf("retried: %v; sent private text: %v", proxy.Retried(), proxy.Saw(otlptest.Planted))
			}
			if !proxy.SawHeader("Content-Type", contentType) || proxy.SawHeader("Content-Encoding", "gzip") != (compression == "gzip") {
				t.Error("the exporter used another encoding")
			}
			check := func() {
				t.Helper()
				relay.Await(t, func() scriptmodel.Usage { return usage }, ends...)
				if rows := relay.Rows(t); len(rows) != 1 || rows[0].Agent != "support" || rows[0].Project != "shop" || rows[0].Person != "alice" || rows[0].Host == "" {
					t.Errorf("rows: %+v", rows)
				}
				relay.CheckPrivate(t, dir, process.Tail())
				testrelay.CheckLog(t, process)
			}
			check()
			process.Kill()
			process = testrelay.SpawnKilled(t, settings...)
			proxy.Replay()
			check()
		})
	}
	// With batches of one, a run's span comes in another export than its children.
	f("http/json", "application/json", "none", "1")
	f("http/json", "application/json", "gzip", "512")
	f("http/protobuf", "application/x-protobuf", "none", "512")
	f("http/protobuf", "application/x-protobuf", "gzip", "1")
}
