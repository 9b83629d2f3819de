package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
)

const (
	approvalsAccess = `grant = [
  { name = "worker", token = "worker", may = ["publish", "observe"] },
  { name = "ada", token = "ada", may = ["observe", "control"] },
]`
	approvalsServe = "chmod 600 access.toml; unset AEP_TOKEN; SLUICE_HISTORY=64MiB exec sluice serve --surfaces aep --access access.toml"
	approvalsShop  = `import { existsSync, writeFileSync } from "node:fs";
export const findUnpaid = (key) => key.startsWith("order-") && !existsSync(key) && { euros: 120 };
export const markPaid = (key) => writeFileSync(key, "");
export const pay = (order, { idempotencyKey }) => console.log("paying", order.euros, "under", idempotencyKey);`
	approvalsWebhook = `import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { refund } from "./refund.mjs";
createServer(async (request, response) => {
	const event = await json(request);
	console.log("webhook", event.sluicekey, await refund(event.sluicekey));
	response.end();
}).listen(8000, "127.0.0.1", () => console.log("listening"));`
)

func TestManualApprovals(t *testing.T) {
	t.Parallel()
	example := func(heading, language string) manual.Example {
		return manual.ExampleUnder(t, "approvals.md", heading, language)
	}
	r := manual.NewRunner(t, "AEP_TOKEN=worker")
	r.Save("access.toml", approvalsAccess)
	r.Save("shop.mjs", approvalsShop)
	r.Save("refund.mjs", example("A kept question", "js").Text)
	r.Serve(approvalsServe)
	refund := func(key, want string) {
		t.Helper()
		r.Run(manual.Example{Language: "js", Text: `import { refund, sluice } from "./refund.mjs";
			console.log(await refund("` + key + `")); await sluice.close();`})
		r.Await(want, r.Last)
	}
	answer := func(key, option string) {
		t.Helper()
		open := r.RunScript("sluice approvals --state open --json | grep " + key)
		session := regexp.MustCompile(`sluice-question-\w+`).FindString(open)
		r.RunScript("AEP_TOKEN=ada sluice control respond --yes --option " + option + " --session " + session)
	}

	r.Start(example("An ordinary question", "js"))
	asker := r.Last
	r.StartScript("sluice tail --since all", "attention.requested")
	r.RunScript("AEP_TOKEN=ada sluice control respond --yes --option allow --session deploy-42")
	r.Await("allowed by ada", asker)

	r.Start(example("Let the approver change an amount", "js"))
	asker = r.Last
	r.StartScript("sluice tail --since all", "Refund order-7?")
	r.RunScript(`AEP_TOKEN=ada sluice control respond --yes --session order-7 --values '{"euros":80}'`)
	r.Await("paying 80", asker)

	// Neither the worker nor the relay that were asked see the answer.
	refund("order-7", "pending")
	r.Serve(approvalsServe)
	answer("order-7", "allow")
	r.Run(example("Missed wake-ups", "sh"))
	r.Await("paying 120 under order-7\norder-7 paid", r.Last)
	if again := r.Run(example("Missed wake-ups", "sh")); strings.Contains(again, "paying") {
		t.Errorf("a taken answer is still listed:\n%s", again)
	}
	r.Run(example("Who approved what", "sh"))
	r.Await(regexp.MustCompile(`2027-\S+ \S+`).ReplaceAllString(example("Who approved what", "text").Text, "..."), r.Last)

	stop := r.Start(example("Wake a worker", "js"))
	follower := r.Last
	r.Await("order-7 nothing to pay", follower) // an old wake-up
	refund("order-8", "pending")
	answer("order-8", "allow")
	r.Await("paying 120 under order-8\norder-8 paid", follower)
	stop()

	r.Start(manual.Example{Language: "js", Text: approvalsWebhook, Argument: "listening"})
	webhook := r.Last
	refund("order-9", "pending")
	r.RunScript(`curl -fsS http://127.0.0.1:8000/wake -d '{"type":"attention.answered","sluicekey":"order-9"}'`)
	r.Await("webhook order-9 pending", webhook)
	answer("order-9", "deny")
	r.RunScript(strings.TrimSpace(example("Wake a worker", "sh").Text) + " --since all --no-follow")
	r.Await("webhook order-9 denied", webhook)
}

func TestTheReadmesApprovalOutlivesItsWorker(t *testing.T) {
	t.Parallel()
	worker := manual.ExampleUnder(t, "../README.md", "An approval that outlives its worker", "js")
	worker.Argument = "" // it prints nothing while it waits
	r := manual.NewRunner(t, "AEP_TOKEN=worker")
	r.Save("access.toml", approvalsAccess)
	r.Serve(approvalsServe)

	kill := r.Start(worker)
	r.StartScript("sluice tail --since all", "attention.requested")
	kill()
	r.RunScript("AEP_TOKEN=ada sluice control respond --yes --option allow --session refunds")
	r.Run(worker)
	r.Await("allowed by ada", r.Last)

	r.Start(worker)
	r.Await("reason: 'taken'", r.Last)
}
