// Scenarios for what a card shows, and for many answers in a row.
import assert from "node:assert/strict";
import { connect, permission } from "./agent.mjs";
import { checkCommandWraps, checkQuestionLeads } from "./looks.mjs";
import { until } from "./setup.mjs";
import { awaitText, button, card, checkAccessible, openBoard, press, stopClock, type } from "./tab.mjs";

/** @import {Page} from "./tab.mjs" */

const script = "<img src=x onerror=alert(1)><script>alert(2)</script>";
const { options } = permission("");

/**
 * Returns a request for permission to use a tool.
 * @param {string} tool @param {string} target
 * @param {{format?: string, incomplete?: boolean, diff?: string}} [more]
 */
function request(tool, target, { format, incomplete, diff } = {}) {
	const before = `Permission requested: ${tool} — `;
	const prompt = before + target + (diff ? `\n\n${diff}` : "");
	const end = [...prompt].length;
	return {
		...permission(""), prompt, command: { start: before.length, end: before.length + [...target].length, format, incomplete },
		diff: diff && { start: end - [...diff].length, end },
	};
}

export async function cardsShowWhatIsAsked() {
	const agent = await connect();
	const session = agent.start("s1", { agent: "claude-code" });
	const steps = Array.from({ length: 110 }, (_, i) => `${i + 1}. Move handler ${i + 1} into a module of its own, keep its tests, and update its callers in the billing package.\n`);
	const text = `# Split billing ${script}\n\nKeep **every test** of \`cart.go\`.\n\n## Risks\n- [docs](https://a.example) ![x](y) <!-- quietly -->\n  - zero\u200bwidth\n\n\`\`\`go ${script}\nif ok {\n\tpay() # **now**\n}\n\`\`\`\n${steps.join("")}7. Drop the table legacy_orders.`;
	const diff = `@@ -1,3 +1,3 @@\n func total() int {\n-\treturn sum\n+\treturn sum + tax // 😀\u202e${script}\n }\n`;
	const wider = [{ id: "allow-session", label: `Allow \`git tag *\` for this session${script}` }, { id: "allow-edits", label: "Allow, and accept edits — also allows `rm`" }];
	const choices = [{ id: "a", label: "Option A — Drops the orders table" }, { id: "b", label: `Option B — Keeps it ${script}` }];
	const form = { kind: "form", prompt: "How?", fields: [{ id: "way", type: "select", label: `Migration — Runs tonight ${script}`, other: true, choices }], options: [{ id: "decline", label: "Decline" }] };
	const [edit, blind, tag, filled, declined, cutPlan, cutEdit, plan] = [
		request("Edit", "cart😀.go", { diff }), { ...request("Write", "cart.go"), diff: { withheld: true } },
		{ ...permission("git tag v1"), options: [...options, ...wider] }, form, form,
		request("ExitPlanMode", "# Plan", { format: "markdown", incomplete: true }), { ...request("Edit", "a.go", { diff: "+x", incomplete: true }), options: [...options, wider[1]] },
		request("ExitPlanMode", text, { format: "markdown" }),
	].map((data) => session.ask(data));
	const page = await openBoard();
	await page.setViewportSize({ width: 390, height: 844 });
	page.on("dialog", (dialog) => assert.fail(`a script ran: ${dialog.message()}`));

	await press(button(card(page, plan), "Show the whole plan"));
	const document = card(page, plan).locator(".plan");
	await awaitText(document, "legacy_orders");
	assert.deepEqual(await document.getByRole("heading").allInnerTexts(), [`Split billing ${script}`, "Risks"]);
	assert.equal(await document.getByRole("listitem").count(), 113);
	assert.match(await document.getByRole("listitem").last().innerText(), /^7\.\s+Drop/);
	for (const kept of ["[docs](https://a.example) ![x](y) <!-- quietly -->", "zero\\u200bwidth", `go ${script}`, "pay() # **now**"]) await awaitText(document, kept);
	assert(await document.evaluate((element) => element.scrollHeight <= element.clientHeight), "the plan is clipped");
	assert.deepEqual(await card(page, edit).locator(".removed, .added").allTextContents(), ["-\treturn sum\n", `+\treturn sum + tax // 😀\\u202e${script}\n`]);
	assert(await card(page, edit).locator(".says").isHidden());
	await awaitText(card(page, blind), /The change is not shown.*sluice adapter install claude-code --capture redacted/);
	await awaitText(card(page, cutPlan), "Part of the plan’s text is missing.");
	await awaitText(card(page, cutEdit), "the change may do more than is shown");
	for (const shown of ["Drops the orders table", `Keeps it ${script}`, `Runs tonight ${script}`]) await awaitText(card(page, filled), shown);
	assert.deepEqual(await card(page, tag).locator(".options button").allTextContents(), ["Deny", "Allow", `Allow git tag * for this session${script}`, "Allow, and accept edits also allows rm"]);
	assert.equal(await card(page, tag).locator(".primary:visible").innerText(), "Allow");
	assert.equal(await page.locator("#questions :is(img, script, .plan a)").count(), 0);
	await checkAccessible(page);

	// Each word has another length, so that some hyphen comes at the end of a line.
	const words = Array.from({ length: 12 }, (_, i) => `${"x".repeat(i + 20)} -mtime --dry-run`);
	const hyphenated = `find ${words.join(" ")} ${"a-".repeat(60)}z ${"abc-".repeat(40)}z ${"y".repeat(90)}`;
	const wrapped = session.ask(permission(hyphenated));
	await checkCommandWraps(card(page, wrapped).locator(".command"), hyphenated);
	await checkQuestionLeads(card(page, wrapped));
	session.emit("attention.resolved", { resolution: "dismissed" }, { subject: wrapped });

	/** @param {string} question @param {object} answer @param {string} outcome */
	async function expectAnswer(question, answer, outcome) {
		const command = await agent.nextCommand();
		assert.deepEqual([command.subject, command.data.answer], [question, answer]);
		session.resolve(command);
		await awaitText(card(page, question), outcome);
	}
	await press(button(card(page, tag), /^Allow git tag/));
	await expectAnswer(tag, { option: "allow-session" }, "taken effect: Allow git tag * for this session");

	// Safari reports the Enter that ends a word with the key code 229, and goes on to submit the form.
	const devtools = await page.context().newCDPSession(page);
	const endWord = () => devtools.send("Input.dispatchKeyEvent", { type: "keyDown", key: "Enter", text: "\r", windowsVirtualKeyCode: 229 });
	await type(card(page, filled).getByRole("textbox", { name: "Other" }), "先");
	await endWord();
	await page.keyboard.insertText("に");
	await page.keyboard.press("Enter");
	await expectAnswer(filled, { values: { way: "先に" } }, "taken effect");
	await press(card(page, declined).getByText("Give a reason for declining"));
	await type(card(page, declined).getByLabel("Reason"), "後");
	await endWord();
	await page.keyboard.insertText("で");
	await page.keyboard.press("Enter");
	await expectAnswer(declined, { option: "decline", text: "後で" }, "taken effect: Decline");
	await press(button(card(page, session.ask(form)), "Decline"));
	assert.deepEqual((await agent.nextCommand()).data.answer, { option: "decline" });

	await press(button(card(page, cutEdit), /accept edits/));
	await press(button(card(page, cutEdit), "Allow with later edits anyway"));
	await expectAnswer(cutEdit, { option: "allow-edits" }, "also allows rm");

	await page.evaluate(() => (location.hash = "session=s1"));
	for (const ending of ["Allowed for this session", "Allowed with later edits", "Declined"]) await awaitText(page.locator("#entries"), ending);
	await type(page.getByLabel("Message to the agent"), "続");
	await endWord();
	await page.keyboard.insertText("く");
	await page.keyboard.press("Enter");
	assert.match(JSON.stringify((await agent.nextCommand()).data), /続く/);
}

/** Returns the first Allow that can be pressed without scrolling. @param {Page} page */
const allowOnScreen = (page) => page.evaluate(() => {
	for (const allow of document.querySelectorAll(".options .primary:enabled:not([aria-disabled])")) {
		const { x, y, width, height } = allow.getBoundingClientRect();
		const point = { x: x + width / 2, y: y + height / 2 };
		if (allow.contains(document.elementFromPoint(point.x, point.y))) return { ...point, question: allow.closest("article")?.dataset.question };
	}
	return undefined;
});

export async function answersInARowNeedNoScrolling() {
	const agent = await connect();
	for (const isPhone of [true, false]) {
		const page = await openBoard("token=secret-blue", { hasOwnClock: true });
		await page.setViewportSize(isPhone ? { width: 390, height: 664 } : { width: 1366, height: 768 });
		const sessions = Array.from({ length: 21 }, (_, i) => agent.start(`${isPhone}-${i}`));
		// On the phone all wait at once. On the laptop each comes when the last is answered.
		/** @type {Map<string, (typeof sessions)[number]>} */
		const waiting = new Map(sessions.slice(0, isPhone ? 21 : 1).map((session) => [session.ask(permission("make check")), session]));
		for (const id of waiting.keys()) await card(page, id).waitFor();
		await stopClock(page);
		for (let answered = 1; answered <= 21; answered++) {
			let allow = await allowOnScreen(page);
			await until(async () => {
				if (!allow) await page.clock.runFor(400);
				allow = await allowOnScreen(page);
				return allow;
			});
			assert(allow);
			const { x, y, question = "" } = allow;
			const tap = () => (isPhone ? page.touchscreen.tap(x, y) : page.mouse.click(x, y));
			await tap();
			const command = await agent.nextCommand();
			assert.equal(command.subject, question);
			waiting.get(question)?.resolve(command);
			if (!isPhone && answered < 21) waiting.set(sessions[answered].ask(permission("make check")), sessions[answered]);
			await agent.flush();

			// The second tap of a slow double tap finds the same card.
			await page.clock.runFor(600);
			assert.equal(await page.evaluate((at) => document.elementFromPoint(at.x, at.y)?.closest("article")?.dataset.question, { x, y }), question);
			await tap();
		}
		await page.clock.resume();
		await until(async () => (await page.locator(".question:not(.closed)").count()) === 0);
		assert.deepEqual(agent.commands, []);
		await page.close();
	}
}

export async function choicesShowTheirPreviews() {
	const agent = await connect();
	const session = agent.start("s1", { agent: "claude-code" });
	const mockUp = `┌──────┬──────┐\n│ menu │ page │\n└──────┴──────┘\n\n😀 — ${script}`;
	const label = `Sidebar\n\n${mockUp}\u202e`;
	const sidebar = { id: "a", label, preview: { start: 9, end: [...label].length } };
	/** @param {object} choice */
	const ask = (choice, via = "control") => session.ask({
		kind: "form", prompt: "Which layout?", respond_via: [via],
		fields: [{ id: "layout", type: "select", label: "Which layout?", other: true, choices: [choice, { id: "b", label: "Tabs — On top" }] }],
	});
	const shown = ask(sidebar);
	const inTerminal = ask(sidebar, "oob");
	const withheld = ask({ id: "a", label: "Sidebar", preview: { withheld: true } });
	const lowered = ask({ ...sidebar, label: "a" });
	const page = await openBoard();
	await page.setViewportSize({ width: 390, height: 844 });
	for (const id of [shown, inTerminal]) {
		const preview = card(page, id).locator(".preview:visible");
		assert.equal(await preview.textContent(), `${mockUp}\\u202e`);
		assert(await preview.evaluate((element) => element.getBoundingClientRect().right <= innerWidth), "the preview is wider than the screen");
	}
	await checkQuestionLeads(card(page, shown), "legend .name");
	assert(await card(page, inTerminal).getByRole("radio").first().isDisabled());
	await awaitText(card(page, withheld), /The previews are not shown.*--capture redacted/);
	await awaitText(card(page, lowered), "Its preview is not shown.");
	assert(await card(page, lowered).locator(".withheld").isHidden());
	await checkAccessible(page);
	await card(page, shown).getByRole("radio").first().check();
	await press(button(card(page, shown), "Send"));
	assert.deepEqual((await agent.nextCommand()).data.answer, { values: { layout: "a" } });
}
