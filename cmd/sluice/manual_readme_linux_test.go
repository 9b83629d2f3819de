package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
)

func TestTheReadmesApprovalOutlivesItsWorker(t *testing.T) {
	t.Parallel()
	const heading = "An approval that outlives its worker"
	up := manual.ExampleUnder(t, "../README.md", heading, "sh")
	steps := slices.DeleteFunc(manual.Examples(manual.Page(t, "../README.md")), func(e manual.Example) bool {
		return e.Heading != heading || e.Language != "js"
	})
	if len(steps) != 3 {
		t.Fatalf("the example has %d blocks of JavaScript", len(steps))
	}
	publishes := steps[0].Text
	asks := publishes + steps[1].Text
	_, report, _ := strings.Cut(steps[1].Text, "\n")
	asksWithAKey := publishes + steps[2].Text + report

	r := manual.NewRunner(t)
	r.RunAll([]manual.Example{{Mode: "serve", Text: strings.TrimSpace(up.Text) + " --no-open --port 8787", Argument: "Press Ctrl-C"}})
	events := r.StartScript("sluice tail --since all", "")
	start := func(program string) (output string, kill func()) {
		kill = r.Start(manual.Example{Language: "js", Text: program})
		return r.Last, kill
	}
	const answer = "sluice control respond --yes --session order-42 --option "

	r.Run(manual.Example{Language: "js", Text: publishes})
	r.Await("order-42 refunds session.started", events)

	output, _ := start(asks)
	r.Await("order-42 refunds attention.requested", events)
	r.RunScript(answer + "deny")
	r.Await("denied by you", output)

	_, kill := start(asksWithAKey)
	r.StartScript("until sluice approvals --state open | grep refund-7; do sleep 0.1; done", "refund-7")
	kill()
	r.RunScript(answer + "allow")
	r.Run(manual.Example{Language: "js", Text: asksWithAKey})
	r.Await("allowed by you", r.Last)

	output, _ = start(asksWithAKey)
	r.Await("reason: 'taken'", output)
}
