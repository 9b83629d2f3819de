// Uses the operator's page as an operator does (admin_page_test.go). Runs one
// scenario, prints its log as JSON strings, and ends with "passed".
import assert from "node:assert/strict";
import { once } from "node:events";
import {
	admin, context, foreign, leaveUnacknowledged, log, metric, openStream, page, problems, publish, pushTwice, scenario, subscribe, until,
} from "./admin-fixture.mjs";

const consumers = page.locator("[data-table=consumers] tbody tr");

/** @param {string} state */
const awaitState = (state) => page.locator(`body[data-state=${state}]`).waitFor();

const nextPoll = () => page.waitForResponse(`${admin}/api/tables`);

async function open() {
	await page.goto(admin);
	await awaitState("live");
}

/** @param {string} token */
async function signIn(token) {
	await page.goto(admin);
	await awaitState("locked");
	await page.fill("#token", token);
	await page.press("#token", "Enter");
	await awaitState("live");
}

/** @param {import("ws").WebSocket} socket */
async function assertConnected(socket) {
	socket.ping();
	await Promise.race([once(socket, "pong"), once(socket, "close")]);
	assert.equal(socket.readyState, socket.OPEN);
}

async function plotsMove() {
	await subscribe("wall");
	await open();
	for (const series of ["events.aep", "deliveries.aep", "sent.all"]) {
		const shapes = new Set();
		await until(async () => {
			await publish();
			const value = await page.locator(`li[data-series="${series}"] .value`).innerText();
			if (parseFloat(value) > 0) shapes.add(await page.locator(`path[data-series="${series}"]`).getAttribute("d"));
			return shapes.size > 1;
		});
	}
	await page.click("#range-1h");
	const [first, second] = await page.locator(".x-axis span").allInnerTexts();
	assert.equal((Number(second.slice(3)) - Number(first.slice(3)) + 60) % 60, 5, "a new relay's hour is not shortened");
}

async function stalledConsumerIsEnded() {
	// The table has fewer rows than there are consumers on either side of it.
	const crowd = () => Promise.all(Array.from({ length: 50 }, () => subscribe("healthy", { session: "quiet" })));
	const healthy = await crowd();
	const stalled = await subscribe("sleepy");
	healthy.push(...(await crowd()));
	await open();
	const row = consumers.filter({ hasText: "sleepy" });
	assert.equal(await row.count(), 0);
	await page.locator("[data-table=consumers] .count", { hasText: /^20 of 101$/ }).waitFor();
	await until(async () => (await consumers.locator("[data-column=stalled]").allInnerTexts()).every((text) => text === "0 s"));

	stalled.pause();
	await until(async () => {
		await publish({ capture: "full", data: { text: "x".repeat(50_000) } });
		return (await metric("sluice_consumer_lag_events_sum")) > 0;
	});
	const began = Date.now();
	const shown = consumers.first().filter({ hasText: "sleepy" }).waitFor().then(() => Date.now() - began);
	// The answer to the first poll may predate the stall.
	await nextPoll();
	assert.match(await (await nextPoll()).text(), /sleepy/);
	log(`the stalled consumer was the first row after ${await shown} ms`);

	let actions = 0;
	page.on("request", (request) => (actions += Number(request.method() === "POST")));
	const button = row.locator("[data-action=disconnect]");
	await button.click();
	await page.click("#confirm-cancel");
	await nextPoll();
	assert.equal(actions, 0, "the page acted without confirmation");

	await button.click();
	await page.click("#confirm-ok");
	await page.locator("#result", { hasText: /disconnected/i }).waitFor();
	await page.click("#status"); // a table keeps its rows while it has the pointer or the focus
	await row.waitFor({ state: "detached" });
	await page.locator("#moments li", { hasText: /disconnect/i }).first().waitFor();
	stalled.resume();
	await until(() => stalled.readyState === stalled.CLOSED);
	await Promise.all(healthy.map(assertConnected));
	assert.equal(actions, 1);

	await consumers.first().hover();
	await page.locator("[data-table=consumers] .held").waitFor();
	for (const socket of healthy) socket.close();
	await consumers.first().locator("button:disabled").waitFor();
}

async function namesStayTextAndFit() {
	const markup = "<img id=x src=x onerror=ran=1><script>ran=1</script>";
	await subscribe(markup);
	await subscribe("W".repeat(120));
	await publish({ agent: markup, session: "W".repeat(120) });
	await open();
	await page.locator("[data-table=sessions] tbody tr", { hasText: markup }).waitFor();
	await consumers.filter({ hasText: markup }).locator("[data-action=disconnect]").click();
	await page.click("#confirm-ok");
	await page.locator("#moments li", { hasText: /disconnect/i }).first().waitFor();
	assert.equal(await page.locator("img#x").count(), 0);
	assert.equal(await page.evaluate(() => "ran" in window), false);

	await consumers.filter({ hasText: "WWW" }).locator("[data-action=disconnect]").click();
	for (const width of [1400, 400]) {
		await page.setViewportSize({ width, height: 900 });
		await nextPoll();
		for (const selector of ["html", "#confirm", "[data-table=sessions] .scroll"]) {
			const overflow = await page.locator(selector).evaluate((e) => e.scrollWidth - e.clientWidth);
			assert.equal(overflow, 0, `${selector} overflows by ${overflow} px at ${width} px`);
		}
	}
	const legend = page.locator(".legend", { hasText: "loop 31" });
	assert.equal(await legend.evaluate((e) => e.scrollHeight - e.clientHeight), 0, "the legend hides loops");
}

async function storesAreListedAndCompacted() {
	await pushTwice("ada");
	await leaveUnacknowledged("<b>invoice</b>", 25);
	await open();
	await page.locator("[data-table=dead-letters] td", { hasText: "<b>invoice</b>" }).first().waitFor();
	await page.locator("[data-table=dead-letters] .count", { hasText: /^20 of 25$/ }).waitFor();
	await page.locator("[data-table=owners] tr", { hasText: "ada" }).locator("[data-column=events]", { hasText: "2" }).waitFor();
	for (const store of ["sync", "aepws"]) await page.locator(`li[data-series="commits.${store}"]`).waitFor();
	await page.click("[data-action=compact]");
	await page.click("#confirm-ok");
	await page.locator("#result", { hasText: "Events deleted: 1," }).waitFor();
}

async function hostIsBannedAndConnected() {
	const row = page.locator("[data-table=hosts] tbody tr");
	const awaitStatus = (/** @type {string} */ hasText) => row.locator("[data-column=status]", { hasText }).waitFor();
	const actByKeyboard = async (/** @type {string} */ action) => {
		await row.locator(`[data-action=${action}]`).focus();
		for (const key of ["Enter", "Tab", "Enter"]) await page.keyboard.press(key);
		await page.locator("#confirm").waitFor({ state: "hidden" });
	};
	await open();
	await awaitStatus("active, connected");
	await actByKeyboard("ban-host");
	await awaitStatus("banned");
	assert.equal(await row.locator(":focus").count(), 1, "the row lost the focus");

	await page.click(".heading [data-action=connect-host]");
	await page.fill("#confirm-input", await row.locator("[data-column=host]").innerText());
	await page.keyboard.press("Enter");
	await page.locator("#confirm-error", { hasText: /banned/i }).waitFor();
	assert.equal(await page.textContent("#result"), "", "an earlier success shows beside the failure");
	await page.keyboard.press("Escape");

	await actByKeyboard("unban-host");
	await actByKeyboard("connect-host");
	await awaitStatus("active, connected");
}

/**
 * Runs in a page: asks for data and for a disconnect, and returns the requests
 * whose success the page could see.
 * @param {{base: string, target: string}} _
 */
async function readAndAct({ base, target }) {
	const post = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ target }) };
	/** @type {[string, RequestInit?][]} */
	const requests = [
		["series"],
		["tables"],
		[`actions/disconnect?target=${encodeURIComponent(target)}`, { mode: "no-cors" }],
		["actions/disconnect", { ...post, mode: "no-cors" }],
		["actions/disconnect", post],
	];
	const succeeded = [];
	for (const [path, init] of requests) {
		const response = await fetch(`${base}/api/${path}`, init).catch(() => null);
		if (response?.ok) succeeded.push(path);
	}
	return succeeded;
}

// The relay has no credentials here, so only its Origin and Host checks protect it.
async function foreignPageIsRefused() {
	const socket = await subscribe("wall");
	/** @type {{tables: {id: string, rows: {actions: {target: string}[]}[]}[]}} */
	const { tables } = await (await fetch(`${admin}/api/tables`)).json();
	const target = tables.find((table) => table.id === "consumers")?.rows[0].actions[0].target;
	assert(target);

	const tab = await context.newPage();
	const rename = (/** @type {string} */ url) => url.replace("127.0.0.1", "other.example");
	for (const site of [foreign, rename(foreign)]) {
		await tab.goto(site);
		assert.deepEqual(await tab.evaluate(readAndAct, { base: admin, target }), [], site);
		await tab.setContent(`<iframe src="${admin}"></iframe>`);
		assert.equal(await tab.frameLocator("iframe").locator("#token-form").count(), 0, `${site} framed the page`);
	}
	// After DNS rebinding, the site's own name leads to the admin listener.
	// The error page stands in for the site's own, which has no policy against fetch.
	const session = await context.newCDPSession(tab);
	await session.send("Page.enable");
	await session.send("Page.setBypassCSP", { enabled: true });
	await tab.goto(`${rename(admin)}/missing`);
	const answer = tab.waitForResponse("**/api/tables");
	assert.deepEqual(await tab.evaluate(readAndAct, { base: "", target }), []);
	assert.equal((await answer).status(), 403);
	await assertConnected(socket);

	await open();
	assert.deepEqual(await page.evaluate(readAndAct, { base: admin, target }), ["series", "tables", "actions/disconnect"]);
	await until(() => socket.readyState === socket.CLOSED);
}

async function tokenForm() {
	const plots = page.locator("figure[data-plot]:visible");
	const enter = async (/** @type {string} */ token) => {
		await awaitState("locked");
		assert.equal(await page.locator("figure[data-plot]:visible, [data-table]:visible").count(), 0);
		await page.fill("#token", token);
		await page.press("#token", "Enter");
	};
	await page.goto(admin);
	await enter("secret-wrong");
	await page.locator("#token-error", { hasText: /token/ }).waitFor();
	await enter("secret-wall");
	await page.locator("#token-error", { hasText: /does not have the right "operate"/ }).waitFor();
	const invitation = { url: foreign, token: "secret-ops", adapter_token: "secret-wall" }; // R1539
	await enter(`sluice_invitation_${Buffer.from(JSON.stringify(invitation)).toString("base64url")}`);
	await page.locator("#token-error", { hasText: `This invitation is for ${foreign}.` }).waitFor();
	await enter("secret-ops");
	await awaitState("live");
	await page.reload();
	await plots.first().waitFor();
	assert.deepEqual(await context.storageState(), { cookies: [], origins: [] }, "the token outlives the tab");

	await page.click("#sign-out");
	await awaitState("locked");
	assert.equal(await page.evaluate(() => sessionStorage.getItem("sluice-token")), null);
	await enter("secret-blue");
	await page.locator("[data-table=consumers]").waitFor();
	assert.equal(await plots.count(), 0, "the operator of one fleet sees the whole relay");
}

/** @returns {Promise<{filters: string[], lag_events: number, replaying?: boolean}[]>} */
const listedConsumers = async () => (await (await fetch(`${admin}/consumers?format=json`)).json()).consumers;

async function filtersHaveNoInternalKeys() {
	const filter = '{"session":["a#1"]}';
	const list = `session list agent=probe ${filter}`;
	const streams = [
		await openStream("/stream", "secret-blue"),
		await openStream(`/stream?filter=${encodeURIComponent(filter)}`, "secret-blue"),
		await openStream(`/sessions?watch=1&agent=probe&filter=${encodeURIComponent(filter)}`, "secret-blue"),
	];
	await signIn("secret-blue");
	await consumers.nth(2).waitFor();
	assert.deepEqual((await consumers.locator("[data-column=filter]").allTextContents()).sort(), ["all", `${list} (delay 100ms)`, filter]);
	assert.deepEqual((await listedConsumers()).flatMap((c) => c.filters).sort(), [list, filter, "{}"]);
	assert.doesNotMatch(await (await fetch(`${admin}/consumers`)).text(), /blue#|rows \d/);
	for (const stream of streams) stream.destroy();
}

async function stalledReplaySaysSo() {
	for (let i = 0; i < 100; i++) await publish({ capture: "full", data: { text: "x".repeat(20_000) } }, "secret-blue");
	const live = await openStream("/stream", "secret-blue");
	const replays = [await openStream("/stream?cursor=start&capture=full", "secret-blue"), await openStream("/stream?from=all&capture=full", "secret-blue")];
	const lags = () => consumers.locator("[data-column=lag]").allTextContents();
	const awaitLags = (/** @type {string} */ want) => until(async () => (await lags()).join() === want);
	await signIn("secret-blue");
	await consumers.nth(2).waitFor();
	assert.deepEqual(await lags(), ["replaying", "replaying", "0"]);

	for (let i = 0; i < 150; i++) await publish({}, "secret-red");
	await nextPoll();
	await nextPoll();
	assert.deepEqual(await lags(), ["replaying", "replaying", "0"]);
	const listed = await listedConsumers();
	assert.deepEqual(listed.map((c) => c.replaying), [true, true, undefined]);
	assert(listed.every((c) => c.lag_events <= 100), "another fleet's events count");
	assert.match(await (await fetch(`${admin}/consumers`)).text(), /sse +replaying /);

	for (const replay of replays) replay.resume();
	await awaitLags("0,0,0");
	for (const stream of [live, ...replays]) stream.destroy();
}

async function stalledConsumerComesBeforeReplays() {
	const large = { capture: "full", data: { text: "x".repeat(200_000) } };
	await signIn("secret-blue");
	log("signed in");
	for (let i = 0; i < 60; i++) await publish(large, "secret-blue");
	const filter = '{"session":["sleepy"]}';
	const stalled = await openStream(`/stream?capture=full&filter=${encodeURIComponent(filter)}`, "secret-blue");
	for (let i = 0; i < 4; i++) await publish({ ...large, session: "sleepy" }, "secret-blue");
	const replays = await Promise.all(Array.from({ length: 24 }, () => openStream("/stream?cursor=start&capture=full", "secret-blue")));
	const reading = setInterval(() => replays.forEach((replay) => replay.read()), 500);
	log("24 consumers replay");
	await until(async () => (await consumers.filter({ hasText: "replaying" }).count()) >= 19);
	await consumers.first().filter({ hasText: "sleepy" }).waitFor();
	const lags = await consumers.locator("[data-column=lag]").allTextContents();
	assert.notEqual(lags[0], "replaying");
	assert.deepEqual(lags.slice(1), Array(19).fill("replaying"));

	log("the stalled consumer is first");
	stalled.resume();
	await consumers.filter({ hasText: "sleepy" }).waitFor({ state: "detached" });
	clearInterval(reading);
	for (const stream of [stalled, ...replays]) stream.destroy();
}

async function resultGoesWithTheAccess() {
	const disconnect = async () => {
		await openStream("/stream", "secret-blue").then((stream) => stream.resume().on("error", () => {}));
		await consumers.locator("[data-action=disconnect]").click();
		await page.click("#confirm-ok");
	};
	/** @param {number} status @param {string} state */
	const failPolls = async (status, state) => {
		await page.route("**/api/viewer", (route) => route.fulfill({ status }));
		await awaitState(state);
		await page.unroute("**/api/viewer");
	};
	const changeOperator = async () => {
		await failPolls(401, "locked");
		assert.doesNotMatch(await page.textContent("body") ?? "", /127\.0\.0\.1/);
		await page.fill("#token", "secret-blue");
		await page.press("#token", "Enter");
		await awaitState("live");
	};
	// The result's own timer must not be what removes it.
	await page.addInitScript(() => {
		const later = window.setTimeout;
		Object.assign(window, { setTimeout: (/** @type {() => void} */ run, delay = 0) => (delay === 15_000 ? 0 : later(run, delay)) });
	});
	await signIn("secret-blue");
	await disconnect();
	await page.locator("#result", { hasText: "Disconnected 127.0.0.1" }).waitFor();
	await failPolls(502, "stale");
	assert.match(await page.textContent("#result") ?? "", /Disconnected/, "an outage removes the result");
	await changeOperator();

	/** @type {(route: import("playwright-core").Route) => void} */
	let hold = () => {};
	const held = new Promise((resolve) => (hold = resolve));
	await page.route("**/api/actions/*", hold);
	await disconnect();
	const route = await held;
	await changeOperator();
	const answered = page.waitForResponse((response) => response.request().method() === "POST");
	await route.continue();
	await answered;
	await nextPoll();
	assert.equal(await page.textContent("#result"), "", "a late result reaches the next operator");
}

async function firstTileFollowsTheConnection() {
	const tile = page.locator("#health li").first();
	const shown = async () => [await tile.locator("strong").textContent(), await tile.evaluate((e) => e.classList.contains("warn"))];
	await open();
	/** @type {[string, (route: import("playwright-core").Route) => Promise<void>][]} */
	const failures = [
		["unreachable", (route) => route.abort("connectionrefused")],
		["stale", (route) => route.fulfill({ status: 502 })], // as a proxy answers
	];
	for (const [state, fail] of failures) {
		assert.deepEqual(await shown(), ["Ready", false]);
		await page.route("**/api/**", fail);
		await awaitState(state);
		assert.deepEqual(await shown(), ["Unknown", true]);
		await page.unroute("**/api/**");
		await awaitState("live");
	}
	assert.deepEqual(await shown(), ["Ready", false]);
}

/** @type {Record<string, () => Promise<void>>} */
const scenarios = {
	plotsMove, stalledConsumerIsEnded, namesStayTextAndFit, storesAreListedAndCompacted, hostIsBannedAndConnected, foreignPageIsRefused, tokenForm,
	filtersHaveNoInternalKeys, stalledReplaySaysSo, stalledConsumerComesBeforeReplays, resultGoesWithTheAccess, firstTileFollowsTheConnection,
};
await scenarios[scenario]();
assert.deepEqual(problems, []);
await context.close();
log("passed");
