// Scenarios for how much the board reads before it shows something.
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { connect, permission } from "./agent.mjs";
import { until } from "./setup.mjs";
import { awaitConnection, awaitText, button, card, hasFocus, newProfile, openTab, scrollBackTo } from "./tab.mjs";

/** @typedef {import("playwright-core").Page} Page */

const replied = "x.sluice.message.replied";
const output = "x".repeat(8000);
const slowRate = 60; // bytes in a millisecond

/**
 * Opens the board behind a link that counts what it reads of events. Only that moves the tab's clock much.
 * @param {string} fragment @param {number} rate @param {boolean} [ignoresBytes] as a relay of 1.3.0 does
 */
async function openBehindLink(fragment, rate, ignoresBytes = false) {
	const profile = await newProfile();
	const link = {
		/** @type {number[]} */
		sizes: [],
		/** @type {(url: string) => boolean} */
		holds: () => false,
		isDown: false, cut: async () => {},
	};
	await profile.addInitScript(() => {
		const now = performance.now.bind(performance);
		let skipped = 0;
		performance.now = () => now() / 1000 + skipped;
		Object.assign(window, { skip: (/** @type {number} */ time) => (skipped += time) });
	});
	await profile.route(/sessions\/events/, async (route) => {
		const url = route.request().url();
		await until(() => !link.holds(url));
		const response = await route.fetch({ url: ignoresBytes ? url.replace(/&bytes=\d+/, "") : url });
		const { length } = await response.body();
		link.sizes.push(length);
		await route.request().frame().evaluate(`skip(${length / rate})`);
		await route.fulfill({ response });
	});
	await profile.routeWebSocket(/socket/, (socket) => {
		link.cut = () => socket.close();
		return link.isDown ? socket.close() : void socket.connectToServer();
	});
	const page = await openTab(`token=secret-blue${fragment}`, profile);
	const steps = () => stepsOn(page);
	const close = () => profile.unrouteAll({ behavior: "ignoreErrors" }).then(() => page.close());
	return { page, link, steps, close };
}

/** @param {Page} page */
const stepsOn = async (page) => (await page.locator("#entries").textContent())?.match(/(?<=step )\d+/g)?.map(Number) ?? [];

/** @param {number[]} numbers */
const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);

/** @param {number} first @param {number} end */
const range = (first, end) => Array.from({ length: end - first }, (_, i) => first + i);

/** @param {{emit: (type: string, data: object, members: object) => string}} session @param {number} n */
function call(session, n) {
	const tool = { name: "Bash", call_id: `c${n}` };
	const cause = session.emit("tool.requested", { tool, args: { command: `step ${n};` } }, { capture: "full" });
	session.emit("tool.completed", { tool, result: { stdout: output } }, { capture: "full", cause });
}

export async function aLongSessionComesInPages() {
	const agent = await connect();
	const session = agent.start("s1");
	for (const n of range(0, 120)) call(session, n);
	await agent.flush();

	// A fast link needs one more request for 200 events than a relay that cannot limit a page.
	for (const ignoresBytes of [false, true]) {
		const { link, steps, close } = await openBehindLink("&session=s1&fleet=blue", 12_000, ignoresBytes);
		await until(async () => (await steps()).length === 100);
		assert.deepEqual(await steps(), range(20, 120));
		assert.equal(link.sizes.length, ignoresBytes ? 1 : 2, `pages of ${link.sizes} bytes`);
		await close();
	}

	// A slow one carries little more than fills the screen.
	const { page, link, steps, close } = await openBehindLink("&session=s1&fleet=blue", slowRate);
	const isIdle = () => page.locator("#earlier").evaluate((top) => !top.nextElementSibling?.textContent && top.getBoundingClientRect().top <= -2 * innerHeight);
	await awaitText(page, "step 119;");
	await until(isIdle);
	assert(link.sizes[0] < 50_000 && Math.max(...link.sizes) < 125_000 && sum(link.sizes) < 500_000, `pages of ${link.sizes} bytes`);

	// The facts and the button stay in sight while they have the focus.
	const [reads, shown] = [link.sizes.length, (await steps()).length];
	await button(page, "Details").press("Enter");
	await until(() => page.evaluate(() => scrollY === 0));
	await page.keyboard.press("Tab");
	if (await hasFocus(button(page, "Latest"))) await page.keyboard.press("Tab");
	assert(await hasFocus(button(page, "Show earlier")));
	session.emit(replied, { text: "Still working." });
	await awaitText(page, "Still working.");
	assert.equal(link.sizes.length, reads);
	const read = page.getByText(`step ${(await steps())[1]};`);
	const before = await read.boundingBox();
	await page.keyboard.press("Enter");
	await until(async () => (await steps()).length > shown);
	await until(isIdle);
	assert(Math.abs(((await read.boundingBox())?.y ?? NaN) - (before?.y ?? NaN)) <= 1, "earlier entries have moved what was read");

	// After a reconnect the newest come first, and what was read stays.
	const [first] = await steps();
	link.isDown = true;
	await link.cut();
	await awaitConnection(page, "lost");
	for (const n of range(120, 150)) call(session, n);
	await agent.flush();
	link.holds = (url) => url.includes("page=");
	link.isDown = false;
	await awaitText(page, "step 149;");
	await awaitText(page.locator(".reply + .hole"), "Events may be missing here. Loading…");
	link.holds = () => false;
	await page.locator(".hole").waitFor({ state: "detached" });
	assert.deepEqual(await steps(), range(first, 150));

	await page.locator("#timeline-title").focus();
	await scrollBackTo(page, "Session started");
	assert.deepEqual(await steps(), range(0, 150));
	await close();
}

export async function cardsReadLittle() {
	const agent = await connect();
	const session = agent.start("s1");
	for (const n of range(0, 10)) call(session, n);
	session.emit(replied, { text: "This deletes the fixtures." });
	const question = session.ask(permission("make clean"));
	for (const n of range(10, 20)) call(session, n);
	const done = agent.start("s2");
	for (const n of range(0, 7)) done.emit(replied, { text: `Reply ${n}. ${output}${output}` });
	done.emit("run.finished");
	await agent.flush();
	const { page, link, close } = await openBehindLink("", slowRate);
	await awaitText(card(page, question), "This deletes the fixtures.");
	await awaitText(page.locator("#runs"), /xxx|Reply 6/);
	assert(sum(link.sizes) < 60_000, `reads of ${link.sizes} bytes`);
	await close();
}

export async function largeEventsFillThePage() {
	const agent = await connect();
	const session = agent.start("s1");
	let calls = 0;
	/** @param {number} bytes of the result */
	function screenshot(bytes) {
		const tool = { name: "Screenshot", call_id: `c${calls}` };
		const cause = session.emit("tool.requested", { tool, args: { command: `step ${calls++};` } }, { capture: "full" });
		session.emit("tool.completed", { tool, result: "x".repeat(bytes) }, { capture: "full", cause });
		return agent.flush();
	}
	/** @param {Page} page */
	async function assertIsFull(page) {
		await awaitText(page, "For earlier events, run sluice timeline.");
		assert(await page.locator("#earlier").isHidden());
		const steps = await stepsOn(page);
		assert(steps.length >= 27 && steps.length <= 34, `the page has the steps ${steps}`);
		assert.deepEqual(steps, range(calls - steps.length, calls));
	}
	while (calls < 150) await screenshot(10);

	// The oldest leave. An earlier page that was on its way would then leave a hole.
	const profile = await newProfile();
	let isAsked = false;
	let isHeld = true;
	let isAnswered = false;
	await profile.route(/sessions\/events.*page=/, async (route) => {
		const response = await route.fetch();
		isAsked = true;
		while (isHeld) await setTimeout(20);
		await route.fulfill({ response });
		isAnswered = true;
	});
	const page = await openTab("token=secret-blue&session=s1&fleet=blue", profile);
	await awaitText(page, "step 149;");
	await until(() => isAsked || page.evaluate(() => scrollTo(0, 0)));
	while (calls < 200) {
		await screenshot(1_000_000);
		await awaitText(page, `step ${calls - 1};`);
	}
	isHeld = false;
	await until(() => isAnswered);
	session.emit(replied, { text: "That is all." });
	await awaitText(page, "That is all.");
	await assertIsFull(page);

	// The search for a linked question ends at the bound too.
	const linked = await openTab("token=secret-blue&session=s1&fleet=blue&question=q1");
	await awaitText(linked, "The linked question is no longer open.");
	await assertIsFull(linked);
	const sizes = await linked.evaluate(() => performance.getEntriesByType("resource").map((entry) => Number(entry.toJSON().decodedBodySize)));
	assert(sum(sizes) < 45_000_000, `reads of ${sizes} bytes`);
	await linked.close();

	// The newest event stays, whatever its size.
	await screenshot(34_000_000);
	await until(async () => (await stepsOn(page)).length === 0);
	assert.equal(await page.locator("#entries [data-outcome=done] > [data-fold=output]").count(), 1);
}

// Covers R2835.
export async function hiddenEventsLeaveAFullPageFirst() {
	const agent = await connect();
	const session = agent.start("s1");
	session.emit(replied, { text: "The first reply." });
	await agent.flush();
	const page = await openTab("token=secret-blue&session=s1&fleet=blue");
	await awaitText(page, "The first reply.");
	for (let i = 0; i < 40; i++) {
		session.emit("x.test.trace.added", { stack: "x".repeat(1_000_000) }, { severity: "debug", capture: "full" });
		session.emit(replied, { text: `Reply ${i}.` });
		await agent.flush();
		await awaitText(page, `Reply ${i}.`);
	}
	await awaitText(page, "The first reply.");
}
