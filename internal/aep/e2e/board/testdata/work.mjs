// Scenarios that count the page's work: its redraws, layouts, elements and downloads.
import assert from "node:assert/strict";
import { connect, permission } from "./agent.mjs";
import { until } from "./setup.mjs";
import { awaitText, awaitTitle, button, card, openBoard, row } from "./tab.mjs";

/** @import {Page} from "./tab.mjs" */

/** Returns a function that reports the page's work from now on. @param {Page} page */
async function countWork(page) {
	const counts = await page.evaluateHandle(() => {
		const counted = { redraws: 0, elements: 0 };
		// Each redraw sets the title, which replaces its text node.
		const titles = new MutationObserver((changes) => (counted.redraws += changes.length));
		titles.observe(document.head, { subtree: true, childList: true });
		const create = document.createElement.bind(document);
		document.createElement = (/** @type {string} */ tag) => {
			counted.elements++;
			return create(tag);
		};
		return counted;
	});
	const devtools = await page.context().newCDPSession(page);
	await devtools.send("Performance.enable");
	const layouts = async () => Number((await devtools.send("Performance.getMetrics")).metrics.find(({ name }) => name === "LayoutCount")?.value);
	const before = await layouts();
	return async () => ({ layouts: (await layouts()) - before, ...(await counts.jsonValue()) });
}

/** Returns the responses that the page gets from now on. @param {Page} page @param {string} part of their URLs */
function responsesTo(page, part) {
	/** @type {import("playwright-core").Response[]} */
	const responses = [];
	page.on("response", (response) => response.url().includes(part) && responses.push(response));
	return responses;
}

/** Playwright keeps every tab visible, so this only tells the page. @param {Page} page @param {boolean} isHidden */
const setHidden = (page, isHidden) => page.evaluate((value) => {
	Object.defineProperty(document, "hidden", { value, configurable: true });
	document.dispatchEvent(new Event("visibilitychange"));
	return document.querySelectorAll(".question").length; // before any timer can draw
}, isHidden);

export async function aBusyFleetIsDrawnSparingly() {
	const agent = await connect();
	const sessions = Array.from({ length: 20 }, (_, i) => agent.start(`s${i}`, { sluiceproject: `project-${i}` }));
	await agent.flush();
	const page = await openBoard();
	await page.mouse.move(200, 10);
	const work = await countWork(page);
	for (const session of sessions) session.emit("tool.requested", { tool: { name: "Bash", call_id: "c1" } });
	await until(async () => (await page.getByText("Active · Bash").count()) === sessions.length);
	const { layouts, redraws } = await work();
	assert(layouts <= redraws + 2, `${redraws} redraws took ${layouts} layouts`);

	const began = Date.now();
	for (const session of sessions) session.emit("run.finished", { summary: "Done." });
	await until(async () => (await page.locator("[data-run]").count()) === sessions.length);
	const forRuns = (await work()).redraws - redraws;
	const seconds = (Date.now() - began) / 1000; // each brings a tick of the page's clock, and one of the relay's
	assert(forRuns <= 4 + 2 * seconds, `20 runs took ${forRuns} redraws in ${seconds} s`);
}

export async function aHiddenTabOnlyCounts() {
	const agent = await connect();
	const [asker, other] = [agent.start("asker"), agent.start("other")];
	await agent.flush();
	const page = await openBoard();
	await setHidden(page, true);
	const lookups = responsesTo(page, "sessions/events");
	other.emit("run.finished", { summary: "Done unseen." });
	asker.ask(permission("make"));
	await awaitTitle(page, 1);
	await awaitText(row(page, "other"), "Active");
	assert.equal(await page.locator(".question").count(), 0);
	assert(lookups.every((lookup) => !lookup.url().includes("other")));
	assert.equal(await setHidden(page, false), 1, "a tab that returns is drawn at once");
	await awaitText(page, "Done unseen.");

	// The worker reports the tap on a notification before it brings the tab to the front.
	await setHidden(page, true);
	const question = asker.ask(permission("make test"));
	await awaitTitle(page, 2);
	await page.evaluate((place) => navigator.serviceWorker.dispatchEvent(new MessageEvent("message", { data: { place } })), `session=asker&question=${question}`);
	assert(await card(page, question).isVisible());
	assert.equal(await page.locator("body").getAttribute("data-view"), "session");
}

export async function aHiddenTabMissesNothing() {
	const agent = await connect();
	const [asker, other] = [agent.start("asker"), agent.start("other")];
	await agent.flush();
	const page = await openBoard();
	await setHidden(page, true);
	let hasLookedUp = false;
	/** Chromium reports some requests as failed although the page has read their bodies. @param {import("playwright-core").Request} request */
	const note = (request) => { hasLookedUp ||= request.url().includes("sessions/events"); };
	page.on("requestfinished", note).on("requestfailed", note);
	other.emit("run.failed", { reason: "error" });
	asker.emit("x.sluice.message.replied", { text: "Mind the gap." });
	const question = asker.ask(permission("make"));
	await until(async () => hasLookedUp);
	await page.route("**/sessions/events?*", () => {}); // no later lookup ends
	await setHidden(page, false);
	await awaitText(card(page, question), "Mind the gap.");
	asker.emit("attention.timeout", {}, { subject: question });
	await until(async () => (await page.locator("#inbox-clear").textContent()) === "No questions for you.");
}

export async function aPieceBuildsOneBlock() {
	const session = (await connect()).start("s1");
	/** @param {number} index @param {string} text */
	const write = (index, text) => session.emit("x.sluice.message.delta", { index, text }, { subject: "m1", severity: "debug" });
	write(0, `${"A paragraph.\n\n".repeat(100)}The end`);
	const page = await openBoard("token=secret-blue&session=s1");
	await awaitText(page, "The end");
	const work = await countWork(page);
	write(1, " is near.");
	await awaitText(page, "The end is near.");
	const { elements } = await work();
	assert(elements <= 10, `one piece made ${elements} elements`);
}

// Covers R2871.
export async function aLargeFleetIsSearchedInPlace() {
	const agent = await connect();
	for (let i = 0; i < 500; i++) agent.start(`s${i}`);
	await agent.flush();
	const page = await openBoard();
	const search = page.locator("#search");
	await search.fill("s499");
	await awaitText(page, "The relay holds no earlier sessions.");
	agent.start("last");
	await awaitText(page, "1 of 501 sessions");
	assert(await page.locator("#past").isVisible(), "the rows count only when a search begins");
	await search.fill("");
	await page.locator("#past").waitFor({ state: "hidden" });

	const lists = responsesTo(page, "sessions?since");
	await search.fill("s499");
	await awaitText(page, "1 of 501 sessions");
	assert(await page.locator("#past").isHidden());
	assert.equal(lists.length, 0);
	await button(page, "Show earlier sessions").click();
	await awaitText(page, "The relay holds no earlier sessions.");
	assert(lists.length > 0);
}
