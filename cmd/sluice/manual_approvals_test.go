package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
)

const (
	approvalsAccess = `grant = [
  { name = "worker", token = "worker", may = ["publish", "observe"] },
  { name = "ada", token = "ada", may = ["observe", "control"] },
]`
	approvalsServe = "chmod 600 access.toml; unset AEP_TOKEN; SLUICE_HISTORY=64MiB exec sluice serve --surfaces aep --access access.toml"
	approvalsShop  = `import { existsSync, readFileSync, writeFileSync } from "node:fs";
const triedAt = (key) => existsSync(key + ".tried") ? Number(readFileSync(key + ".tried", "utf8")) : null;
export const findUnpaid = (key) => key.startsWith("refund-") && !existsSync(key) && { euros: 120, triedAt: triedAt(key) };
export const listUnpaid = () => ["refund-7"].filter(findUnpaid);
export function markTried(key) {
	if (!existsSync(key + ".tried")) writeFileSync(key + ".tried", String(Date.now()));
	return triedAt(key);
}
export const markPaid = (key) => writeFileSync(key, "");
export const pay = (request, { idempotencyKey }) => console.log("paying", request.euros, "under", idempotencyKey);`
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
	r.StartScript("sluice tail --since all", "Pay refund-7?")
	r.RunScript(`AEP_TOKEN=ada sluice control respond --yes --session refund-7 --values '{"euros":80}'`)
	r.Await("paying 80", asker)

	// Neither the worker nor the relay that were asked see the answer.
	refund("refund-7", "pending")
	if out := r.Run(example("Missed wake-ups", "js")); strings.Contains(out, "refund-7") {
		t.Errorf("the sweep has not skipped an open question:\n%s", out)
	}
	r.Save("refund.mjs", strings.Replace(example("A kept question", "js").Text, `["ada"]`, `["ada", "bob"]`, 1))
	r.Run(example("Missed wake-ups", "js"))
	r.Await("refund-7 pending", r.Last)
	r.Serve(approvalsServe)
	answer("refund-7", "allow")
	r.Run(example("Missed wake-ups", "js"))
	r.Await("paying 120 under refund-7\nrefund-7 paid", r.Last)
	if again := r.Run(example("Missed wake-ups", "js")); strings.Contains(again, "paying") {
		t.Errorf("a paid refund is paid again:\n%s", again)
	}
	r.Run(example("Who approved what", "sh"))
	r.Await(regexp.MustCompile(`2027-\S+ \S+`).ReplaceAllString(example("Who approved what", "text").Text, "..."), r.Last)

	// A worker has died before markPaid: just now, and long ago.
	r.RunScript("rm refund-7")
	refund("refund-7", "paying 120 under refund-7\npaid")
	r.RunScript("rm refund-7; echo 1 >refund-7.tried")
	refund("refund-7", "check by hand")

	// The approver has left since. Only a refund that was never tried may be asked anew.
	r.Save("refund.mjs", strings.Replace(example("A kept question", "js").Text, `["ada"]`, `["bob"]`, 1))
	refund("refund-7", "check by hand")
	r.RunScript("rm refund-7.tried")
	refund("refund-7", "differs")
	r.Save("refund.mjs", example("A kept question", "js").Text)
	r.Save("refund-7", "")

	stop := r.Start(example("Wake a worker", "js"))
	follower := r.Last
	r.Await("refund-7 nothing to pay", follower) // an old wake-up
	refund("refund-8", "pending")
	answer("refund-8", "allow")
	r.Await("paying 120 under refund-8\nrefund-8 paid", follower)
	stop()

	r.Start(manual.Example{Language: "js", Text: approvalsWebhook, Argument: "listening"})
	webhook := r.Last
	refund("refund-9", "pending")
	r.RunScript(`curl -fsS http://127.0.0.1:8000/wake -d '{"type":"attention.answered","sluicekey":"refund-9"}'`)
	r.Await("webhook refund-9 pending", webhook)
	answer("refund-9", "deny")
	r.RunScript(strings.TrimSpace(example("Wake a worker", "sh").Text) + " --since all --no-follow")
	r.Await("webhook refund-9 denied", webhook)
}

// approverInPage signs in, answers two questions, and tries to ask and withdraw with a token that
// may. The web server logs what it has seen.
const approverInPage = `<script>
window.prompt = () => "ada";
window.alert = (text) => fetch("/?alert=" + text);
const until = async (find) => { while (!find()) await new Promise((done) => setTimeout(done, 20)); return find(); };
const lineOf = (key) => [...document.querySelectorAll("p")].find((line) => line.textContent.startsWith(key));
(async () => {
	for (const [key, button] of [["refund-1", 0], ["refund-2", 1]]) {
		(await until(() => lineOf(key))).querySelectorAll("button")[button].click();
		await until(() => lineOf(key).textContent.endsWith("accepted"));
	}
	const url = "http://127.0.0.1:8787/questions";
	const headers = { Authorization: "Bearer worker" };
	const body = JSON.stringify({ session: "refunds", key: "forged", agent: "a", taker: "t", data: { kind: "permission", prompt: "?" } });
	const statuses = [];
	for (const [query, request] of [
		["", { headers }], ["", { method: "POST", headers, body }], ["?access_token=worker", { method: "POST", body }],
		["?session=refunds&key=refund-3", { method: "DELETE", headers }],
	]) statuses.push(await fetch(url + query, request).then(({ ok }) => ok, () => false));
	const lines = [...document.querySelectorAll("p")].map((line) => line.textContent.replace(/\W+/g, "_"));
	await fetch("/?" + [...lines, ...statuses].join() + ";");
})();
</script>`

func TestManualClientsApprovalPage(t *testing.T) {
	nodetest.Chromium(t)
	page := manual.ExampleUnder(t, "approvals.md", "A page of your own", "html").Text
	r := manual.NewRunner(t, "AEP_TOKEN=worker")
	r.Save("access.toml", approvalsAccess)
	r.Serve(approvalsServe)
	ask := manual.Example{Language: "js", Text: `import { connect } from "@sluice-relay/client";
		await using sluice = connect();
		const session = sluice.session("refunds");
		for (const key of ["refund-0", "refund-1", "refund-2", "refund-3"]) {
			console.log(key, await session.ask("<b>Pay?", { key, wait: false }).then(({ option }) => option, ({ reason }) => reason));
		}
		await using ada = connect({ token: "ada" });
		for (const { question_session: own } of (await ada.approvals({ key: "refund-0", state: "open" })).approvals) {
			let question;
			while (!question) question = (await ada.sessions({ filter: { session: own } })).sessions[0]?.questions?.[0];
			await ada.command(own, "control.attention.respond", { answer: { option: "allow" } }, { question });
		}
		await session.withdraw("refund-0");
		console.log((await sluice.approvals()).approvals.length, "records");`}
	r.Run(ask)
	r.Save("index.html", page+approverInPage)
	r.Start(manual.ExampleUnder(t, "reading.md", "In a browser", "sh"))
	nodetest.OpenPage(t, r.Rewrite("http://shop.example:8000/"))
	r.Await(";", r.Last)
	r.Await("refund_0_b_Pay_withdrawn_answered_by_ada\nrefund_3_b_Pay_open_allowdeny\nrefund_2_b_Pay_deny_accepted\nrefund_1_b_Pay_allow_accepted\n,true,false,false,false;", r.Last)
	r.Run(ask)
	r.Await("refund-1 allow\nrefund-2 deny\nrefund-3 pending\n4 records", r.Last)
}
