// Scenarios for the list of sessions, and for one session.
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { connect, permission } from "./agent.mjs";
import { tell, until } from "./setup.mjs";
import { awaitConnection, awaitText, button, card, checkAccessible, openBoard, press, row, scrollBackTo, stopClock, type } from "./tab.mjs";

export async function twoHundredAgents() {
	const agent = await connect();
	const projects = ["api", "blog", "search", "shop", "wiki"];
	const sessions = Array.from({ length: 200 }, (_, i) => {
		const sluiceproject = projects[i % projects.length];
		const session = agent.start(`s${i}`, { sluiceproject, sluiceperson: `person${i}`, source: `aep://host${i}/agent/coder` });
		const cost = { total: sluiceproject === "search" ? 0.5 : 0.1, currency: "USD" };
		session.emit("tool.completed", { tool: { name: "Bash" }, "gen_ai.usage.input_tokens": 1000, cost });
		return session;
	});
	const question = sessions[136].ask(permission("terraform apply"));
	await agent.flush();
	const page = await openBoard();

	// Who waits, and for what, is on the first screen of a phone.
	for (const fact of ["blog", "host136", "person136", "terraform apply"]) await awaitText(card(page, question), fact);
	const box = await card(page, question).boundingBox();
	assert(box && box.y + box.height <= 800);
	assert.equal(await page.locator("[data-question]").count(), 1);
	await awaitText(page.locator("#usage"), /\$36\.00/);
	await awaitText(page.locator("#chart-legend li", { hasText: "search" }), /\$20\.00/);
	assert.equal(await page.locator("[data-session]").first().getAttribute("data-session"), "s136");
	await checkAccessible(page);

	await type(page.getByLabel("Search"), "person199");
	await row(page, "s199").waitFor();
	await until(async () => (await page.locator("[data-session]:visible").count()) === 1);
	await page.setViewportSize({ width: 1400, height: 900 });
	await checkAccessible(page);
}

export async function aNameMayHaveAStar() {
	const agent = await connect();
	const [session, other] = [agent.start("lint*"), agent.start("lint1")];
	session.emit("x.sluice.message.replied", { text: "Said before." });
	await agent.flush();
	const page = await openBoard();
	await press(row(page, "lint*").getByRole("link"));
	await awaitText(page, "Said before.");
	other.emit("x.sluice.message.replied", { text: "Said elsewhere." });
	session.emit("x.sluice.message.replied", { text: "Said since." });
	await awaitText(page, "Said since.");
	assert.doesNotMatch(await page.locator("#entries").innerText(), /elsewhere/);
	await press(button(page, "Pause"));
	const pause = await agent.nextCommand();
	assert.deepEqual([pause.type, pause.session], ["control.pause", "lint*"]);
	await awaitConnection(page, "live");
}

export async function sessionIsSteered() {
	const agent = await connect();
	const session = agent.start("s1");
	(await connect({ accepts: ["control.cancel"] })).start("s2");
	const page = await openBoard();
	await press(row(page, "s1").getByRole("link"));

	/** @param {string} expected */
	async function accept(expected) {
		const command = await agent.nextCommand();
		assert.deepEqual([command.type, command.session], [expected, "s1"]);
		session.accept(command);
		return command;
	}
	await press(button(page, "Pause"));
	session.emit("progress.status", undefined, { subject: "paused", cause: (await accept("control.pause")).id });
	await button(page, "Pause").waitFor({ state: "hidden" });
	await press(button(page, "Resume"));
	session.emit("progress.status", undefined, { subject: "resumed", cause: (await accept("control.resume")).id });
	await type(page.getByRole("textbox"), "Run the tests first.");
	await press(button(page, "Say"));
	assert.deepEqual((await accept("x.sluice.control.instruct")).data, { text: "Run the tests first." });
	await checkAccessible(page);
	await press(button(page, "Stop"));
	const stop = await accept("control.cancel");
	assert.deepEqual([stop.run, stop.data], ["r1", { scope: "run" }]);

	await page.evaluate(() => (location.hash = "session=s2&fleet=blue"));
	await button(page, "Say").waitFor({ state: "hidden" });
	await button(page, "Stop").waitFor();
	assert.equal(await button(page, "Pause").count(), 0);
}

// The relay's memory holds 20 of the session's events.
export async function timelineGoesBack() {
	const agent = await connect();
	const session = agent.start("s1");
	session.emit("delegation.subagent.started", { agent_type: "explorer" });
	session.resolve({ id: "c1", subject: session.ask(permission("make clean")), data: { answer: { option: "allow" } } });
	/** @param {number} n */
	const use = (n) => session.emit("tool.requested", { tool: { name: `Tool${n}x`, call_id: `c${n}` } });
	for (let n = 0; n < 250; n++) use(n);
	await agent.flush();
	const page = await openBoard("token=secret-blue&session=s1&fleet=blue");
	await awaitText(page, "Tool249x");
	use(250);
	await awaitText(page, "Tool250x");

	const timeline = page.getByRole("region", { name: "Conversation" });
	const tools = async () => [...(await timeline.innerText()).matchAll(/Tool(\d+)x/g)].map((match) => Number(match[1]));
	await scrollBackTo(page, "Session started");
	assert.deepEqual(await tools(), Array.from({ length: 251 }, (_, n) => n));
	for (const text of ["explorer", "make clean"]) await awaitText(timeline, text);
}

export async function relayIsKilled() {
	const before = await connect();
	const question = before.start("forgotten").ask(permission("make"));
	const page = await openBoard("token=secret-blue", { hasOwnClock: true });
	await until(() => button(card(page, question), "Allow").isEnabled());

	// The page's timers stand still, so it cannot have waited for one.
	await stopClock(page);
	await awaitConnection(page, "live");
	tell("kill");
	await awaitConnection(page, "lost");
	await awaitText(page, "Connection lost");
	assert.equal(await page.getByRole("button", { name: "Allow", disabled: false }).count(), 0);
	await page.clock.resume();
	await checkAccessible(page);

	tell("start");
	await awaitConnection(page, "live");
	await row(page, "forgotten").waitFor({ state: "hidden" });
	const agent = await connect();
	const session = agent.start("new");
	const next = session.ask(permission("make test"));
	await button(card(page, next), "Allow").click();
	session.resolve(await agent.nextCommand());
	await awaitText(card(page, next), "taken effect");

	// A dead network closes no socket.
	tell("freeze");
	await until(() => page.clock.runFor(1000).then(() => page.locator("body[data-connection=lost]").count()));
}

export async function relayCannotStore() {
	const agent = await connect();
	const session = agent.start("s1");
	await agent.flush();
	const page = await openBoard();
	await awaitText(page, "Nobody is waiting for you.");

	tell("lock");
	await until(async () => {
		session.emit("tool.requested", { tool: { name: "Bash" } }); // only a write finds the lock
		await setTimeout(200);
		return page.locator("body[data-connection=outdated]").count();
	});
	const question = session.ask(permission("make deploy"));
	await awaitText(page, "may be out of date: the relay cannot store events.");
	await awaitText(page, "Questions may be missing.");
	assert.equal(await page.getByText("Nobody is waiting").count(), 0);
	await checkAccessible(page);

	tell("unlock");
	await awaitConnection(page, "live");
	await until(() => button(card(page, question), "Allow").isEnabled());
	assert.equal(await page.getByText("out of date").count(), 0);
}
