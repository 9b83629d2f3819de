// Scenarios for what chats bring to the board: addressed questions, debug events, and runs in quick succession.
import assert from "node:assert/strict";
import { connect, permission } from "./agent.mjs";
import { until } from "./setup.mjs";
import { awaitText, awaitTitle, button, card, checkAccessible, newProfile, openBoard, openTab, press, stopClock } from "./tab.mjs";

const chunk = "x.chat.message.chunk";
const debug = { severity: "debug" };

export async function questionsNameTheirPeople() {
	const agent = await connect();
	const session = agent.start("s1");
	const ask = (/** @type {unknown} */ names) => session.ask({ ...permission("refund"), for: names });
	const theirs = ask(["ada", "Blue"]);
	const hostile = ask([7, null, "", "<b>x</b>\u202e", "y".repeat(900), ...Array.from({ length: 1000 }, (_, i) => `n${i}`)]);
	const open = [["ada", "blue"], "ada", [], [7, { name: "ada" }]].map(ask);
	await agent.flush();

	const page = await openBoard("token=secret-blue");
	await awaitText(card(page, theirs), "Waiting for ada or Blue.");
	await awaitText(card(page, hostile), /^Waiting for <b>x<\/b>\\u202e, y{64}…, n0 or 999 others\.$/i);
	await awaitText(page, "4 open questions · 2 for others");
	await awaitTitle(page, 4);
	const order = await page.locator("[data-question]").evaluateAll((cards) => cards.map((one) => one.getAttribute("data-question")));
	assert.deepEqual(order, [...open, theirs, hostile]);
	for (const id of open) await button(card(page, id), "Allow").waitFor();

	// A session's page folds nothing, and still has no answer for the mouse or the keyboard.
	await page.evaluate(() => (location.hash = "session=s1&fleet=blue"));
	await button(page, "Stop").waitFor();
	assert.equal(await card(page, theirs).getByRole("button").count(), 0);
	assert.equal(await card(page, theirs).locator(".options button:enabled, .reason input:enabled").count(), 0);

	// The names may be the forged part of a conflict.
	session.emit("attention.requested", { ...permission("refund"), for: ["blue"] }, { id: theirs });
	await awaitTitle(page, 5);
	assert.deepEqual(await card(page, theirs).getByRole("button").allInnerTexts(), ["Deny"]);
	await press(button(card(page, theirs), "Deny"));
	assert.deepEqual((await agent.nextCommand()).data, { answer: { option: "deny" } });

	const nameless = await openBoard("token=secret-all");
	await button(card(nameless, hostile), "Allow").waitFor();
	await awaitTitle(nameless, 6);
}

export async function debugEventsAreHidden() {
	const agent = await connect();
	const session = agent.start("s1");
	session.emit("message.user.submitted", { text: "Where is my order?" });
	session.emit("progress.status", { message: "Looking it up" }, debug);
	session.emit("x.acme.cache.warmed");
	session.emit("x.acme.cache.probed", { hits: 1 }, debug);
	for (let i = 0; i < 450; i++) session.emit(chunk, { type: "source-url", title: "Terms" }, debug);
	await agent.flush();
	const page = await openBoard("token=secret-blue&session=s1");
	const names = () => page.locator("#entries .what").allTextContents();
	const conversation = ["Session started", "Run started", "Prompt", "Status", "Cache warmed"];
	await page.getByRole("switch", { name: "Show 451 debug events" }).waitFor();
	await awaitText(page, "Session started");
	assert.deepEqual(await names(), conversation);
	await checkAccessible(page);
	session.emit(chunk, { type: "finish" }, debug);
	const toggle = page.getByRole("switch", { name: "Show 452 debug events" });
	await toggle.check();
	assert.deepEqual(await names(), [...conversation, "Cache probed", ...Array(451).fill("Message chunk")]);
	await toggle.uncheck();
	assert.deepEqual(await names(), conversation);
}

export async function debugEventsAreReadWithinBounds() {
	const agent = await connect();
	const session = agent.start("s1");
	session.emit("message.user.submitted", { text: "Think hard." });
	for (let i = 0; i < 11_500; i++) session.emit(chunk, undefined, debug);
	await agent.flush();
	const page = await openBoard("token=secret-blue&session=s1");
	await awaitText(page, "The events that have been read are debug events.");
	let reads = 0;
	page.on("request", (request) => (reads += Number(request.url().includes("sessions/events"))));
	agent.start("s2").ask(permission("ls"));
	await awaitTitle(page, 1); // a redraw, which would have read on
	assert.equal(reads, 0);
	await page.getByRole("switch", { name: /^Show the latest [45],\d{3} debug events$/ }).waitFor();
	await button(page, "Show earlier").click();
	await awaitText(page, "Think hard.");
}

export async function stopSparesTheNextRun() {
	const agent = await connect();
	const session = agent.start("s1");
	await agent.flush();
	const page = await openBoard("token=secret-blue&session=s1", { hasOwnClock: true });
	const stop = page.locator("#stop");
	/** Starts the next run, and lets the page's time pass until it shows that. @param {string} ended @param {string} run */
	const next = async (ended, run) => {
		// In the other order, the page may dim Stop between the two, before it knows the next run.
		session.emit("run.started", undefined, { run });
		session.emit("run.cancelled", undefined, { run: ended });
		await until(async () => {
			await page.clock.runFor(20);
			return (await stop.getAttribute("aria-disabled")) === "true";
		});
	};
	/** Checks the commands since the last check. A Pause marks their end. @param {string[]} want */
	const wantStopped = async (want) => {
		await page.locator("#pause").dispatchEvent("click");
		const runs = [];
		for (let command = await agent.nextCommand(); command.type === "control.cancel"; command = await agent.nextCommand()) runs.push(command.run);
		assert.deepEqual(runs, want);
	};
	await awaitText(page, "Run started");
	await stopClock(page);
	await until(() => page.clock.runFor(20).then(() => stop.isEnabled())); // the jump may cause a reconnect

	// A double click, however slow.
	await stop.hover();
	await page.mouse.down();
	await page.mouse.up();
	await next("r1", "r2");
	await page.clock.runFor(700);
	await stop.hover(); // new entries have moved the button
	await page.mouse.down({ clickCount: 2 });
	await page.mouse.up({ clickCount: 2 });
	await wantStopped(["r1"]);

	// A click just after the change, and a press from before it.
	await next("r2", "r3");
	await stop.click({ force: true });
	await page.clock.runFor(700);
	await stop.hover();
	await page.mouse.down();
	await next("r3", "r4");
	await page.clock.runFor(700);
	await stop.hover();
	await page.mouse.up();
	await wantStopped([]);

	// A key that is held, and then a Stop that is meant.
	await stop.focus();
	await page.keyboard.down("Enter");
	await next("r4", "r5");
	await page.clock.runFor(700);
	await page.keyboard.down("Enter");
	await page.keyboard.up("Enter");
	await wantStopped(["r4"]);
	await page.keyboard.press("Enter");
	await wantStopped(["r5"]);
	await page.clock.resume();

	// The offer to end the session expires when a run starts.
	const other = agent.start("s2", { run: undefined });
	await agent.flush();
	await page.evaluate(() => (location.hash = "session=s2&fleet=blue"));
	await until(async () => (await page.locator("#session-id").textContent()) === "s2" && stop.isVisible());
	await stop.click();
	await button(page, "End session").waitFor();
	other.emit("run.started", undefined, { run: "r1" });
	await button(page, "End session").waitFor({ state: "hidden" });
}

export async function stopIsAheadOfTheRow() {
	const agent = await connect();
	const session = agent.start("s1");
	await agent.flush();
	const profile = await newProfile();
	await profile.routeWebSocket(/socket/, (socket) => socket.connectToServer().onMessage((message) => {
		const { type, run } = JSON.parse(String(message));
		if (type !== "row" || run === "r1") socket.send(message);
	}));
	const page = await openTab("token=secret-blue&session=s1", profile);
	/** @param {string} shown @param {string} want */
	const stop = async (shown, want) => {
		await awaitText(page, shown);
		await button(page, "Stop").click(); // which waits while it is dimmed
		assert.equal((await agent.nextCommand()).run, want);
	};
	session.emit("run.started", { prompt: "Beside it" }, { run: "r2" });
	session.emit("progress.status", { message: "The first goes on" });
	await stop("The first goes on", "r1");
	session.emit("run.finished", undefined, { run: "r2" });
	session.emit("run.finished");
	session.emit("run.started", { prompt: "The next" }, { run: "r3" });
	await stop("The next", "r3");
}

export async function aSilentPauseCanBeResumed() {
	const agent = await connect();
	const session = agent.start("s1");
	const page = await openBoard("token=secret-blue&session=s1");
	/** @param {string} label @param {string} type */
	const send = async (label, type) => {
		await button(page, label).click();
		const command = await agent.nextCommand();
		assert.equal(command.type, type);
		session.accept(command);
	};
	await send("Pause", "control.pause");
	await page.reload();
	await send("Resume", "control.resume");
	await checkAccessible(page);

	// An agent that reports its pauses needs Resume only for one that has yet to take effect.
	for (const subject of ["paused", "resumed"]) session.emit("progress.status", undefined, { subject });
	await awaitText(page, "Resumed");
	await button(page, "Resume").waitFor({ state: "hidden" });
	await send("Pause", "control.pause");
	await send("Resume", "control.resume");
}
