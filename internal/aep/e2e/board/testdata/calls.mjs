// Scenarios for what a call shows, and for what it costs to draw.
import assert from "node:assert/strict";
import { connect, permission } from "./agent.mjs";
import { until } from "./setup.mjs";
import { awaitText, button, card, checkAccessible, openBoard } from "./tab.mjs";

/** @import {Page} from "./tab.mjs" */
/** @typedef {ReturnType<Awaited<ReturnType<typeof connect>>["start"]>} Session */

/** Publishes a call and its end. @param {Session} session @param {string} name @param {unknown} args @param {object} end */
function call(session, name, args, end, type = "tool.completed") {
	const tool = { name, call_id: crypto.randomUUID() };
	session.emit(type, { tool, ...end }, { cause: session.emit("tool.requested", { tool, args }) });
}

/** Unfolds a call, and returns its texts by the names of their folds. @param {Page} page @param {string} name */
async function unfold(page, name) {
	const item = page.locator("#entries .tool", { has: page.getByText(name, { exact: true }) });
	await item.waitFor();
	/** @type {Record<string, string | null>} */
	const texts = { line: await item.locator("> .command").textContent() };
	for (const fold of await item.locator("details").all()) {
		await fold.locator("summary").click();
		texts[await fold.locator("summary").innerText()] = await fold.locator("pre").textContent();
	}
	return texts;
}

/** @param {unknown} value */
const json = (value) => JSON.stringify(value, null, 2);

export async function aCallUnfoldsToAllThatItHas() {
	const agent = await connect();
	const session = agent.start("s1");
	const request = { method: "DELETE", url: "https://shop.example/orders/1182", body: { note: "duplicate" } };
	const refund = { value: 120, currency: "EUR", state: "refund declined" };
	call(session, "http_request", request, { result: refund });
	const upload = { path: "terms.txt", content: "New terms\n", public: true };
	call(session, "upload", upload, { result: { stored: false } });
	const poll = { questions: ["Why?"], recipients: "all" };
	const sent = { content: [{ type: "text", text: "Sent." }], isError: true };
	call(session, "poll", poll, { result: sent });
	call(session, "count", 7, { result: { type: "json", value: 0 } });
	call(session, "Bash", { command: "ls" }, { result: { stdout: "cart.go\n", stderr: "", interrupted: false } });
	await agent.flush();
	const page = await openBoard("token=secret-blue&session=s1");
	assert.deepEqual(await unfold(page, "http_request"), { line: `DELETE ${request.url}`, Arguments: json(request), Output: json(refund) });
	assert.deepEqual(await unfold(page, "upload"), { line: "terms.txt", Arguments: json(upload), Change: "+New terms\n", "Whole result": json({ stored: false }) });
	assert.deepEqual(await unfold(page, "poll"), { line: "", Arguments: json(poll), Output: "Sent.", "Whole result": json(sent) });
	assert.deepEqual(await unfold(page, "count"), { line: "7", Output: json({ type: "json", value: 0 }) });
	assert.deepEqual(await unfold(page, "Bash"), { line: "ls", Output: "cart.go" });
	await checkErrors(page, session);
	await checkAccessible(page);
	await checkLongIntegers();
}

/** @param {Page} page @param {Session} session */
async function checkErrors(page, session) {
	const error = { message: "Request failed", status: 402, body: { code: "expired" } };
	call(session, "charge", {}, { error: "card\ndeclined" }, "tool.failed");
	call(session, "post", {}, { error }, "tool.failed");
	call(session, "validate", {}, { error: ["no name"] }, "tool.failed");
	await page.locator("[data-outcome=failed]", { hasText: "validate" }).waitFor();
	assert.deepEqual([await unfold(page, "charge"), await unfold(page, "post"), await unfold(page, "validate")], [
		{ line: "", Output: "card\ndeclined" },
		{ line: "", "Whole error": json(error) },
		{ line: "", "Whole error": json(["no name"]) },
	]);
	await awaitText(page.locator("#entries .detail"), "card declined");
}

/** Covers R3811, for a call that is read and for one that comes live. */
async function checkLongIntegers() {
	const id = "1234567890123456789";
	const agent = await connect();
	agent.send = (message) => agent.socket.send(JSON.stringify(message).replaceAll(`"${id}"`, id));
	const session = agent.start("s3");
	call(session, "read", { id }, { result: id });
	await agent.flush();
	const page = await openBoard("token=secret-blue&session=s3");
	assert.deepEqual(await unfold(page, "read"), { line: `{"id":${id}}`, Output: id });
	call(session, "live", [id], { result: { id } });
	await page.locator("[data-outcome=done]", { hasText: "live" }).waitFor();
	assert.deepEqual(await unfold(page, "live"), { line: `[${id}]`, Output: `{\n  "id": ${id}\n}` });
}

export async function outputLosesOnlyItsColours() {
	const agent = await connect();
	const session = agent.start("s1");
	/** @param {string} text */
	const red = (text) => `\x1b[1;38:5:9m${text}\x1b[0m`;
	const spelled = "echo \\u001b[1;38:5:9mx\\u001b[0m";
	const stdout = `got ${red("10")}\n\x1b[01;31m\x1b[Kmatch\x1b(B\x1b[m\n\x1b[2J\x1b[Kgone\r\b\x07.`;
	call(session, "Bash", { command: `echo ${red("x")}` }, { result: { stdout } });
	call(session, "lint", {}, { result: { report: red("2 faults") } });
	call(session, "build", {}, { error: { message: `${red("error")}:\nno main` } }, "tool.failed");
	session.emit("run.failed", { error: { message: `${red("fatal")}: no disk` } });
	const question = agent.start("s2").ask(permission(`echo ${red("x")}`));
	await agent.flush();
	const page = await openBoard("token=secret-blue&session=s1");
	assert.deepEqual(await unfold(page, "Bash"), { line: spelled, Output: "got 10\nmatch\n\\u001b[2J\\u001b[Kgone\\u000d\\u0008\\u0007." });
	assert.equal((await unfold(page, "lint")).Output, json({ report: "2 faults" }));
	assert.equal((await unfold(page, "build")).Output, "error:\nno main");
	await awaitText(page.locator("#entries .detail"), "error: no main");
	await awaitText(page.locator("#entries"), "Fatal: no disk");
	await awaitText(page.locator("#session-failure"), "Fatal: no disk");
	await page.getByRole("link", { name: "All sessions" }).click();
	await awaitText(page.locator("#runs"), "Fatal: no disk");
	assert.equal(await card(page, question).locator(".command").textContent(), spelled);
}

export async function aRestartEndsTheOldWork() {
	const agent = await connect();
	const killed = agent.start("s1", { epoch: 1 });
	killed.emit("delegation.subagent.started", { agent_type: "Explore" });
	killed.emit("tool.requested", { tool: { name: "Bash", call_id: "c1" } });
	killed.emit("progress.status", { phase: "paused" }, { subject: "paused" });
	await agent.flush();
	const page = await openBoard("token=secret-blue&session=s1");
	/** Waits for the outcomes of all subagents and calls. @param {string} want */
	const awaitOutcomes = (want) => until(async () => {
		const outcomes = await page.locator("#entries [data-outcome]").evaluateAll((items) => items.map((item) => item.dataset.outcome));
		return outcomes.join(" ") === want;
	});
	/** @param {string} run */
	async function wantStop(run) {
		await button(page, "Stop").click();
		assert.equal((await agent.nextCommand()).run, run);
	}
	let seq = 0;
	/** @param {number} epoch @param {string} type @param {string} [run] @param {object} [data] */
	const emit = (epoch, type, run, data) => killed.emit(type, data, { epoch, run, seq: seq++ });
	await awaitOutcomes("running paused");
	await button(page, "Resume").waitFor();

	emit(2, "session.started");
	await awaitOutcomes("none none");
	await button(page, "Pause").waitFor();
	await page.locator("#stop").waitFor({ state: "hidden" });

	// A hand-over brings back the run, but not the pause.
	emit(2, "progress.status", "r1");
	await awaitOutcomes("running running");
	await wantStop("r1");

	emit(3, "session.started");
	emit(3, "control.rejected", "r1", { reason: "refused" });
	emit(3, "run.started", "r2");
	emit(3, "tool.requested", "r2", { tool: { name: "Bash", call_id: "c1" } });
	await awaitOutcomes("none none running");
	await page.reload();
	await awaitOutcomes("none none running");
	await wantStop("r2");

	// A program may give each of its runs the same name.
	emit(4, "session.started");
	emit(4, "run.started", "r2");
	emit(4, "tool.requested", "r2", { tool: { name: "Read", call_id: "c2" } });
	await awaitOutcomes("none none none running");
	emit(4, "run.failed", "r2", { error: { message: "no disk" } });
	await awaitText(page.locator("#session-failure"), "No disk");
	await page.getByRole("link", { name: "All sessions" }).click();
	await awaitText(page.locator("#runs"), "No disk");
}

export async function aLongPageCostsNoMore() {
	const agent = await connect();
	const session = agent.start("s1");
	await agent.flush();
	const page = await openBoard("token=secret-blue&session=s1");
	const devtools = await page.context().newCDPSession(page);
	await devtools.send("Profiler.enable");
	await devtools.send("Profiler.startPreciseCoverage", { callCount: true });
	let calls = 0;
	/** @param {number} n */
	async function work(n) {
		for (let i = 0; i < n; i++) call(session, "Bash", { command: `step ${++calls};` }, { result: "ok" });
		await until(() => page.evaluate((last) => new RegExp(`done.*step ${last};`).test([...document.querySelectorAll("#entries .tool")].at(-1)?.textContent ?? ""), calls));
	}
	/** Counts the board's function calls for a new tool call. The least is the one without another redraw. */
	async function cost() {
		const counts = [];
		for (let i = 0; i < 5; i++) {
			await devtools.send("Profiler.takePreciseCoverage");
			await work(1);
			const { result } = await devtools.send("Profiler.takePreciseCoverage");
			const functions = result.filter(({ url }) => url.includes("/board/")).flatMap((script) => script.functions);
			counts.push(functions.reduce((sum, { ranges }) => sum + ranges[0].count, 0));
		}
		return Math.min(...counts);
	}
	await work(20);
	const short = await cost();
	for (let i = 0; i < 12; i++) await work(198);
	const long = await cost();
	assert(short > 0 && long <= 3 * short, `a call costs ${short} function calls at first, and ${long} later`);

	// The browser's own work is bounded by the size of a part, unless a counter makes it go through the page.
	assert(await page.locator(".part").evaluateAll((parts) => parts.every((part) => part.childElementCount <= 50 && getComputedStyle(part).contain === "content")));
	const counting = await page.locator(".part:last-child *").evaluateAll((all) => all.filter((one) => {
		const { counterIncrement, counterReset } = getComputedStyle(one);
		return one.matches("ol, ul, li") || counterIncrement !== "none" || counterReset !== "none";
	}).map((one) => one.tagName));
	assert.deepEqual(counting, []);
}
