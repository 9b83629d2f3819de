// Scenarios for the view of kept questions.
import assert from "node:assert/strict";
import { relay, until } from "./setup.mjs";
import { awaitText, button, checkAccessible, openBoard, press, whileOffline } from "./tab.mjs";

/** @import {Page} from "./tab.mjs" */

const options = [{ id: "allow", label: "Allow" }, { id: "deny", label: "Deny" }];
const headers = { Authorization: "Bearer secret-blue", "Content-Type": "application/json" };

/** Asks as a worker does. @param {string} key @param {object} [members] of the request */
async function ask(key, members) {
	const body = { session: "refunds", key, agent: "refunds", data: { kind: "permission", prompt: `Refund ${key}?`, options }, taker: crypto.randomUUID(), ...members };
	const response = await fetch(`${relay}/questions`, { method: "POST", headers, body: JSON.stringify(body) });
	const answer = await response.text();
	assert.equal(response.status, 200, answer);
	return /** @type {{state: string}} */ (JSON.parse(answer));
}

/** @param {Page} page @param {string} key */
const recordOf = (page, key) => page.locator(".record", { has: page.getByText(key, { exact: true }) });

/** Waits until the list is whole, and has these keys in this order. @param {Page} page @param {string[]} keys */
const awaitKeys = (page, keys) => until(async () => {
	const isWhole = (await page.locator("#records-count").innerText()) !== "";
	return isWhole && String(await page.locator(".record .key").allTextContents()) === String(keys);
});

/** @param {Page} page @param {string} key */
const allow = (page, key) => press(button(page.locator(".question:visible", { hasText: `Refund ${key}?` }), "Allow"));

export async function anApproverSeesAllHerAnswers() {
	const keys = Array.from({ length: 300 }, (_, i) => `order-${i}`);
	for (let i = 0; i < keys.length; i += 20) await Promise.all(keys.slice(i, i + 20).map((key) => ask(key)));
	await ask("other", { session: "payroll" });
	const page = await openBoard("token=secret-blue&session=refunds", { width: 390, isMobile: true });
	/** @type {Map<string, string>} */
	const answers = new Map();
	// She takes the cards as they come, and denies every fourth. A tap would wait for each card to settle.
	await until(async () => {
		const given = await page.locator(".question:not(.closed):visible").evaluateAll((cards, done) => {
			const fresh = cards.map((card) => ({ card, key: /order-\d+/.exec(card.querySelector(".ask")?.textContent ?? "")?.[0] ?? "" })).filter(({ key }) => key && !done.includes(key));
			return fresh.slice(0, 40 - done.length).map(({ card, key }, i) => {
				const label = i % 4 ? "Allow" : "Deny";
				[...card.querySelectorAll("button")].find((one) => one.textContent === label)?.click();
				return { key, label };
			});
		}, [...answers.keys()]);
		for (const { key, label } of given) answers.set(key, label === "Deny" ? "Denied by blue" : "Allowed by blue, not taken yet");
		return answers.size === 40;
	});

	await page.getByRole("link", { name: "All kept questions of this session" }).tap();
	await awaitText(page.locator("#records-count"), "300 questions");
	assert.equal(await page.locator(".record").count(), 50);
	await button(page, "Show more").tap();
	assert.equal(await page.locator(".record").count(), 100);
	await page.getByLabel("Whose").selectOption("My answers");
	await awaitText(page.locator("#records-count"), /^40 questions/);
	const seen = await page.locator(".record:visible").evaluateAll((all) => all.map((one) => [".key", ".text", ".became"].map((part) => one.querySelector(part)?.textContent)));
	assert.deepEqual(seen.sort(), [...answers].map(([key, outcome]) => [key, `Refund ${key}?`, outcome]).sort());

	// A change reaches a list of several pages.
	await page.getByLabel("Whose").selectOption("Everybody’s");
	await awaitText(page.locator("#records-count"), "300 questions");
	for (const count of [301, 302]) {
		await ask(`order-${count}`);
		await awaitText(page.locator("#records-count"), `${count} questions`);
	}
}

export async function keptQuestionsAreListed() {
	const page = await openBoard("token=secret-blue", { timezoneId: "Pacific/Kiritimati" });
	await press(page.getByRole("link", { name: "Kept questions" }));
	await awaitText(page, "No kept question matches.");
	const keys = ["paid", "stopped", "dropped", "moved"];
	for (const [i, key] of keys.entries()) {
		await ask(key, { from: ["blue"] });
		await awaitKeys(page, keys.slice(0, i + 1).reverse());
	}
	const inbox = await openBoard();
	for (const key of ["paid", "stopped", "moved"]) {
		await allow(inbox, key);
		await awaitText(recordOf(page, key), "Allowed by blue, not taken yet");
	}
	await ask("paid", { from: ["blue"] });
	await awaitText(recordOf(page, "paid"), "Allowed by blue, and taken");
	assert.deepEqual(await recordOf(page, "paid").locator("dt").allTextContents(), ["Asked", "Answered", "Taken"]);
	await ask("moved", { from: ["guest"] });
	await awaitText(recordOf(page, "moved"), /the answer by blue \(.*\) was set aside, because the approvers had changed/);
	await ask("moved", { from: ["guest", "wall"] });
	await awaitText(recordOf(page, "moved"), "Waiting for guest, wall");
	await whileOffline(page, () => fetch(`${relay}/questions?session=refunds&key=dropped`, { method: "DELETE", headers }));
	await awaitText(recordOf(page, "dropped"), "Withdrawn by its worker");

	await press(button(recordOf(page, "stopped"), "Withdraw"));
	await press(button(page.getByRole("dialog"), "Cancel"));
	await press(button(recordOf(page, "stopped"), "Withdraw"));
	await awaitText(page.getByRole("dialog"), "already allowed");
	await press(button(page.getByRole("dialog"), "Withdraw"));
	await awaitText(recordOf(page, "stopped"), "Withdrawn by blue before a worker took the answer (Allowed by blue)");
	assert.equal((await ask("stopped", { from: ["blue"] })).state, "withdrawn");
	assert.equal(await button(page, "Withdraw").count(), 1, "only the question that still waits");

	const prompt = `<b>Pay</b>\u202e ${"x".repeat(500)} to Zoë`;
	await ask("long", { session: "payroll", data: { kind: "permission", prompt, options } });
	await awaitText(recordOf(page, "long"), "<b>Pay</b>\\u202e");
	await checkAccessible(page);
	await page.getByRole("searchbox").fill("ZOË waiting");
	await awaitKeys(page, ["long"]);
	await page.getByLabel("Asked when").selectOption("Last 90 days");
	await page.reload();
	await awaitKeys(page, ["long"]);
	assert.equal(await page.getByLabel("Asked when").inputValue(), "90");
	await page.getByRole("searchbox").fill("");
	await page.getByLabel("Whose").selectOption("My answers");
	await awaitKeys(page, ["moved", "stopped", "paid"]);

	// The dates are the browser's, and both are included.
	const listed = await (await fetch(`${relay}/questions`, { headers })).json();
	const asked = listed.questions.map((/** @type {{asked_at: string}} */ one) => Date.parse(one.asked_at));
	const dateOf = (/** @type {number} */ time) => new Date(time).toLocaleDateString("sv", { timeZone: "Pacific/Kiritimati" });
	await page.getByLabel("Asked when").selectOption("Between dates");
	await page.getByLabel("Up to").fill(dateOf(Math.min(...asked) - 86_400_000));
	await awaitKeys(page, []);
	await page.getByLabel("Up to").fill(dateOf(Math.max(...asked)));
	await page.getByLabel("Asked from").fill(dateOf(Math.min(...asked)));
	await awaitKeys(page, ["moved", "stopped", "paid"]);
	await page.getByLabel("Asked from").fill(dateOf(Math.max(...asked) + 86_400_000));
	await awaitKeys(page, []);
	await press(button(page, /^Inbox/));
	await page.locator("#inbox").waitFor();

	const blind = await openBoard("token=secret-blind&kept=payroll");
	await awaitKeys(blind, ["long"]);
	await awaitText(blind, "The text is hidden from this token");
	assert.equal(await button(blind, "Withdraw").count(), 0);
	const all = await openBoard("token=secret-all&kept=payroll&fleet=blue");
	await awaitKeys(all, ["long"]);
	await all.goto(`${relay}/#kept=payroll`);
	await awaitKeys(all, []);
}

export async function anOlderNodeGivesNoList() {
	await ask("a");
	const page = await openBoard();
	// 1.13 refuses a session. It ignores the other selectors, and does not say so.
	await page.route(/\/questions\?/, async (route) => {
		if (route.request().url().includes("session=")) return route.fulfill({ status: 400, body: 'the query parameter "session" has no effect here' });
		const { questions } = await (await fetch(`${relay}/questions`, { headers })).json();
		await route.fulfill({ json: { questions, more: false } });
	});
	for (const address of ["kept=refunds", "kept"]) {
		await page.goto(`${relay}/#${address}`);
		await page.reload();
		await awaitText(page, "a node of the relay must be upgraded");
		assert.equal(await page.locator(".record").count(), 0);
	}
	await page.unrouteAll({ behavior: "wait" });
	await awaitKeys(page, ["a"]);
}

export async function noHistoryMeansNoList() {
	const page = await openBoard("token=secret-blue&kept");
	await awaitText(page, /The list could not be read: .*SLUICE_HISTORY/);
}
