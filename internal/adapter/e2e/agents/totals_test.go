package agents

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/agenttest"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/otlptest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

const (
	secondNodePort = "8797"
	secondNodeURL  = "http://127.0.0.1:" + secondNodePort

	// codexTitlePrompt is in Codex's request for a window's title, and in no other.
	codexTitlePrompt = "single-line task title"
)

// The second node starts after the trim, so only a checkpoint can give it the totals.
func TestTotalsEqualWhatTheModelReported(t *testing.T) {
	t.Parallel()
	f := func(name string, start func(*agenttest.World) nodes) {
		t.Run(name, func(t *testing.T) {
			for _, framework := range frameworks {
				framework.Packages.Modules(t) // npm has no network in the World
			}
			agenttest.Run(t, func(w *agenttest.World) { checkTotals(w, start(w)) }, agenttest.ClaudeCode, agenttest.Codex)
		})
	}
	f("file", func(*agenttest.World) nodes {
		return nodes{"--data data", "--data data", "sluice history export --data data"}
	})
	f("cluster", func(w *agenttest.World) nodes {
		url := natstest.Start(w.T, 1).URL()
		return nodes{"--data first --cluster " + url, "--data second --cluster " + url, "SLUICE_CLUSTER=" + url + " sluice history export"}
	})
}

// nodes has the flags of two relays with one log, and the command that prints the log.
type nodes struct{ first, second, export string }

var frameworks = map[string]otlptest.Framework{"vercel": otlptest.VercelAISDK, "langchain": otlptest.LangChain}

func checkTotals(w *agenttest.World, n nodes) {
	restart := func() {
		w.Relay.Kill()
		w.StartRelay(strings.Fields("--history 1MiB " + n.first)...)
	}
	restart()
	w.Write("agent.token", agenttest.Token)
	l := &ledger{w: w, want: map[string]spent{}}
	proxy := otlptest.StartProxy(w.T, agenttest.RelayURL)
	plain := w.Env
	runClaude := func(project string) {
		claude := w.Headless(agenttest.ClaudeCode, project, "--output-format", "json", w.Model.Script(plantedCommand))
		claude.AwaitExit()
		l.record(project, agenttest.ClaudeCode.Name, claudeCost(w, claude))
		l.await(agenttest.RelayURL)
	}

	w.Step("a paired OpenTelemetry session", func() { // first, because --telemetry overrides the environment
		w.Install(agenttest.ClaudeCode, "--project", w.Path("blog"))
		followManual(w, proxy, agenttest.ClaudeCode) // its exports name the project shop
		runClaude("blog")
		w.Env = plain
	})
	w.Step("through the adapter", func() {
		w.Install(agenttest.ClaudeCode, "--telemetry", "--project", w.Path("shop"))
		runClaude("shop")
		w.Install(agenttest.Codex, "--telemetry")
		win := w.Window(agenttest.Codex, "wiki")
		win.AwaitFinished(win.Play(plantedCommand))
		w.Await("Codex's request for a title", func() bool {
			return slices.ContainsFunc(w.Model.Requests(), func(r scriptmodel.Request) bool { return asksForTitle(r) && r.Usage.Requests > 0 })
		})
		l.record("wiki", agenttest.Codex.Name, 0)
		l.await(agenttest.RelayURL)
		win.Kill()
	})
	w.Step("frameworks", func() {
		for name, framework := range frameworks {
			w.Write(name+"/agent.mjs", framework.Script)
			w.Write(name+"/telemetry.mjs", proxy.Example(w.T, framework.Heading, "js"))
			proxy.Lose.Store(true)
			w.Shell(proxy.Example(w.T, "Settings for every tool", "sh") +
				fmt.Sprintf("cd %s && ln -s '%s' node_modules && OTEL_SERVICE_NAME=%[1]s node --import ./telemetry.mjs agent.mjs %[3]s '%[4]s' output",
					name, framework.Packages.Modules(w.T), w.ModelURL, w.Model.Script(scriptmodel.Use("lookup", map[string]string{}))))
			l.record("shop", name, 0)
		}
		l.await(agenttest.RelayURL)
	})
	w.Step("after a trim", func() {
		proxy.Replay()
		trim(w, n.export)
		l.await(agenttest.RelayURL)
	})
	w.Step("after kill -9", func() {
		runClaude("shop") // no checkpoint has this yet
		restart()
		l.await(agenttest.RelayURL)
		proxy.Replay()
	})
	w.Step("on a second node", func() {
		w.StartSluice(strings.Fields("serve --host 127.0.0.1 --admin off --history 1MiB --port " + secondNodePort + " " + n.second)...)
		l.await(secondNodeURL)
		runClaude("shop") // follows the replay in the log, so a double count would show by now
		l.await(secondNodeURL)
		l.await(agenttest.RelayURL)
		everything := []string{"usage", "--by", "day,fleet,project,person,agent,model", "--json", "--url"}
		if a, b := w.Sluice(append(everything, agenttest.RelayURL)...), w.Sluice(append(everything, secondNodeURL)...); a != b {
			w.Errorf("the nodes differ:\n%s\n%s", a, b)
		}
	})
}

// trim publishes until the log has dropped every event that reports usage.
func trim(w *agenttest.World, export string) {
	w.Helper()
	holdsUsage := func() bool { return strings.Contains(w.Shell(export+" || true"), aep.TypeUsage) } // a trim may overtake it
	if !holdsUsage() {
		w.Fatal("the log has no usage before the trim")
	}
	var seq uint64
	w.Await("the trim", func() bool {
		var events []string
		for range 4 { // an eighth of the log, so that the log does not outrun the checkpoint (R1600)
			pad := make([]byte, 24<<10)
			_, _ = rand.Read(pad) // it never fails
			events = append(events, relaytest.Event{Session: "filler", Seq: seq, Data: fmt.Sprintf(`{"pad":%q}`, base64.StdEncoding.EncodeToString(pad))}.JSON())
			seq++
		}
		w.Write("filler.ndjson", relaytest.NDJSON(events...))
		w.Sluice("emit", "filler.ndjson")
		return !holdsUsage()
	})
	if !strings.Contains(w.Shell(export), "filler") {
		w.Fatal("the log cannot be read")
	}
}

func asksForTitle(r scriptmodel.Request) bool {
	return strings.HasSuffix(r.Path, "/responses") && strings.Contains(r.Body, codexTitlePrompt)
}

// spent is what an agent has used in a project.
type spent struct {
	input, output, withoutCost int
	dollars                    float64
}

// ledger holds what the model has reported, by project and agent.
type ledger struct {
	w      *agenttest.World
	want   map[string]spent
	booked int // requests
}

// record adds the requests since the last call, which cost that much by the agent's own account.
// Codex's request for a title has no project.
func (l *ledger) record(project, agent string, dollars float64) {
	requests := l.w.Model.Requests()
	for _, r := range requests[l.booked:] {
		row := project + " " + agent
		if asksForTitle(r) {
			row = " " + agent
		}
		s := l.want[row]
		s.input += r.Usage.Input
		s.output += r.Usage.Output
		if dollars == 0 {
			s.withoutCost += r.Usage.Input + r.Usage.Output
		}
		l.want[row] = s
	}
	s := l.want[project+" "+agent]
	if s.input == 0 {
		l.w.Fatalf("%s has not used the model", agent)
	}
	s.dollars += dollars
	l.want[project+" "+agent] = s
	l.booked = len(requests)
}

// await waits until "sluice usage" gives exactly the ledger's rows.
func (l *ledger) await(url string) {
	l.w.Helper()
	poll.NoError(l.w.T, func() error {
		out, err := l.w.TrySluice("usage", "--url", url, "--by", "project,agent", "--json")
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		var answer struct {
			Rows []struct {
				Project, Agent string
				Input          int `json:"input_tokens"`
				Output         int `json:"output_tokens"`
				WithoutCost    int `json:"tokens_without_cost"`
				Cost           map[string]float64
			}
		}
		if err := json.Unmarshal([]byte(out), &answer); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		got := map[string]spent{}
		for _, r := range answer.Rows {
			got[r.Project+" "+r.Agent] = spent{r.Input, r.Output, r.WithoutCost, r.Cost["USD"]}
		}
		if !maps.EqualFunc(got, l.want, sameSpending) {
			return fmt.Errorf("%s has %+v, want %+v", url, got, l.want)
		}
		return nil
	})
}

func sameSpending(a, b spent) bool {
	return a.input == b.input && a.output == b.output && a.withoutCost == b.withoutCost && math.Abs(a.dollars-b.dollars) < 1e-5
}
