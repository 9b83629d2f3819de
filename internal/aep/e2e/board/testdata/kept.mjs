// Scenarios for kept questions, which the relay asks in sessions of its own.
import assert from "node:assert/strict";
import { connect } from "./agent.mjs";
import { relay, tell, until } from "./setup.mjs";
import { awaitText, button, card, checkAccessible, openBoard, press, row } from "./tab.mjs";

/** @import {Page} from "./tab.mjs" */

const options = [{ id: "allow", label: "Allow" }, { id: "deny", label: "Deny" }];

/** Asks as a worker does, and returns the question's state. @param {string} session @param {string} key */
async function ask(session, key, { token = "secret-blue", timeout = 3_600_000 } = {}) {
	const body = {
		session, key, agent: "refunds", data: { kind: "permission", prompt: `Refund ${key}?`, options }, capture: "full",
		attributes: { sluiceproject: "shop" }, timeout_ms: timeout, taker: crypto.randomUUID(),
	};
	const response = await fetch(`${relay}/questions`, { method: "POST", headers: { Authorization: `Bearer ${token}`, "Content-Type": "application/json" }, body: JSON.stringify(body) });
	const answer = await response.text();
	assert.equal(response.status, 200, answer);
	return /** @type {{state: string, session: string}} */ (JSON.parse(answer));
}

/** @param {Page} page @param {string} key */
const cardOf = (page, key) => page.locator(".question:visible", { hasText: `Refund ${key}?` });

/** @param {Page} page @param {string} key */
const entryOf = (page, key) => page.locator("#entries .entry", { hasText: `Refund ${key}?` });

/** @param {Page} page */
const listed = (page) => page.locator("#groups [data-session]").evaluateAll((all) => all.map(({ dataset }) => dataset.session).sort());

export async function aKeptQuestionStandsForItsSession() {
	// One job has finished its run to wait. The other has neither a row nor events.
	const agent = await connect();
	agent.start("job-1").emit("run.finished", { summary: "Suspended." });
	const forged = agent.start("forger", { sluiceasker: "job-2" }, { parent: { session: "job-2" } }).ask({ kind: "permission", prompt: "Forged?", options, respond_via: ["control"] });
	await agent.flush();
	await ask("job-1", "a");
	const { session } = await ask("job-2", "b");
	await ask("job-2", "green", { token: "secret-green" });

	const page = await openBoard();
	await awaitText(cardOf(page, "b"), "job-2");
	await awaitText(card(page, forged), "forger");
	assert.deepEqual(await listed(page), ["forger", "job-1", "job-2"]);
	for (const name of ["job-1", "job-2"]) await awaitText(row(page, name), "Waiting");
	await checkAccessible(page);

	await press(button(cardOf(page, "a"), "Allow"));
	await awaitText(cardOf(page, "a"), "Allowed by blue. No worker has taken the answer yet.");
	await awaitText(row(page, "job-1"), "answer not taken yet");
	assert.equal(await page.locator("[data-run]").count(), 0, "a job that waits counts as finished");
	assert.equal((await ask("job-1", "a")).state, "answered");
	await page.locator(`[data-run="job-1"]`).waitFor();
	await press(row(page, "job-1").locator("a"));
	await awaitText(entryOf(page, "a"), "Allowed by blue. A worker has taken the answer");

	await page.goBack();
	await press(cardOf(page, "b").locator("h3 a"));
	await awaitText(page.locator("#session-title"), "job-2");
	await entryOf(page, "b").waitFor();
	assert.equal(await page.locator(".question:visible").count(), 1);
	await checkAccessible(page);
	await press(button(cardOf(page, "b"), "Deny"));
	await awaitText(entryOf(page, "b"), /^Denied by blue$/);

	// A notification leads to the question's own session.
	await page.goto(`${relay}/#session=${session}`);
	await awaitText(page.locator("#facts"), "Asked in");
	await awaitText(page.locator("#session-title"), "job-2");

	// A token that reads every fleet keeps the namesakes apart.
	const all = await openBoard("token=secret-all&session=job-2&fleet=green");
	await cardOf(all, "green").waitFor();
	await entryOf(all, "green").waitFor();
	assert.equal(await all.locator("#entries .entry").count(), 1);

	// Once the question's row has left, the list of earlier sessions still finds it.
	await page.routeWebSocket(/socket/, (socket) => socket.connectToServer().onMessage((message) => {
		if (JSON.parse(String(message)).session !== session) socket.send(message);
	}));
	await page.goto(`${relay}/#session=job-2`);
	await page.reload();
	await awaitText(entryOf(page, "b"), "Denied by blue");
	assert.equal(await page.locator("#entries .entry").count(), 1);
}

export async function stopWithdrawsKeptQuestions() {
	const agent = await connect();
	agent.start("job-1");
	await agent.flush();
	await ask("job-1", "a");
	await ask("job-2", "b");
	await ask("job-2", "c");
	const page = await openBoard("token=secret-blue&session=job-1");
	await cardOf(page, "a").waitFor();
	await press(button(page, "Stop"));
	assert.equal((await agent.nextCommand()).run, "r1");
	await awaitText(entryOf(page, "a"), "Withdrawn by blue without an answer");
	assert.equal((await ask("job-1", "a")).state, "withdrawn");
	assert.equal((await ask("job-2", "b")).state, "open");

	// No worker is connected, and one answer waits for a taker.
	await page.goto(`${relay}/#session=job-2`);
	await press(button(cardOf(page, "b"), "Allow"));
	await awaitText(entryOf(page, "b"), "No worker has taken the answer yet");
	await press(button(page, "Stop"));
	await awaitText(page, "Withdraw 2 kept questions?");
	await press(button(page, "Withdraw"));
	await awaitText(page, "Withdrew 2 kept questions.");
	await awaitText(entryOf(page, "b"), "Withdrawn by blue before a worker took the answer (Allowed by blue)");
	await until(() => button(page, "Stop").isHidden());
	for (const key of ["b", "c"]) assert.equal((await ask("job-2", key)).state, "withdrawn");

	await ask("job-2", "d", { timeout: 1000 });
	await awaitText(entryOf(page, "d"), "Timed out without an answer");
}

/** Waits for the words of an Allow that nobody took, and checks that the page promises nothing else. @param {Page} page @param {string} words */
async function awaitUnused(page, words) {
	await awaitText(page.locator("#entries"), words);
	await until(() => button(page, "Stop").isHidden());
	await until(async () => !/not taken yet|has taken|taken effect|Waiting/.test(await page.locator("body").innerText()));
}

/** Reports whether the page's Allow has come before the question's expiry. @param {Page} page @param {string} key @param {number} timeout */
async function allowAndLetExpire(page, key, timeout) {
	await ask("job-1", key, { timeout });
	await button(cardOf(page, key), "Allow").click({ timeout }).catch(() => {}); // the entry tells if it was too late
	// A closed card leaves by this clock.
	await page.evaluate(() => {
		const now = performance.now();
		performance.now = () => now;
	});
	await awaitText(entryOf(page, key), /Expired|Timed out/);
	return entryOf(page, key).getByText("Expired").isVisible();
}

export async function anUntakenAllowExpires() {
	// A busy machine gets more time.
	for (const timeout of [3000, 10_000, 40_000]) {
		const key = String(timeout);
		const page = await openBoard("token=secret-blue&session=job-1");
		if (!(await allowAndLetExpire(page, key, timeout))) continue;
		const words = "Expired before a worker took the answer (Allowed by blue)";
		await awaitText(cardOf(page, key), words);
		assert.equal(await cardOf(page, key).getAttribute("data-tone"), "warn");
		await awaitUnused(page, words);
		assert.equal((await ask("job-1", key)).state, "expired");
		await page.reload();
		await awaitUnused(page, words);
		return;
	}
	assert.fail("no Allow has come in time");
}

export async function aRevokedAllowIsVoid() {
	const { session } = await ask("job-1", "a");
	const approver = await openBoard();
	const page = await openBoard("token=secret-wall&session=job-1");
	const blind = await openBoard("token=secret-blind&session=job-1");
	await press(button(cardOf(approver, "a"), "Allow"));
	await awaitText(entryOf(page, "a"), "Allowed by blue. No worker has taken the answer yet");
	await awaitText(blind.locator("#entries"), "Answered by blue. No worker has taken the answer yet");
	tell("revoke");
	await awaitText(approver, "Your access has ended.");
	assert.equal((await ask("job-1", "a", { token: "secret-new" })).state, "void");
	const words = "Voided before a worker took the answer (Allowed by blue)";
	await awaitUnused(page, words);
	await awaitUnused(blind, "Voided before a worker took the answer (Answered by blue)");
	await awaitUnused(await openBoard(`token=secret-guest&session=${session}`), words);
}

export async function aLowCeilingOnlyDeniesKeptQuestions() {
	await ask("job-1", "a");
	const page = await openBoard("token=secret-guest&session=job-1");
	const open = page.locator(".question:not(.closed):visible");
	const entries = page.locator("#entries .entry");
	await press(button(open, "Allow"));
	await awaitText(open, "needs a higher ceiling");
	assert.equal((await ask("job-1", "a")).state, "open");
	await press(button(open, "Deny"));
	await awaitText(entries.first(), /^Denied by guest$/);

	await ask("job-1", "b");
	await press(button(cardOf(await openBoard(), "b"), "Allow"));
	await awaitText(entries.nth(1), "Allowed by blue. No worker has taken the answer yet");
	assert.equal((await ask("job-1", "b")).state, "answered");
	await awaitText(entries.nth(1), "Allowed by blue. A worker has taken the answer");
	assert.doesNotMatch(await page.content(), /Refund [ab]/);

	// A ceiling of none hides the option, so neither answer may read as used.
	const blind = await openBoard("token=secret-blind&session=job-1");
	for (const name of ["guest", "blue"]) await awaitText(blind.locator("#entries"), new RegExp(`^Answered by ${name}$`));
}
