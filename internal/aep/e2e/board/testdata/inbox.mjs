// Scenarios for questions and their answers.
import assert from "node:assert/strict";
import { connect, permission } from "./agent.mjs";
import { until } from "./setup.mjs";
import { awaitText, awaitTitle, button, card, checkAccessible, hasFocus, openBoard, press, row, stopClock, tabTo, type } from "./tab.mjs";

const form = {
	kind: "form",
	prompt: "Where to?",
	fields: [
		{ id: "name", type: "string", label: "Release name", required: true },
		{ id: "copies", type: "number", label: "Copies", min: 1, max: 9 },
		{ id: "order", type: "number", label: "Order" },
		{ id: "notify", type: "boolean", label: "Notify" },
		{ id: "region", type: "select", label: "Region", choices: [{ id: "n", label: "North" }, { id: "s", label: "South" }] },
		{ id: "sizes", type: "select", label: "Sizes", multi: true, choices: [{ id: "t", label: "Tiny" }, { id: "h", label: "Huge" }] },
	],
};

export async function answersByKeyboard() {
	const agent = await connect();
	const session = agent.start("s1");
	const allowed = session.ask(permission("make deploy"));
	const denied = session.ask(permission("rm -rf data"));
	const incomplete = session.ask(permission("TOKEN=[REDACTED:secret] make", { incomplete: true }));
	const text = session.ask({ kind: "input", prompt: "Which branch?" });
	const filled = session.ask(form);
	const elsewhere = session.ask({ ...permission("git push"), respond_via: ["oob"] });
	await agent.flush();

	// A question's address shows it, and neither answers it nor prepares Enter to.
	const page = await openBoard(`token=secret-blue&session=s1&question=${allowed}`);
	await until(() => button(card(page, allowed), "Allow").isEnabled());
	assert(!(await hasFocus(button(card(page, allowed), "Allow"))));
	await page.keyboard.press("Enter");
	await page.evaluate(() => (location.hash = ""));
	await awaitTitle(page, 6);
	for (const fact of ["shop", "laptop", "alice", "Tidy up"]) await awaitText(card(page, allowed), fact);
	await card(page, allowed).getByText("make deploy", { exact: true }).waitFor();
	await awaitText(card(page, elsewhere), "terminal");
	assert.equal(await button(card(page, elsewhere), /Allow|Deny|Send/).count(), 0);
	await checkAccessible(page);

	/**
	 * @param {string} question
	 * @param {object} answer
	 */
	async function expectAnswer(question, answer) {
		const command = await agent.nextCommand();
		assert.deepEqual([command.type, command.session, command.subject, command.data.answer], ["control.attention.respond", "s1", question, answer]);
		session.accept(command);
		session.resolve(command);
		await awaitText(card(page, question), "taken effect");
		await assertAllowLacksFocus();
	}
	const assertAllowLacksFocus = async () => assert.equal(await page.locator("button:focus", { hasText: "Allow" }).count(), 0);

	// Commands arrive in order, so this one shows that nothing above has answered.
	await press(button(card(page, denied), "Deny"));
	await expectAnswer(denied, { option: "deny" });

	await awaitText(card(page, incomplete), /incomplete/i);
	await press(button(card(page, incomplete), "Allow"));
	await assertAllowLacksFocus();
	await press(button(card(page, allowed), "Allow"));
	await expectAnswer(allowed, { option: "allow" });
	await press(button(card(page, incomplete), "Allow anyway"));
	await expectAnswer(incomplete, { option: "allow" });

	await type(card(page, text).getByRole("textbox"), "release/2");
	await press(button(card(page, text), "Send"));
	await expectAnswer(text, { text: "release/2" });

	const fields = card(page, filled);
	await press(button(fields, "Send")); // without the required field
	await type(fields.getByLabel("Release name"), "Maple");
	await type(fields.getByLabel("Copies"), "3");
	const order = fields.getByLabel("Order");
	await type(order, "1234567890123456789");
	await page.keyboard.press("Enter");
	assert.match(await order.evaluate((/** @type {HTMLInputElement} */ input) => input.validationMessage), /another number/);
	await order.fill("9007199254740991");
	await press(fields.getByLabel("Yes"), "Space");
	await tabTo(fields.getByLabel("North"));
	await page.keyboard.press("ArrowDown");
	await press(fields.getByLabel("Huge"), "Space");
	session.ask({ kind: "input", prompt: "Anything else?" }); // a changed row keeps what was typed
	await awaitText(page, "Anything else?");
	await press(button(fields, "Send"));
	await expectAnswer(filled, { values: { name: "Maple", copies: 3, order: 9007199254740991, notify: true, region: "s", sizes: ["h"] } });
	await awaitTitle(page, 2);
}

export async function outcomesOfAnswers() {
	const agent = await connect();
	const session = agent.start("s1");
	const [slow, refused, late] = ["make", "make test", "make dist"].map((command) => session.ask(permission(command)));
	const page = await openBoard();

	await button(card(page, slow), "Allow").click();
	const first = await agent.nextCommand();
	session.accept(first);
	await awaitText(card(page, slow), "Accepted");

	await button(card(page, refused), "Allow").click();
	session.emit("control.rejected", { reason: "refused", detail: "the disk is full" }, { cause: (await agent.nextCommand()).id });
	await awaitText(card(page, refused), "the disk is full");

	assert.doesNotMatch(await card(page, slow).innerText(), /taken effect/);
	session.resolve(first);
	await awaitText(card(page, slow), /taken effect/);

	// Two people answer at once, and the other one's Deny arrives first.
	const other = await openBoard();
	await button(card(other, late), "Deny").click();
	const winner = await agent.nextCommand();
	await button(card(page, late), "Allow").click();
	const loser = await agent.nextCommand();
	session.accept(winner);
	session.resolve(winner);
	session.emit("control.rejected", { reason: "invalid", detail: "the question is not open" }, { cause: loser.id });
	await awaitText(card(other, late), "taken effect: Deny");
	await awaitText(card(page, late), "Somebody else was first");
	assert.doesNotMatch(await card(page, late).innerText(), /taken effect/);
	await checkAccessible(page);

	// A refused answer can be given again.
	await button(card(page, refused), "Deny").click();
	assert.deepEqual((await agent.nextCommand()).data.answer, { option: "deny" });
}

export async function questionsStayUnderTheFinger() {
	const agent = await connect();
	const [above, aimed, below] = ["a", "b", "c"].map((name, i) => agent.start(name, { time: new Date(Date.now() + 1000 * i) }));
	const first = above.ask(permission("make"));
	const target = aimed.ask(permission("make test"));
	const dangerous = below.ask(permission("rm -rf data"));
	await agent.flush();
	const page = await openBoard("token=secret-blue", { hasOwnClock: true });
	const allow = button(card(page, target), "Allow");
	await until(() => allow.isEnabled());
	await allow.hover();
	const box = await allow.boundingBox();
	assert(box);

	// One question closes above the pointer, and one arrives that claims to be the oldest.
	above.resolve({ id: "elsewhere", subject: first, data: { answer: { option: "deny" } } });
	await card(page, agent.start("d", { time: "2020-01-01T00:00:00Z" }).ask(permission("reboot"))).waitFor();
	await awaitText(card(page, first), "Denied.");
	await stopClock(page);
	await page.clock.runFor(100);
	assert.deepEqual(await allow.boundingBox(), box);

	// Without the pointer the list closes up, just as a finger comes down.
	await page.mouse.move(0, 0);
	await until(() => page.clock.runFor(100).then(() => card(page, first).isHidden()));
	assert.deepEqual(await button(card(page, dangerous), "Allow").boundingBox(), box);
	await page.touchscreen.tap(box.x + box.width / 2, box.y + box.height / 2);
	await page.clock.resume();
	await allow.tap();
	assert.equal((await agent.nextCommand()).subject, target);
}

export async function textStaysText() {
	/** @param {string} name */
	const hostile = (name) => `${name}"'><img src=x onerror=alert(1)><script>alert(2)</script>\u202e\u001b[2J`;
	const command = "echo safe \u202e;rm -rf ~\u2066 \u001b[2K\r\u200b\u0000<b>bold</b>\n" + "x".repeat(300);
	const agent = await connect();
	const name = hostile("session");
	const session = agent.start(name, {
		agent: hostile("agent"), sluiceproject: hostile("project"), sluiceperson: hostile("person"), run: hostile("run"),
		source: `aep://${encodeURIComponent(hostile("host"))}/agent/coder`,
	}, { label: hostile("label"), cwd: hostile("cwd"), parent: { session: "javascript:alert(3)" } });
	const tool = { name: hostile("tool"), call_id: hostile("call") };
	session.emit("tool.failed", { tool, error: { type: hostile("type"), message: hostile("message") } });
	session.emit("tool.completed", { tool, result_redacted: hostile("result"), cost: { total: 1, currency: hostile("currency") } });
	session.emit("delegation.subagent.started", { child: { session: hostile("child") }, agent_type: hostile("subagent") });
	session.emit("tool.requested", { tool, args_redacted: { [hostile("key")]: hostile("value") } }, { subject: hostile("subject") });
	const labelled = (/** @type {string} */ id) => ({ id: hostile(id), label: hostile(`${id} label`) });
	const asked = session.ask({ ...permission(command, { description: hostile("description") }), options: [labelled("option")] });
	session.ask({ kind: "form", prompt: hostile("prompt"), fields: [{ ...labelled("field"), type: "select", choices: [labelled("choice")] }] });
	// The relay does not check payloads, so the page must survive any.
	session.ask({ kind: {}, prompt: ["x"], command: { start: -1, end: "z" }, options: [null, 7, { id: {} }], fields: "no", respond_via: 1 });
	session.ask({ kind: "form", prompt: "Odd fields", fields: [null, { id: "__proto__", type: "select", choices: [null] }, { type: "constructor" }] });
	const page = await openBoard();
	page.on("dialog", (dialog) => assert.fail(`a script ran: ${dialog.message()}`));

	/** @param {string[]} names */
	async function check(...names) {
		for (const shown of names) await awaitText(page, `${shown}"'><img src=x onerror=alert(1)>`);
		assert.equal(await page.locator("img[src=x], body script:not([src]), b:text('bold'), a[href^=javascript]").count(), 0);
		const all = (await page.title()) + (await page.locator("body").innerText());
		assert.deepEqual(all.match(/.{0,70}(?![\n\t])[\p{Cc}\p{Bidi_Control}\u200b]/gu), null);
		await checkAccessible(page);
	}
	await button(card(page, asked), /^option label/).click();
	const answer = await agent.nextCommand();
	assert.deepEqual([answer.session, answer.data.answer], [name, { option: hostile("option") }]);
	session.emit("control.rejected", { reason: hostile("reason"), detail: hostile("detail") }, { cause: answer.id });
	await check("project", "person", "label", "description", "option label", "prompt", "field label", "choice label", "detail");
	assert.match(await card(page, asked).innerText(), /echo safe \S*202e\S*;rm -rf ~.*1b.*<b>bold<\/b>\s+x{300}/is);

	await page.locator("[data-session] a").click();
	await check("tool", "message", "subagent");

	const given = { option: hostile("option"), text: hostile("why"), values: { [hostile("name")]: hostile("filled"), odd: [{ toString: 1 }, null] } };
	session.emit("attention.answered", { answer: given }, { subject: asked, sluiceby: hostile("grant") });
	session.emit("attention.answered", { answer: 7, by: hostile("claim") }, { subject: "earlier" });
	session.emit("run.cancelled", { by: "control", reason: hostile("cancelled") }, { sluiceby: hostile("stopper") });
	await check("grant", "why", "name", "filled", "claim", "cancelled", "stopper");
}

export async function aSilentReconnectIsNamedAsACause() {
	const agent = await connect();
	const question = agent.start("job").ask(permission("make deploy"));
	await agent.flush();
	const page = await openBoard();
	await until(() => button(card(page, question), "Allow").isEnabled());

	agent.socket.close();
	const reconnected = await connect();
	await awaitText(card(page, question), "it may have reconnected without claiming its session");

	reconnected.start("job", { epoch: 1 });
	await until(() => button(card(page, question), "Allow").isEnabled());
}

export async function staleQuestionsAreSetApart() {
	const dying = await connect();
	const expired = dying.start("old", { sluiceproject: "blog" }).ask({ ...permission("make clean"), expires_at: "2020-01-01T00:00:00Z" });
	await dying.flush();
	const agent = await connect();
	const session = agent.start("new");
	const live = session.ask(permission("make deploy"));
	await agent.flush();
	const page = await openBoard();
	await page.setViewportSize({ width: 390, height: 1000 });
	const order = () => page.locator("[data-question]").evaluateAll((cards) => cards.map((element) => element.dataset.question));
	await awaitTitle(page, 2); // while its agent is connected, no question is stale

	dying.socket.close();
	await awaitText(card(page, expired), "has expired");
	await awaitTitle(page, 1);
	await awaitText(page, "1 open question · 1 stale");
	await awaitText(row(page, "old"), "Stale");
	assert.deepEqual(await order(), [live, expired]);
	assert.equal(await button(card(page, expired), /Allow|Deny/).count(), 0);
	await checkAccessible(page);

	session.emit("attention.timeout", undefined, { subject: live });
	await awaitText(page, "Nobody is waiting for you.");

	(await connect()).start("old", { epoch: 1 });
	await until(() => button(card(page, expired), "Allow").isEnabled());
	await awaitText(card(page, expired), "has started again"); // R3320
	await awaitText(page, "Nobody is waiting for you.");
	await checkAccessible(page);
}
