// Scenarios for more runs, and longer names, than fit.
import assert from "node:assert/strict";
import { connect } from "./agent.mjs";
import { until } from "./setup.mjs";
import { awaitConnection, awaitText, button, checkAccessible, openBoard, press, row } from "./tab.mjs";

/** @typedef {import("playwright-core").Page} Page */

/** @param {Page} page */
const storedRuns = (page) => page.evaluate(() => JSON.parse(localStorage.getItem("sluice-board-cleared:/") ?? "[]").length);

/** @param {Page} page */
const shownRuns = (page) => page.locator("[data-run]").evaluateAll((cards) => cards.map((card) => card.getAttribute("data-run")));

// Covers R2163.
export async function clearAllEmptiesALargeInbox() {
	const total = 10_000; // the most idle rows that a fleet has (R1101)
	const agent = await connect({ accepts: [] });
	for (let i = 0; i < total; i++) {
		agent.start(`s${i}`).emit("run.finished", { summary: "Done." });
		if (i % 500 === 0) await agent.flush();
	}
	await agent.flush();
	const page = await openBoard();
	await page.evaluate(() => localStorage.setItem("sluice-board-cleared:/", JSON.stringify(Array.from({ length: 5000 }, (_, i) => i))));
	await page.reload();
	await awaitText(page, "20 of 10,000");
	await until(async () => (await shownRuns(page)).length === 20);
	await press(button(page, "Clear all"));
	assert.equal(await storedRuns(page), total + 1000, "it keeps the listed runs, and 1,000 others");

	// A run that is reported late is news, however long ago it ended.
	agent.start("late").emit("run.finished", { summary: "Sent after an outage." }, { time: new Date(Date.now() - 600_000) });
	await awaitText(page, "Sent after an outage.");
	assert.deepEqual(await shownRuns(page), ["late"]);
	await press(page.locator("[data-run=late] .clear"));
	await page.reload();
	await awaitConnection(page, "live");
	agent.start("next").emit("run.finished", { summary: "One more." });
	await awaitText(page, "One more.");
	assert.deepEqual(await shownRuns(page), ["next"]);
	assert.equal(await page.locator("#runs-count").innerText(), "");
}

// Covers R2163.
export async function clearAllTakesStoppedRuns() {
	const agent = await connect();
	for (let i = 0; i < 25; i++) agent.start(`s${i}`).emit("run.cancelled", {});
	await agent.flush();
	const page = await openBoard("token=secret-wall");
	// The relay would write this name if Bob had sent each Stop.
	await page.route(/sessions\/events/, async (route) => {
		const json = await (await route.fetch()).json();
		for (const event of json.events) event.sluiceby = "bob";
		await route.fulfill({ json });
	});
	await page.reload();
	await until(async () => (await shownRuns(page)).length === 20);
	await press(button(page, "Clear all"));
	assert.equal(await storedRuns(page), 25);
}

/** Reports whether all of a text can be seen in an element. @param {Element} scope @param {string} text */
function isWhole(scope, text) {
	const nodes = document.createTreeWalker(scope, NodeFilter.SHOW_TEXT);
	while (nodes.nextNode() && !nodes.currentNode.textContent?.includes(text));
	const node = nodes.currentNode;
	const start = node.textContent?.indexOf(text) ?? 0;
	const range = new Range();
	range.setStart(node, start);
	range.setEnd(node, start + text.length);
	const { right } = range.getBoundingClientRect();
	for (let box = node.parentElement; box; box = box.parentElement) {
		const isInline = getComputedStyle(box).display === "inline";
		if (!isInline && right > box.getBoundingClientRect().right + 1) return false;
	}
	return true;
}

export async function aLongHeadingKeepsItsFleet() {
	const agent = await connect();
	agent.start("s1", { sluiceproject: "customer-notifications-delivery-service" });
	await agent.flush();
	const page = await openBoard("token=secret-all", { width: 360 });
	assert(await page.locator("#groups h3").evaluate(isWhole, "fleet blue"));
}

/** @param {import("playwright-core").Locator} element */
const heightOf = (element) => element.evaluate((box) => Math.round(box.getBoundingClientRect().height));

// Covers R2867.
export async function rowsNameTheirPerson() {
	const agent = await connect();
	const people = ["alice", "bob@example.com", "a-very-long-account-name@engineering.example.com"];
	for (const [i, sluiceperson] of people.entries()) {
		const session = agent.start(`s${i}`, { sluiceperson, agent: "claude-code" }, { label: "feature/retry-failed-uploads-with-backoff" });
		session.emit("x.sluice.session.titled", { title: "Retry failed uploads" });
	}
	agent.start("nobody", { sluiceperson: undefined, agent: "claude-code" }).emit("x.sluice.session.titled", { title: "Retry failed uploads" });
	await agent.flush();
	const page = await openBoard();
	for (const width of [360, 1000, 1280, 1920]) {
		await page.setViewportSize({ width, height: 800 });
		for (const [i, person] of people.entries()) assert(await row(page, `s${i}`).evaluate(isWhole, person), `${person} is cut off at ${width} px`);
		assert.equal(await heightOf(row(page, "nobody")), await heightOf(row(page, "s0")), `a row without a person is out of line at ${width} px`);
		await checkAccessible(page);
	}

	// The rows' columns line up without subgrids, which WebKit lays out slowly.
	const columns = await page.locator("#groups li a").evaluateAll((rows) => rows.map((link) => getComputedStyle(link).gridTemplateColumns));
	assert.equal(new Set(columns).size, 1);
	assert.doesNotMatch(columns[0], /subgrid/);

	agent.start("over").emit("session.ended");
	await awaitText(row(page, "over"), "Ended");
	/** @param {string} session @param {string} part */
	const colourOf = (session, part) => row(page, session).locator(part).evaluate((element) => getComputedStyle(element).color);
	assert.equal(await colourOf("over", ".name"), await colourOf("s0", ".who"));
	assert.notEqual(await colourOf("over", ".name"), await colourOf("s0", ".name"));
	await checkAccessible(page);
}
