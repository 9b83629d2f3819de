package clients

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
)

// goMain is what the page leaves out of its functions in Go.
const goMain = `package main
import ("context"; "fmt"; "log"; "os"; "github.com/sluice-relay/sluice/engine/client")
func main() {
	sluice, err := client.Connect(client.Options{})
	if err == nil && os.Args[1] == "Follow" {
		err = watch(context.Background(), sluice)
	} else if err == nil {
		err = deploy(context.Background())
	}
	if err != nil {
		log.Fatal(err)
	}
}
`

// example starts the block under a heading of a page, with alice's invitation.
func (m *team) example(page, heading string) *process.Process {
	t := m.t
	t.Helper()
	block := func(heading, language string) string {
		return manual.ExampleUnder(t, page, heading, language).Text
	}
	var command []string
	switch m.client {
	case "go":
		program := filepath.Join(m.home, "example")
		if _, err := os.Stat(program); err != nil {
			source := m.write("example.go", goMain+block("Publish and ask", "go")+block("Follow", "go"))
			if out, err := exec.Command("go", "build", "-pgo=off", "-ldflags=-s", "-o", program, source).CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
		}
		command = []string{program, heading}
	case "node", "bun":
		module, err := filepath.Abs("../../../engine/client/js/client.mjs")
		must(t, err)
		command = []string{m.client, m.write(heading+".mjs", strings.Replace(block(heading, "js"), "@sluice-relay/client", module, 1))}
	default:
		command = []string{"python3", "-B", "-u", "-c", block(heading, "python")}
	}
	p, err := process.Start(process.Command(command[0], command[1:], m.environment("AEP_TOKEN="+invitation("alice", m.url))...))
	must(t, err)
	t.Cleanup(p.Kill)
	return p
}

func awaitOutput(t *testing.T, p *process.Process, want string) {
	t.Helper()
	poll.Within(poll.Patience, func() bool { return !p.Alive() || strings.Contains(p.Tail(), want) })
	if !strings.Contains(p.Tail(), want) {
		t.Fatalf("the example does not print %q:\n%s", want, p.Tail())
	}
}

// An example must also end by itself, so a closed client leaves nothing running (R2754).
func TestTheManualsExamplesWork(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		if team.client == "asyncio" {
			t.Skip("the page shows the blocking form")
		}
		team.start()
		asker := team.example("clients.md", "Publish and ask")
		question := team.await("deploy-42", "attention.requested")
		team.dial(machine.people["carol"].Token, "deploy-42").answer(question, `{"option":"allow"}`)
		must(t, asker.AwaitExit())
		awaitOutput(t, asker, "allowed by carol")
		team.await("deploy-42", "session.ended")
		awaitOutput(t, team.example("clients.md", "Follow"), "deploy-42 attention.resolved")

		if team.client == "node" || team.client == "bun" {
			agent := team.example("clients.md", "Commands")
			must(t, agent.AwaitExit())
			awaitOutput(t, agent, "alice wants 3 replicas")

			awaitOutput(t, team.example("reference/client-libraries.md", "Project, person and cost"), "shop alice 1200 0.02")
			awaitOutput(t, team.example("clients.md", "Stream text"), "Hello, world.")

			awaitOutput(t, team.example("clients.md", "Follow work that you start"), "job-1 session.started\njob-2 session.started")
			awaitOutput(t, team.example("clients.md", "Watch sessions"), "job-2")

			must(t, team.example("reference/client-libraries.md", "Several workers").AwaitExit())
			for turn, e := range team.wantTypes("chat-7", "session.started", "session.started", "session.started") {
				if e.Epoch != int64(turn) || e.Source != "aep://shop/agent/chat" {
					t.Errorf("turn %d begins with %s", turn, e.text)
				}
			}
		}
	})
}
