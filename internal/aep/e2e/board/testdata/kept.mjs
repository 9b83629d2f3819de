// Scenarios for kept questions, which the relay asks in sessions of its own.
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { connect } from "./agent.mjs";
import { connectClient } from "./served.mjs";
import { relay, tell, until } from "./setup.mjs";
import { awaitText, button, card, checkAccessible, openBoard, press, row } from "./tab.mjs";

/** @import {Page} from "./tab.mjs" */

const options = [{ id: "allow", label: "Allow" }, { id: "deny", label: "Deny" }];

/** Asks as a worker does, and returns the question's state. @param {string} session @param {string} key @param {Record<string, unknown>} [more] the token, the timeout, and other members */
async function ask(session, key, { token = "secret-blue", timeout = 3_600_000, ...more } = {}) {
	const body = {
		session, key, agent: "refunds", data: { kind: "permission", prompt: `Refund ${key}?`, options }, capture: "full",
		attributes: { sluiceproject: "shop" }, timeout_ms: timeout, taker: crypto.randomUUID(), ...more,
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
	await awaitText(page, "Also withdraw this session’s 1 kept question? No worker");
	await press(button(page, "Keep"));
	assert.equal((await ask("job-1", "a")).state, "open");
	await press(button(page, "Stop"));
	await press(button(page, "Withdraw"));
	await awaitText(entryOf(page, "a"), "Withdrawn by blue without an answer");
	assert.equal((await ask("job-1", "a")).state, "withdrawn");
	assert.equal((await ask("job-2", "b")).state, "open");

	// No worker is connected, and one answer waits for a taker.
	await page.goto(`${relay}/#session=job-2`);
	await press(button(cardOf(page, "b"), "Allow"));
	await awaitText(entryOf(page, "b"), "No worker has taken the answer yet");
	await press(button(page, "Stop"));
	await awaitText(page, "Withdraw 2 kept questions? 1 is already allowed.");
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

export async function aRestoreVoidsAnAllow() {
	const { session } = await ask("job-1", "a");
	await ask("job-1", "b");
	const page = await openBoard("token=secret-blue&session=job-1");
	const list = await openBoard("token=secret-wall&kept");
	await press(button(cardOf(page, "a"), "Allow"));
	await awaitText(entryOf(page, "a"), "Allowed by blue. No worker has taken the answer yet");
	await awaitText(list, "Allowed by blue, not taken yet");
	tell("restore");
	const words = "Voided before a worker took the answer (Allowed by blue)";
	await awaitUnused(page, words);
	await awaitText(entryOf(page, "b"), "Voided without an answer");
	await awaitText(list, words);
	assert.equal((await ask("job-1", "a")).state, "void");
	await awaitUnused(await openBoard(`token=secret-blind&session=${session}`), "Voided before a worker took the answer (Answered by blue)");
}

export async function stopEndsARunWithItsQuestion() {
	const sluice = await connectClient();
	await ask("job-1", "other", { from: ["guest"] });
	const work = (/** @type {{ask: Function}} */ run) => run.ask("Refund own?", { key: "own" });
	const ending = sluice.session("job-1").run("Refund it.", work).catch((/** @type {{kind: string}} */ { kind }) => kind);
	const page = await openBoard("token=secret-blue&session=job-1");
	await cardOf(page, "own").waitFor();
	await press(button(page, "Stop"));
	assert.equal(await ending, "cancelled");
	await awaitText(entryOf(page, "own"), "Withdrawn without an answer");
	await awaitText(page.locator("#ending"), "Also withdraw this session’s 1 kept question? 1 is for other people.");
	await press(button(page, "Keep"));
	assert.equal((await ask("job-1", "other", { from: ["guest"] })).state, "open");

	// Without a handler, a client cannot end its session, but it gives up a question.
	const job = sluice.session("job-2");
	job.emit("session.started");
	const second = await openBoard("token=secret-blue&session=job-2");
	await awaitText(second.locator("#session-state"), "Active");
	assert(await button(second, "Stop").isHidden(), "the client would refuse it");
	const asked = job.ask("Go on?").then(() => "answered", () => "dismissed");
	await press(button(second, "Stop"));
	await awaitText(second.locator("#ending"), "No run is open. Dismiss the session’s 1 question?");
	await press(button(second, "Dismiss"));
	assert.equal(await asked, "dismissed");
	await sluice.close();

	const end = (/** @type {{session: {emit: Function}}} */ { session }) => void session.emit("session.ended");
	const ender = await connectClient({ commands: { "control.cancel": end } });
	ender.session("job-2").emit("tool.requested", { tool: { name: "Refund" } });
	await awaitText(second.locator("#facts"), "Refund");
	await press(button(second, "Stop"));
	await press(button(second, "End session"));
	await awaitText(second.locator("#session-state"), "Ended");
	await ender.close();
}

export async function stopWithdrawsAsManyAsItSays() {
	const keys = Array.from({ length: 270 }, (_, i) => `k${i}`);
	await Promise.all(keys.map((key, i) => ask("job-1", key, { from: [i < 7 ? "guest" : "blue"] })));
	const page = await openBoard("token=secret-blue&session=job-1");
	const texts = page.locator("#entries .entry .detail:visible", { hasText: "Refund" });
	await until(async () => (await texts.count()) === 20);
	await page.locator("#stop").press("Enter");
	await awaitText(page.locator("#ending"), "Withdraw 270 kept questions? 7 are for other people.");
	await ask("job-1", "later");
	await entryOf(page, "later").waitFor();
	await page.locator("#end").press("Enter");
	await awaitText(page.locator("#compose"), "Withdrew 270 kept questions.");
	const open = await fetch(`${relay}/questions?state=open`, { headers: { Authorization: "Bearer secret-blue" } });
	assert.deepEqual((await open.json()).questions.map((/** @type {{key: string}} */ { key }) => key), ["later"]);
}

export async function aCardOrAnEntryWithdrawsItsQuestion() {
	for (const key of ["a", "b", "c"]) await ask("job-1", key);
	const page = await openBoard("token=secret-blue&session=job-1");
	const dialog = page.getByRole("dialog");
	await awaitText(cardOf(page, "a").locator(".terms"), /^Key a$/);
	assert.match(await cardOf(page, "a").innerText(), /Expires .*\d\d:\d\d/);
	assert.doesNotMatch(await cardOf(page, "a").innerText(), /relay/);
	await press(button(cardOf(page, "a"), "Withdraw…"));
	await checkAccessible(page);
	await press(button(dialog, "Cancel"));
	assert.equal((await ask("job-1", "a")).state, "open");
	await press(button(cardOf(page, "a"), "Withdraw…"));
	await press(button(dialog, "Withdraw"));
	await awaitText(entryOf(page, "a"), "Withdrawn by blue without an answer");
	assert.equal(await button(entryOf(page, "a"), "Withdraw…").count(), 0);

	for (const key of ["b", "c"]) {
		await press(button(cardOf(page, key), "Allow"));
		await awaitText(entryOf(page, key), "No worker has taken the answer yet");
		await press(button(entryOf(page, key), "Withdraw…"));
		await awaitText(dialog, `Withdraw ${key}? It is already allowed`);
		if (key === "c") assert.equal((await ask("job-1", key)).state, "answered");
		await press(button(dialog, "Withdraw"));
	}
	await awaitText(dialog, "the question had already ended");
	assert.equal((await ask("job-1", "b")).state, "withdrawn");

	await ask("job-1", "d");
	const wall = await openBoard("token=secret-wall&session=job-1");
	await entryOf(wall, "b").waitFor();
	await cardOf(wall, "d").waitFor();
	assert.equal(await button(wall, "Withdraw…").count(), 0);
}

export async function aStoppedAskWithAKeyIsInTheInbox() {
	const own = { token: "secret-alice-adapter", agent: "ask" };
	for (const key of ["denied", "mine"]) await ask(`ask-${key}`, key, own);
	await ask("ask-stopped", "a `b` **c**", own);
	const alice = await openBoard("token=secret-alice");
	await press(button(cardOf(alice, "denied"), "Deny"));
	await press(button(cardOf(alice, "mine"), "Withdraw…"));
	await press(button(alice, "Withdraw"));
	await awaitText(row(alice, "ask-mine"), "Ended");
	const bob = await openBoard("token=secret-bob&kept=ask-stopped");
	await button(bob, "Withdraw").waitFor(); // as on a card, whoever owns it
	await bob.goto(`${relay}/#session=ask-stopped`);
	await press(button(bob, "Stop"));
	await press(button(bob, "Withdraw"));
	const entry = alice.locator(`[data-run="ask-stopped"]`);
	await awaitText(entry, "Stopped by bob.");
	await awaitText(entry, "Key: a `b` **c**");
	assert.equal(await alice.locator("[data-run]").count(), 1);
	await press(button(entry, "Clear"));
	await entry.waitFor({ state: "detached" });
}

export async function aQuestionHasOneCardThroughItsRounds() {
	const fields = [{ id: "euros", type: "number", required: true }];
	const data = { kind: "form", prompt: "Refund a?", options, fields, context: { defaults: { euros: 120 } } };
	const handTo = (/** @type {string[]} */ ...from) => ask("job-1", "a", { from, data });
	const { session } = await handTo("guest");
	const page = await openBoard("token=secret-blue&session=job-1");
	const only = cardOf(page, "a");
	const first = await only.getAttribute("data-question");
	/** Returns what the page has announced of the next round. @param {string[]} from */
	const nextRound = async (...from) => {
		const before = await only.getAttribute("data-question");
		await page.locator("#announcer").evaluate((announcer) => announcer.replaceChildren());
		assert.equal((await handTo(...from)).state, "open");
		await page.locator(`.question:not([data-question="${before}"])`).waitFor();
		assert.equal(await only.count(), 1);
		return page.locator("#announcer").innerText();
	};
	assert.match(await nextRound("blue"), /New question/);
	await only.getByRole("textbox", { name: "Euros" }).fill("80");
	assert.equal(await nextRound("blue", "wall"), "");
	assert.equal(await only.getByRole("textbox", { name: "Euros" }).inputValue(), "80");
	assert.doesNotMatch(await only.innerText(), /set aside/);
	await press(button(only, "Allow"));
	await awaitText(entryOf(page, "a"), "Allowed by blue: Euros = 80. No worker");
	await nextRound("wall");
	await awaitText(only, "An earlier Allow was set aside, because the person who gave it is no longer asked.");
	await awaitText(entryOf(page, "a"), /^waiting$/);
	assert.equal(await entryOf(page, "a").count(), 1);

	for (const place of [`session=job-1&question=${session}`, `session=job-1&question=${first}`, `session=${session}&question=${first}`]) {
		await page.goto(`${relay}/#${place}`);
		await page.reload();
		await awaitText(page.locator(".linked"), "Waiting for wall.");
	}
	await awaitText(page.locator("#entries"), "Asked again, with another list of approvers");
	await awaitText(page.locator("#entries"), "Asked again. The answer (Allowed by blue: Euros = 80) was set aside, because its approver is no longer asked");
	assert.doesNotMatch(await page.locator("#facts").innerText(), /relay/);
	await press(button(page, "Stop"));
	await press(button(page, "Withdraw"));
	await awaitText(page.locator("#inbox-gone"), "no longer open. Withdrawn by blue");
}

export async function anAnswerCrossesAHandover() {
	const page = await openBoard();
	/** @type {(() => void)[]} */
	const held = [];
	await page.routeWebSocket(/socket/, (socket) => {
		const server = socket.connectToServer();
		socket.onMessage((message) => (String(message).includes("control.attention.respond") ? held.push(() => server.send(message)) : server.send(message)));
	});
	await page.reload();
	for (const [key, words, state] of [["Allow", "Your answer was not applied. Asked again", "open"], ["Deny", "Your answer has taken effect: Deny.", "answered"]]) {
		await ask("job-1", key, { from: ["blue"] });
		await press(button(cardOf(page, key), key));
		await until(() => held.length > 0);
		await ask("job-1", key, { from: ["blue", "guest"] });
		await until(async () => (await cardOf(page, key).count()) === 2);
		held.pop()?.();
		await awaitText(cardOf(page, key), words);
		assert.equal((await ask("job-1", key, { from: ["blue", "guest"] })).state, state);
	}
}

export async function aRevokedAllowIsSetAside() {
	const { session } = await ask("job-1", "a");
	const approver = await openBoard();
	const page = await openBoard("token=secret-wall&session=job-1");
	const blind = await openBoard(`token=secret-blind&session=${session}`);
	await press(button(cardOf(approver, "a"), "Allow"));
	await awaitText(entryOf(page, "a"), "Allowed by blue. No worker has taken the answer yet");
	await awaitText(blind.locator("#entries"), "Answered by blue. No worker has taken the answer yet");
	tell("revoke");
	await awaitText(approver, "Your access has ended.");
	await setTimeout(120_000); // until then, the node's access file may just be late (R5029)
	assert.equal((await ask("job-1", "a", { token: "secret-new" })).state, "open");
	await awaitText(cardOf(page, "a"), "An earlier Allow was set aside, because the access of the person who gave it has ended.");
	await awaitText(blind.locator("#entries"), "Asked again. The answer (Answered by blue) was set aside, because its approver’s access has ended");
	await until(async () => !/not taken yet|has taken|taken effect/.test(await page.locator("body").innerText()));
}

export async function aLowCeilingOnlyDeniesKeptQuestions() {
	await ask("job-1", "a");
	const page = await openBoard("token=secret-guest&session=job-1");
	const open = page.locator(".question:not(.closed):visible");
	const entries = page.locator("#entries .entry");
	await awaitText(open, "Your token’s capture ceiling (metadata) hides the text, so you cannot allow this.");
	assert.deepEqual(await open.locator(".answers button:visible").allInnerTexts(), ["Deny"]);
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

	// The same ceiling shows a question that was asked at its level.
	await ask("job-1", "c", { capture: "metadata" });
	await press(button(cardOf(page, "c"), "Allow"));
	await awaitText(entryOf(page, "c"), "Allowed by guest");

	await ask("job-2", "d");
	const sealedPage = await openBoard("token=secret-sealed&session=job-2");
	const sealed = sealedPage.locator(".question:visible");
	await awaitText(sealed, "capture ceiling (none) hides the text");
	assert.doesNotMatch(await sealed.innerText(), /terminal|window/);
	await press(button(sealedPage, "Stop"));
	await awaitText(sealedPage.locator("#ending"), "Withdraw 1 kept question? Your token’s capture ceiling (none) hides who is asked");
	await press(button(sealedPage, "Cancel"));
	await press(button(sealed, "Deny"));
	await until(async () => (await ask("job-2", "d")).state === "answered");
}
