// Scenarios for sessions that come from OpenTelemetry.
import assert from "node:assert/strict";
import { connect } from "./agent.mjs";
import { until } from "./setup.mjs";
import { awaitText, button, checkAccessible, openBoard, press, row } from "./tab.mjs";

const start = Date.now() - 60_000;
let clock = start * 1000;

/** Publishes as the relay does for an export. @param {string} session @param {[string, number, object?][]} events type, second and data */
async function report(session, events) {
	const emitter = await connect();
	for (const [type, second, data] of events) {
		emitter.send({
			aep: "0.1", id: crypto.randomUUID(), type, time: new Date(start + second * 1000), source: "aep://ci/agent/coder", agent: "coder",
			session, run: "r1", seq: (clock += 1000), sluiceproject: "shop", data,
		});
	}
	await emitter.flush();
}

const usageType = "x.sluice.usage.reported";

/** @param {number} total */
const usage = (total) => ({ "gen_ai.request.model": "m1", "gen_ai.usage.input_tokens": total * 1000, cost: { total, currency: "USD" } });

// Covers R1240, R1245 and R1246.
export async function sessionsThatOnlyReport() {
	await report("alone.otel", [
		[usageType, 1, usage(1)],
		["tool.requested", 3, { tool: { name: "Read", call_id: "c1" } }],
		["tool.completed", 5, { tool: { name: "Read", call_id: "c1" } }],
		["tool.completed", 6, { tool: { name: "Bash", call_id: "c2" }, duration_ms: 4000 }],
		[usageType, 7, usage(1)],
		[usageType, 8, usage(2)],
		["run.started", 0],
		["run.finished", 8],
	]);
	await report("both.otel", [[usageType, 1, usage(10)], [usageType, 2, usage(20)]]);
	const agent = await connect();
	const first = agent.start("both");
	first.emit(usageType, usage(10));
	await agent.flush();
	const page = await openBoard();
	await awaitText(row(page, "alone.otel"), "Idle");
	await awaitText(row(page, "both"), "$30.00");
	await awaitText(page.locator("#usage-month"), "$34.00");
	await awaitText(page.locator("#fleet-count"), /^2 sessions$/);

	first.emit("session.ended");
	agent.start("both.2").emit(usageType, usage(5));
	await awaitText(row(page, "both.2"), "$20.00");
	await press(row(page, "both.2").getByRole("link"));
	await button(page, "Stop").waitFor();
	await press(page.getByRole("link", { name: "both.otel" }));
	await awaitText(page, "2 model requests");

	await page.evaluate(() => (location.hash = "session=alone.otel&fleet=blue"));
	await until(async () => (await page.locator("#entries .entry").count()) === 6);
	const entries = await page.locator(".part > .entry").allInnerTexts();
	assert.deepEqual(entries.map((text) => text.replace(/^[\d:]{8}/, "").replace(/\s+/g, " ").trim()), [
		"Run started", "Model request m1 · 1K tokens · $1.00", "Bash done · 4 s", "Read done · 2 s", "2 model requests m1 · 3K tokens · $3.00", "Run finished 8 s",
	]);
	assert.equal(await button(page, "Stop").count(), 0);
	await checkAccessible(page);
}
