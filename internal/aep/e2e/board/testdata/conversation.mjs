// Scenarios for a session's page, and for the agent's words on a card.
import assert from "node:assert/strict";
import { connect, permission } from "./agent.mjs";
import { checkQuestionLeads } from "./looks.mjs";
import { until } from "./setup.mjs";
import { awaitText, button, card, checkAccessible, openBoard } from "./tab.mjs";

/** @import {Page} from "./tab.mjs" */
/** @typedef {ReturnType<Awaited<ReturnType<typeof connect>>["start"]>} Session */

const replied = "x.sluice.message.replied";
const script = "<img src=x onerror=alert(1)>";
const warning = "This also deletes the uncommitted fixtures.";

/** Requests a call, as the adapter does. @param {Session} session @param {string} name @param {object} args */
function request(session, name, args) {
	const tool = { name, call_id: crypto.randomUUID() };
	const id = session.emit("tool.requested", { tool, args_redacted: args });
	return {
		id,
		/** @param {object} data */
		end: (data, type = "tool.completed", members = {}) => session.emit(type, { tool, ...data }, { cause: id, ...members }),
		/** @param {object} data */
		ask: (data) => session.emit("attention.requested", data, { cause: id }),
	};
}

/** @param {Page} page @param {string} text */
const call = (page, text) => page.locator(".part > .tool", { hasText: text });

async function openSession() {
	const page = await openBoard("token=secret-blue&session=s1");
	await page.setViewportSize({ width: 390, height: 844 });
	return page;
}

export async function sessionIsAConversation() {
	const agent = await connect();
	const session = agent.start("s1");
	session.emit("run.started", { prompt: "Add tax to the cart" });
	const tests = request(session, "Bash", { command: "make test" });
	session.emit(replied, { text: "I will run the **tests** first.", before: tests.id });
	tests.end({ result_redacted: { stdout: `FAIL half_cent\n${script}\u202e\n`, stderr: "1 failed" }, duration_ms: 2100 });
	const edit = request(session, "Edit", { file_path: "cart.go", old_string: "func total() {\n\treturn sum\n}", new_string: "func total() {\n\treturn sum + tax\n}" });
	edit.end({ result_redacted: {} });
	request(session, "Write", { file_path: "rate.txt", content: "19\n" }).end({ result_redacted: { structuredPatch: [{ lines: ["-16", "+19"] }] } });
	const patch = request(session, "apply_patch", { command: "*** Begin Patch\n*** Add File: notes.md\n+Tax is new.\n*** End Patch" });
	patch.end({ error: { message: "No such folder:\ndocs" } }, "tool.failed");
	request(session, "ExitPlanMode", { plan: "# Steps\n\n| Step | Risk |\n|---|---|\n| Drop `orders` | high |" }).end({});
	const long = request(session, "Bash", { command: `echo ${"x ".repeat(200)}&& rm tail` });
	session.resolve({ id: "c1", subject: long.ask(permission("sudo echo")), data: { answer: { option: "allow" } } }, { sluiceby: "bob" });
	const summary = `Done.\n\n| File | Lines |\n|:--|--:|\n| \`a\\|b\` | 12 |\n| ${script} | 3 | ⚠️ |`;
	session.emit(replied, { text: summary });
	session.emit("run.finished", { summary });
	await agent.flush();
	const page = await openSession();
	await awaitText(page, "Run finished");
	const names = await page.locator(".part > .entry > p .what").allInnerTexts();
	assert.deepEqual(names, ["Session started", "Run started", "Prompt", "Agent", "Bash", "Edit", "Write", "apply_patch", "ExitPlanMode", "Bash", "Agent", "Run finished"]);
	assert.deepEqual(await page.locator("#entries :is(th, td)").allInnerTexts(), ["File", "Lines", "a|b", "12", script, "3", "⚠️"]);
	assert.match(await call(page, "echo x").locator(".asked").innerText(), /Allowed by bob\s+sudo echo/);

	assert.equal(await page.locator("#entries :is(.output, .diff, .plan)").count(), 0);
	for (const fold of await page.locator("#entries summary").all()) await fold.click();
	await awaitText(call(page, "echo x"), "&& rm tail");
	assert.deepEqual(await page.locator(".output").allTextContents(), [`FAIL half_cent\n${script}\\u202e\n1 failed`, "No such folder:\ndocs"]);
	assert.deepEqual(await page.locator(".removed, .added").allTextContents(), ["-\treturn sum\n", "+\treturn sum + tax\n", "-16\n", "+19\n", "+Tax is new.\n"]);
	assert.equal(await call(page, "apply_patch").locator(".command").innerText(), "notes.md");
	await page.getByRole("cell", { name: "Drop orders" }).waitFor();
	assert.equal(await page.locator("img[src=x]").count(), 0);
	await checkAccessible(page);
}

export async function callsHaveTrueOutcomes() {
	const agent = await connect();
	const session = agent.start("s1");
	const page = await openSession();
	/** @param {string} command */
	const run = (command) => request(session, "Bash", { command });
	/** @param {string} command @param {string} words */
	const expect = (command, words) => call(page, command).locator("> p .how").getByText(words, { exact: true }).waitFor();
	/** @param {string} subject @param {object} answer */
	const answer = (subject, answer) => session.resolve({ id: "c1", subject, data: { answer } });

	const deploy = run("deploy");
	await expect("deploy", "running");
	const asked = deploy.ask(permission("deploy"));
	session.emit("attention.requested", { ...permission("deploy"), expires_at: new Date(Date.now() + 9e6) }, { id: asked, cause: deploy.id });
	await expect("deploy", "waiting for an answer");
	await card(page, asked).hover();
	answer(asked, { option: "allow" });
	await expect("deploy", "running");
	await until(async () => { // a pointer does not keep the closed card
		const box = await page.locator("#questions").evaluate((list) => list.getBoundingClientRect().toJSON());
		await page.mouse.move(box.x + box.width / 2, box.y + box.height / 2, { steps: 2 });
		return card(page, asked).isHidden();
	});
	deploy.end({ status: "error", exit_code: 2, duration_ms: 540_000 }, "tool.completed", { agent: "codex" });
	await expect("deploy", "failed · exit 2");
	assert.equal(await call(page, "deploy").locator(".asked").count(), 1);

	answer(run("wipe").ask(permission("wipe")), { option: "deny" });
	answer(run("push").ask(permission("push")), { text: "Use a branch" });
	run("curl").end({ by: "policy" }, "tool.denied");
	const missed = run("reset").ask(permission("reset"));
	session.emit("attention.timeout", undefined, { subject: missed });
	await expect("reset", "not answered");
	const again = session.emit("attention.requested", { ...permission("reset"), respond_via: ["oob"] }, { cause: missed });
	await expect("reset", "waiting for an answer");

	run("compile");
	run("lint");
	session.emit("progress.status", undefined, { subject: "paused" });
	run("format");
	for (const command of ["lint", "format"]) await expect(command, "paused");
	await expect("compile", "running");
	await checkAccessible(page);
	session.emit("progress.status", undefined, { subject: "resumed" });
	await expect("lint", "running");

	await button(page, "Stop").click();
	const stop = await agent.nextCommand();
	session.accept(stop);
	session.emit("progress.status", { phase: "stopped", dialog: true }, { subject: "stopped", cause: stop.id });
	await awaitText(page, "Its terminal still shows a dialog");
	session.emit("attention.resolved", { resolution: "dismissed" }, { subject: again });
	session.emit("run.cancelled");
	session.emit("attention.answered", { answer: { option: "deny" }, via: "oob" }, { subject: again });
	for (const command of ["wipe", "push", "reset"]) await expect(command, "denied");
	await expect("curl", "denied · by a policy");
	await expect("compile", "no result");

	// A stop ends a pause, which the end of a run does not.
	session.emit("progress.status", undefined, { subject: "paused" });
	session.emit("run.finished");
	session.emit("tool.requested", { tool: { name: "Bash" }, args: { command: "held" } }, { run: "r2" });
	await expect("held", "paused");
	session.emit("run.cancelled", undefined, { run: "r2" });
	session.emit("tool.requested", { tool: { name: "Bash" }, args: { command: "free" } }, { run: "r3" });
	await expect("free", "running");
}

export async function conversationIsFollowed() {
	const agent = await connect();
	const session = agent.start("s1");
	let calls = 0;
	/** @param {number} n */
	async function work(n) {
		for (let i = 0; i < n; i++) request(session, "Bash", { command: `step ${++calls};` }).end({ result_redacted: "ok" });
		await agent.flush();
	}
	await work(120);
	const page = await openSession();
	/** @param {string} selector */
	const topOf = (selector) => page.evaluate((one) => document.querySelector(one)?.getBoundingClientRect().top ?? NaN, selector);
	// It waits for the call's end too. A locator would search the whole page at each try.
	const lastCall = () => until(() => page.evaluate((command) => {
		const last = document.querySelector("#entries > :last-child")?.lastElementChild;
		return last?.matches("[data-outcome=done]") && last.checkVisibility() && last.textContent?.includes(command);
	}, `step ${calls};`));
	const isAtEnd = async () => (await topOf("#say")) < 844 && (await topOf(".part:last-child > :last-child")) > 100;
	await lastCall();
	await work(10);
	await lastCall();
	assert(await isAtEnd());

	// Neither later nor earlier events move what she reads, also where the browser does not help.
	const top = await page.evaluate(() => {
		document.body.style.overflowAnchor = "none";
		const read = document.querySelector(".part > .entry + .entry");
		read?.setAttribute("id", "read");
		scrollTo(0, 0);
		return read?.getBoundingClientRect().top ?? NaN;
	});
	await work(10);
	await lastCall();
	await awaitText(page, "step 1;");
	assert(Math.abs((await topOf("#read")) - top) <= 1);
	await button(page, "Latest").click();
	assert(await isAtEnd());

	// Beyond 5,000 events the oldest leave, and one more event redraws one entry.
	// The page stays less than 200 events behind, or a stall that makes it reconnect would empty it (R3701).
	for (let i = 0; i < 25; i++) {
		await work(96);
		await lastCall();
	}
	assert(await isAtEnd());
	assert.match(await page.locator("#timeline-note").innerText(), /run sluice timeline/);
	const changed = await page.evaluateHandle(() => {
		const items = new Set();
		const observer = new MutationObserver((records) => records.forEach(({ target }) => items.add(target.parentElement?.closest(".part > .entry"))));
		observer.observe(document.querySelector("#entries") ?? document, { subtree: true, childList: true, attributes: true });
		return items;
	});
	await work(1);
	await lastCall();
	assert((await changed.evaluate((items) => [...items].filter(Boolean).length)) <= 1);

	session.ask(permission("make\n".repeat(80)));
	await until(async () => (await topOf(".question")) > 0);
	assert((await topOf(".question")) < 200, "a long question is not shown from its start");
}

export async function eachDayHasALine() {
	const agent = await connect();
	const at = (/** @type {string} */ time) => ({ time: `2026-03-${time}:00+09:00` });
	const session = agent.start("s1", at("02T08:00"));
	session.emit(replied, { text: "Monday, late." }, at("02T23:59"));
	session.emit(replied, { text: "Tuesday, early." }, at("03T00:01"));
	session.emit(replied, { text: "Tuesday, late." }, at("03T23:58"));
	await agent.flush();
	const page = await openBoard("token=secret-blue&session=s1", { timezoneId: "Asia/Tokyo" });
	await awaitText(page, "Tuesday, late.");
	const call = session.emit("tool.requested", { tool: { name: "Bash" }, args_redacted: { command: "make" } }, at("04T00:01"));
	await awaitText(page, "Wednesday, Mar 4, 2026");
	session.emit(replied, { text: "Before the call.", before: call }, at("04T00:02"));
	await awaitText(page, "Before the call.");
	const shown = () => page.locator("#entries :is(.day-line, .reply .said-text, .tool > .command)").allTextContents();
	const want = [
		"Monday, Mar 2, 2026", "Monday, late.", "Tuesday, Mar 3, 2026", "Tuesday, early.", "Tuesday, late.", "Wednesday, Mar 4, 2026", "Before the call.", "make",
	];
	assert.deepEqual(await shown(), want);
	await page.reload();
	await awaitText(page, "Before the call.");
	assert.deepEqual(await shown(), want);
	await checkAccessible(page);
}

export async function cardShowsLastWords() {
	const agent = await connect();
	const [prompt, late] = [agent.start("s1"), agent.start("s2")];
	prompt.emit(replied, { text: "An older message." });
	prompt.emit(replied, { text: `${warning} ${script}` });
	prompt.emit(replied, { text: "Another run's." }, { run: "r2" });
	prompt.emit(replied, { text: "Another sender's." }, { source: "aep://other/agent/coder" });
	const reset = request(prompt, "Bash", { command: "git checkout ." }).ask(permission("git checkout ."));
	prompt.emit(replied, { text: "Said afterwards." });
	const clean = request(late, "Bash", { command: "make clean" });
	const cleaning = clean.ask(permission("make clean"));
	const names = ["iOS-fixes", "release"];
	const branch = agent.start("s3").ask({ kind: "input", prompt: "Which branch?", options: names.map((id) => ({ id, label: id })) });
	const page = await openBoard();
	await awaitText(card(page, reset), "not verified");
	assert.equal(await card(page, reset).locator(".last-words .said-text").innerText(), `${warning} ${script}`);
	assert.deepEqual(await card(page, branch).locator(".options button").allInnerTexts(), names);

	assert.equal(await card(page, cleaning).locator(".last-words").count(), 0);
	late.emit(replied, { text: warning, before: clean.id });
	await awaitText(card(page, cleaning), warning);
	await checkQuestionLeads(card(page, reset));
	await checkAccessible(page);

	/** @param {string} text */
	const timesShown = async (text) => (await page.locator("main").innerText()).split(text).length - 1;
	await card(page, reset).getByRole("link").click();
	await awaitText(page.locator("#entries"), "Said afterwards.");
	for (const text of ["s1", "shop", warning, "git checkout ."]) assert.equal(await timesShown(text), 1, text);
	assert.equal((await page.locator("#inbox > .title").boundingBox())?.height, 1, "the page says Inbox twice");
	await checkAccessible(page);

	// A card keeps the name that its session had, and a closed question returns to the conversation.
	prompt.emit("x.sluice.session.titled", { title: "Harmless" });
	await awaitText(card(page, reset), "s1");
	prompt.emit("attention.resolved", { resolution: "dismissed" }, { subject: reset });
	await awaitText(page.locator("#entries"), "git checkout .");

	await page.evaluate(() => (location.hash = "session=s3"));
	await page.locator("#entries .asked", { hasText: "Which branch?" }).waitFor();
	assert.equal(await timesShown("Which branch?"), 1);
}
