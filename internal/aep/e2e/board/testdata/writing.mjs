// Scenarios for what a person writes, and for what the board says of her commands.
import assert from "node:assert/strict";
import { connect, permission } from "./agent.mjs";
import { until } from "./setup.mjs";
import { awaitText, button, card, checkAccessible, isUncovered, openBoard, press, row, stopClock, whileOffline } from "./tab.mjs";

/** @import {Locator, Page} from "./tab.mjs" */

const decline = [{ id: "decline", label: "Decline" }];

/** @param {Page} page @param {string} session */
async function visit(page, session) {
	await page.evaluate((hash) => (location.hash = hash), `session=${session}`);
	await until(async () => (await page.locator("#session-id").textContent()) === session);
}

/** @param {Locator} field @param {string} value */
const awaitValue = (field, value) => until(async () => (await field.inputValue()) === value);

/** @param {Page} page */
const storedIn = (page) => page.evaluate(() => JSON.stringify(sessionStorage));

export async function typedTextStays() {
	const agent = await connect();
	const session = agent.start("s1");
	agent.start("s2");
	const fields = [{ id: "name", type: "string", label: "Name" }, { id: "sure", type: "boolean", label: "Sure" }];
	const [open, form] = [session.ask({ kind: "input", prompt: "Why?" }), session.ask({ kind: "form", prompt: "Who?", fields, options: decline })];
	const page = await openBoard("token=secret-blue&session=s1");
	const box = page.getByLabel("Message to the agent");
	/** @type {[Locator, string][]} */
	const typed = [[card(page, open).getByLabel("Answer"), "Because"], [card(page, form).getByRole("textbox", { name: "Name" }), "Ada"], [card(page, form).getByLabel("Reason"), "Later"], [box, "Go on"]];
	await press(card(page, form).getByText("Give a reason"));
	for (const [field, value] of typed) await field.fill(value);
	await card(page, form).getByLabel("Yes").check();
	await visit(page, "s2");
	assert.equal(await box.inputValue(), "");
	await visit(page, "s1");
	for (const [field, value] of typed) await awaitValue(field, value);
	assert(await card(page, form).getByLabel("Yes").isChecked());
	assert.doesNotMatch(await storedIn(page), /Ada/); // a form may ask for a password
	await page.reload();
	await awaitValue(card(page, open).getByLabel("Answer"), "Because");
	await awaitValue(box, "Go on");

	await press(button(card(page, open), "Send"));
	session.accept(await agent.nextCommand());
	await box.press("Enter");
	session.emit("x.sluice.instruction.delivered", undefined, { cause: (await agent.nextCommand()).id });
	await until(async () => !/Because|Go on/.test(await storedIn(page)));
	assert.equal(await box.inputValue(), "");

	await box.fill("Hers");
	await page.evaluate(() => (location.hash = "token=secret-green"));
	await awaitText(page.locator("#account"), "green");
	assert.doesNotMatch(await storedIn(page), /Hers/);
}

export async function undeliveredInstructionsReturn() {
	const agent = await connect();
	const session = agent.start("s1");
	agent.start("s2");
	const page = await openBoard("token=secret-blue&session=s1", { hasOwnClock: true });
	const box = page.getByLabel("Message to the agent");
	/** @param {string} text */
	async function say(text) {
		await box.fill(text);
		await box.press("Enter");
		assert.equal(await box.inputValue(), "");
		return agent.nextCommand();
	}
	const refused = await say("One");
	await box.fill("Two");
	await visit(page, "s2");
	session.emit("control.rejected", { reason: "busy" }, { cause: refused.id });
	await agent.flush();
	await visit(page, "s1");
	await awaitValue(box, "One\nTwo");
	await awaitText(page, "Refused: the agent is busy");

	const dropped = await say("Three");
	session.accept(dropped);
	session.emit("x.sluice.instruction.dropped", { reason: "cancelled" }, { cause: dropped.id });
	await awaitValue(box, "Three");

	const late = await say("Four");
	await page.clock.fastForward(10_000);
	await awaitValue(box, "Four");
	session.accept(late);
	await awaitValue(box, "");

	await say("Five");
	await page.reload();
	await awaitValue(box, "Five");
}

export async function queuedInstructionsReturn() {
	const agent = await connect();
	const session = agent.start("s1");
	const page = await openBoard("token=secret-blue&session=s1");
	const [box, result] = [page.getByLabel("Message to the agent"), page.locator("#steer-result")];
	/** Returns a function that ends the instruction. @param {string} text */
	async function queue(text) {
		await box.fill(text);
		await box.press("Enter");
		const command = await agent.nextCommand();
		session.accept(command);
		await until(async () => (await result.textContent()) === "Accepted. Waiting for the agent to act…");
		return (/** @type {string} */ outcome) => {
			session.emit(`x.sluice.instruction.${outcome}`, undefined, { cause: command.id, subject: "cancelled" });
			return agent.flush();
		};
	}
	/** @param {string} text */
	async function awaitDropped(text) {
		await awaitValue(box, text);
		await until(async () => (await result.textContent()) === "A message was dropped: cancelled. It is back in the box.");
		assert(await box.isVisible());
	}

	// After a reload, one is delivered and one is dropped.
	const [one, two] = [await queue("One"), await queue("Two")];
	await page.reload();
	await awaitText(page, "Run started");
	assert.equal(await box.inputValue(), "");
	const entry = (/** @type {string} */ words) => page.locator("#entries .entry", { hasText: words });
	await awaitText(entry("One"), "accepted");
	await one("delivered");
	await two("dropped");
	await awaitDropped("Two");
	await awaitText(entry("One"), "delivered");
	await awaitText(entry("Two"), "dropped");

	// Other tabs have only the words that the agent publishes, and that their ceiling admits.
	session.emit("x.sluice.instruction.delivered", { via: "context", text: "Mind <b>this</b>" }, { cause: "c1", sluiceby: "bob" });
	await awaitText(entry("Mind <b>this</b>"), "sent by bob");
	for (const token of ["secret-wall", "secret-guest"]) {
		const other = await openBoard(`token=${token}&session=s1`);
		await awaitText(other, "sent by bob");
		const shown = await other.locator("#entries").innerText();
		assert.deepEqual([/One|Two/.test(shown), shown.includes("Mind")], [false, token === "secret-wall"]);
		await other.close();
	}

	const three = await queue("Three");
	await whileOffline(page, () => three("delivered"));
	await awaitText(result, "Delivered.");
	assert.doesNotMatch(await storedIn(page), /One|Two|Three/);
	const four = await queue("Four");
	await whileOffline(page, () => four("dropped"));
	await awaitDropped("Four");

	// The session ends while the page is not loaded.
	const five = await queue("Five");
	const address = page.url();
	await page.goto("about:blank");
	await five("dropped");
	session.emit("session.ended");
	await page.goto(address);
	await awaitText(page.locator("#session-state"), "Ended");
	await awaitDropped("Five");
	assert(await button(page, "Say").isDisabled());
	await page.reload();
	await awaitDropped("Five");
	await box.fill("");
	await box.waitFor({ state: "hidden" });
	assert.equal(await result.textContent(), "");
}

export async function aDoubleTapOnlyPauses() {
	const agent = await connect();
	const session = agent.start("s1");
	const page = await openBoard("token=secret-blue&session=s1", { hasOwnClock: true });
	const pause = page.locator("#pause");
	await awaitText(page, "Run started");
	await stopClock(page);
	/** Lets the page's time pass until it shows something. @param {() => Promise<boolean>} isShown */
	const runUntil = (isShown) => until(() => page.clock.runFor(20).then(isShown));
	await runUntil(() => pause.isEnabled()); // the jump may cause a reconnect
	await pause.click();
	const first = await agent.nextCommand();
	session.emit("progress.status", undefined, { subject: "paused", cause: first.id, time: new Date(Date.now() - 5.5 * 3_600_000) });
	await runUntil(async () => (await pause.textContent()) === "Resume");
	await page.clock.runFor(450);
	await pause.click({ force: true });
	await page.locator("#stop").dispatchEvent("click"); // marks the end of the commands
	assert.deepEqual([first.type, (await agent.nextCommand()).type], ["control.pause", "control.cancel"]);
	await page.clock.resume();

	await awaitText(page.locator("#session-state"), /^Paused · 5\s?h/);
	await page.evaluate(() => (location.hash = ""));
	await awaitText(row(page, "s1").locator("time"), /^5\s?h/);
	await visit(page, "s1");
	await pause.click();
	session.emit("progress.status", undefined, { subject: "resumed", cause: (await agent.nextCommand()).id });
	await awaitText(page.locator("#session-state"), /^Active · \d+\s?(s|m)/);
}

export async function aMissedEndingIsRead() {
	const agent = await connect();
	const session = agent.start("s1");
	const [seen, missed] = ["a", "b"].map((target) => session.ask(permission(`make ${target}`)));
	const page = await openBoard();
	/** @type {string[]} */
	const reads = [];
	page.on("request", (request) => reads.push(request.url()));
	/** @param {string} subject @param {string} option */
	const answer = (subject, option) => session.resolve({ id: option, subject, data: { answer: { option } } }, { sluiceby: "bob" });
	await card(page, missed).locator(".ask").hover(); // keeps the closed cards
	answer(seen, "allow");
	await awaitText(card(page, seen), "Allowed by bob.");
	await whileOffline(page, () => {
		answer(missed, "deny");
		return agent.flush();
	});
	await awaitText(card(page, missed), "Denied by bob.");
	assert(!reads.some((url) => url.includes("subject") && url.includes(seen)), "an ending that the page has is read again");
}

export async function latestLeavesAFormFree() {
	const session = (await connect()).start("s1");
	for (let i = 0; i < 30; i++) session.emit("x.sluice.message.replied", { text: `Step ${i}.` });
	const fields = Array.from({ length: 14 }, (_, i) => ({ id: `f${i}`, type: "string", label: `Field ${i}` }));
	const question = session.ask({ kind: "form", prompt: "Who?", fields });
	const page = await openBoard("token=secret-blue&session=s1", { isMobile: true, width: 390 });
	const [send, latest] = [button(card(page, question), "Send"), button(page, "Latest")];
	await awaitText(page, "Step 29.");
	await page.evaluate(() => scrollTo(0, 0));
	await latest.click();
	await send.evaluate((element) => scrollBy(0, element.getBoundingClientRect().bottom - innerHeight + 16));
	await page.evaluate(() => new Promise(requestAnimationFrame)); // the scroll's event comes first
	assert(await isUncovered(send));
}

export async function pastedLinesStayLines() {
	const agent = await connect();
	agent.start("s1");
	const page = await openBoard("token=secret-blue&session=s1");
	await page.getByLabel("Message to the agent").focus();
	await page.keyboard.insertText("One\nTwo\nThree");
	await page.keyboard.press("Shift+Enter");
	await page.keyboard.insertText("Four");
	await checkAccessible(page);
	await page.keyboard.press("Enter");
	assert.deepEqual((await agent.nextCommand()).data, { text: "One\nTwo\nThree\nFour" });
}

export async function aReasonIsOfferedOnlyIfItArrives() {
	const session = (await connect()).start("s1");
	const form = { kind: "form", prompt: "Who?", fields: [{ id: "name", type: "string" }], options: decline };
	const [heard, unheard] = [session.ask(form), session.ask({ ...form, no_reason: true })];
	const page = await openBoard();
	await awaitText(card(page, heard), "Give a reason");
	await button(card(page, unheard), "Decline").waitFor();
	assert.doesNotMatch(await card(page, unheard).innerText(), /Give a reason/);
}

export async function resultsGoWithTheState() {
	const agent = await connect();
	const session = agent.start("s1");
	const page = await openBoard("token=secret-blue&session=s1");
	const awaitResult = (/** @type {string} */ text) => until(async () => (await page.locator("#steer-result").textContent()) === text);
	await press(button(page, "Pause"));
	session.emit("progress.status", undefined, { subject: "paused", cause: (await agent.nextCommand()).id });
	await awaitResult("Paused.");
	session.emit("progress.status", undefined, { subject: "resumed", sluiceby: "bob" });
	await awaitResult("");

	await press(button(page, "Stop"));
	session.emit("run.cancelled", { by: "control" }, { cause: (await agent.nextCommand()).id });
	await awaitText(page.locator("#session-state"), "Idle");
	await awaitResult("Stopped.");
	session.emit("run.started", {}, { run: "r2" });
	await awaitResult("");
	session.emit("run.finished", {}, { run: "r2" });
	await awaitText(page.locator("#session-state"), "Idle");
	await awaitResult("");
}

export async function aStoppedQuestionSaysByWhom() {
	const session = (await connect()).start("s1");
	const page = await openBoard();
	const [stopped, dismissed, answered] = ["a", "b", "c"].map((target) => session.ask(permission(`make ${target}`)));
	await card(page, answered).locator(".ask").hover(); // keeps the closed cards
	session.emit("attention.resolved", { resolution: "dismissed" }, { subject: stopped, cause: "stop", sluiceby: "bob" });
	session.emit("attention.resolved", { resolution: "dismissed" }, { subject: dismissed });
	session.resolve({ id: "theirs", subject: answered, data: { answer: { option: "deny" } } }, { sluiceby: "bob" });
	const expected = ["Stopped by bob.", "Dismissed, or settled in the agent’s window.", "Denied by bob."];
	await until(async () => (await page.locator("#questions .outcome").allTextContents()).join() === expected.join());
}

export async function buttonsKeepTheirWords() {
	const session = (await connect()).start("s1");
	const ask = (/** @type {string[]} */ ...ids) => session.ask({ kind: "input", prompt: "Where?", options: ids.map((id) => ({ id, label: id })) });
	const rows = new Map([[ask("development", "staging", "production"), 3], [ask("internationalization_rollout", "later"), 2], [ask("yes", "no"), 1]]);
	const page = await openBoard("token=secret-blue", { width: 360 });
	for (const [question, expected] of rows) {
		await card(page, question).waitFor();
		const labels = await card(page, question).locator(".options .name").evaluateAll((all) => all.map((name) => [...name.getClientRects()].map(({ top }) => top)));
		assert(labels.every((lines) => lines.length === 1), "a word is broken");
		assert.equal(new Set(labels.flat()).size, expected);
	}
	await card(page, ask("long".repeat(40), "short")).waitFor();
	assert(await page.locator(".options button").evaluateAll((all) => all.every((one) => one.scrollWidth <= one.clientWidth && one.getBoundingClientRect().right < innerWidth)));
}

export async function aRefusedFormSaysWhy() {
	const agent = await connect();
	const session = agent.start("s1");
	const fields = Array.from({ length: 14 }, (_, i) => ({ id: `f_${i}`, type: "number", label: `Replicas ${i} — How many` }));
	const question = session.ask({ kind: "form", prompt: "How many?", fields });
	for (const place of ["", "&session=s1"]) {
		const page = await openBoard(`token=secret-blue${place}`, { isMobile: true });
		const field = card(page, question).getByRole("textbox").first();
		await field.fill("1.5");
		await field.press("Enter");
		session.emit("control.rejected", { reason: "invalid", detail: 'field "f_0" must be an integer' }, { cause: (await agent.nextCommand()).id });
		await awaitText(card(page, question), "Refused: “Replicas 0” must be an integer.");
		await until(() => card(page, question).locator(".problem").evaluate((problem) => {
			const { top, bottom } = problem.getBoundingClientRect();
			return top > 0 && bottom <= innerHeight;
		}));
		if (!place) continue;
		await awaitText(page.locator("#entries"), "“Replicas 0” must be an integer");
		assert.doesNotMatch(await page.locator("#entries").innerText(), /f_0/);
	}
}
