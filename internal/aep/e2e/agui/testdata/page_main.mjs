// Uses the example's page, with CopilotKit's own components, as Alice and Bob.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { chromium } from "playwright-core";
import { addWorker, breakAgent, hold, install, killWorker, options, patience, payments, say, site, workers } from "./page_site.mjs";

/** @import { Page } from "playwright-core" */

install();
await Promise.all([addWorker(), addWorker()]);
const browser = await chromium.connectOverCDP(options.devtools);

/** The addresses outside the site that a page has asked for. None is fetched. @type {string[]} */
const foreign = [];

/** @param {string} username */
async function signIn(username) {
	const context = await browser.newContext({ httpCredentials: { username, password: "demo" }, viewport: { width: 800, height: 700 } });
	context.setDefaultTimeout(patience);
	await context.route((url) => url.origin !== site.url, (route) => {
		foreign.push(route.request().url());
		return route.abort();
	});
	return context.newPage();
}

/** Resolves once the page has begun to load its thread. @param {Page} page @param {string} [url] By default, it reloads. */
async function open(page, url) {
	await Promise.all([page.waitForResponse(/connect$/), url ? page.goto(url) : page.reload()]);
}

/** @param {() => Promise<unknown> | unknown} read @param {unknown} want */
async function becomes(read, want) {
	for (const end = Date.now() + patience; ; await sleep(100)) {
		try {
			return assert.deepEqual(await read(), want);
		} catch (error) {
			if (Date.now() > end) throw error;
		}
	}
}

/** Waits until the page's last messages are these. @param {Page} page @param {string[]} want */
function shows(page, ...want) {
	return becomes(async () => (await messagesOf(page)).slice(-want.length), want);
}

/** @param {Page} page */
async function messagesOf(page) {
	const texts = await page.getByTestId(/^copilot-(user|assistant)-message$/).filter({ hasNot: page.locator(".call") }).allInnerTexts();
	return texts.map((text) => text.trim()).filter(Boolean);
}

/** @param {Page} page */
const isIdle = (page) => page.locator('[data-copilot-running="false"]').waitFor();
/** @param {Page} page */
const box = (page) => page.getByTestId("copilot-chat-textarea");
/** @param {Page} page */
const allow = (page) => page.getByRole("button", { name: "Allow" });
/** Waits until the top of the page says this, or nothing. @param {Page} page @param {string} text */
const warns = (page, text) => becomes(() => page.locator("header [role=alert]").innerText(), text);
/** Waits until the last call has this result. @param {Page} page @param {string} text */
const hasResult = (page, text) => becomes(() => page.locator(".call p").last().innerText(), text);
/** @param {Page} page @param {string} name */
const photograph = (page, name) => page.screenshot({ path: `${options.shots}/${name}.png` });

/** @param {Page} page @param {string} text */
async function send(page, text) {
	await isIdle(page);
	await box(page).fill(text);
	await box(page).press("Enter");
}

/** @param {string} path @param {string} user @param {object} body */
function post(path, user, body) {
	const headers = { authorization: `Basic ${btoa(`${user}:demo`)}`, "content-type": "application/json" };
	return fetch(site.url + path, { method: "POST", headers, body: JSON.stringify(body) });
}

const first = await signIn("alice");
const second = await first.context().newPage();
await open(first, site.url);
const threadId = new URL(first.url()).hash.slice(1);

say("a reload in mid-reply, and a second tab, join the run on another worker");
hold(true);
await send(first, "one two HOLD three");
await shows(first, "one two HOLD three", "one two");
workers.reverse();
await Promise.all([open(first), open(second, first.url())]);
for (const page of [first, second]) await shows(page, "one two HOLD three", "one two");

say("Bob cannot read, stop or continue the thread");
const bob = await signIn("bob");
await open(bob, first.url());
await isIdle(bob);
assert.deepEqual(await messagesOf(bob), []);
await send(bob, "mine");
await bob.getByRole("alert").getByText("Thread not found").waitFor();
await bob.close();
const input = { threadId, runId: "run", messages: [{ id: "m", role: "user", content: "mine" }], tools: [], context: [], state: {}, forwardedProps: {} };
assert.equal((await (await post(`/copilotkit/agent/default/stop/${threadId}`, "bob", {})).json()).stopped, false);
assert.equal(await (await post("/agent/stop", "bob", { threadId })).json(), false);
assert.doesNotMatch(await (await post("/agent/connect", "bob", { threadId })).text(), /one two/);
assert.match(await (await post("/agent", "bob", input)).text(), /"code":"404"/);
assert.equal((await post("/copilotkit/agent/default/run", "bob", input)).status, 404);
assert.equal((await post("/agent", "nobody", input)).status, 401);
assert.equal((await post("/copilotkit/agent/default/run", "nobody", input)).status, 401);

say("no route reaches the agent without the runner, or takes a post of any size");
assert.equal((await post("/copilotkit/agent/default/suggest", "bob", input)).status, 404);
assert.equal((await post("/copilotkit/agent/default/run", "alice", { ...input, state: "x".repeat(4 << 20) })).status, 413);

say("the pages reconnect by themselves, and keep what is typed");
await box(first).fill("half a thought");
site.isDown = true;
site.cut();
await first.getByText("Reconnecting…").waitFor();
await becomes(() => site.failures >= 6, true);
site.isDown = false;
hold(false);
for (const page of [first, second]) await becomes(() => messagesOf(page), ["one two HOLD three", "one two HOLD three"]);
assert.equal(await box(first).inputValue(), "half a thought");

say("a prompt that does not reach the site goes back into the input box");
site.isDown = true;
await send(first, "lost");
await first.getByText("Reconnecting…").waitFor();
site.isDown = false;
await becomes(() => messagesOf(first), ["one two HOLD three", "one two HOLD three"]);
assert.equal(await box(first).inputValue(), "lost");

say("a tab that posts during a reply joins it, and gets its prompt back");
hold(true);
await send(first, "four HOLD five");
await shows(first, "four HOLD five", "four");
workers.reverse();
await send(second, "too early");
await shows(second, "four HOLD five", "four");
assert.equal(await box(second).inputValue(), "too early");
await warns(second, "This chat is still replying.");
await photograph(second, "refused");

say("Stop on another worker ends the reply in both tabs");
await second.getByTestId("copilot-send-button").click();
await Promise.all([isIdle(first), isIdle(second), warns(second, "")]);
hold(false);
await send(first, "six");
await shows(first, "four HOLD five", "four", "six", "six");

say("a user's approval outlives its worker, and counts once for two tabs");
await send(first, "refund 5");
await allow(first).waitFor();
await killWorker();
await open(second);
await allow(second).waitFor();
assert.equal(await second.locator(".question p").innerText(), 'Refund 5 euros?\nrefund {"euros":5}');

say("a prompt waits for the question's answer");
await send(first, "thanks");
await warns(first, "Answer the question first.");
await first.waitForResponse(/connect$/);
await isIdle(first);
assert.equal(await box(first).inputValue(), "thanks");
await photograph(first, "approval");

say("a click that reaches neither the site nor the agent is asked for again");
const lost = first.getByText("Your answer was lost.");
site.isDown = true;
await allow(first).click();
await warns(first, "Reconnecting…");
site.isDown = false;
await lost.waitFor();
breakAgent(true);
await allow(first).click();
await warns(first, "The reply has failed.");
await lost.waitFor();
await photograph(first, "lost-click");
breakAgent(false);
await allow(first).click();
await shows(first, "refund 5", "Refunded 5 euros.");
await Promise.all([warns(first, ""), hasResult(first, "Refunded 5 euros.")]);
await isIdle(first);
await allow(second).click();
await second.getByRole("alert").getByText("no longer open").waitFor();
await shows(second, "refund 5", "Refunded 5 euros.");
await second.close();
assert.deepEqual(payments, ["paid 5 euros to alice"]);

say("staff approve a large refund, and the user cannot");
const { connect } = await import(`${options.root}/engine/client/js/client.mjs`);
const support = connect({ url: options.relay, token: options.support });
const questions = async () => (await support.sessions({ filter: { session: threadId } })).sessions[0].questions ?? [];
for (const euros of [500, 600]) { // a subagent asks for the second
	await send(first, `refund ${euros}`);
	await becomes(async () => (await questions()).length, 1);
	await hasResult(first, "Staff must approve this refund.");
	assert.equal(await allow(first).count(), 0);
	await photograph(first, "staff");
	const [question] = await questions();
	assert.equal(question.data.prompt, `Refund ${euros} euros?\nrefund {"euros":${euros}}`);
	await support.command(threadId, "control.attention.respond", { answer: { option: "allow" } }, { question });
	await shows(first, `refund ${euros}`, `Refunded ${euros} euros.`);
	await isIdle(first);
	await warns(first, "");
}

say("an expired question says so, and the thread goes on");
await send(first, "refund 7");
await allow(first).click();
await warns(first, "That question has expired.");
await allow(first).waitFor({ state: "detached" });

say("a failed reply says so, also after a reload");
breakAgent(true);
await send(first, "anybody there?");
await warns(first, "The reply has failed.");
breakAgent(false);
await open(first);
await warns(first, "Your last message got no reply.");

say("a reply whose worker is killed shows as interrupted, and the thread goes on");
await addWorker();
hold(true);
await send(first, "seven HOLD eight");
await shows(first, "seven HOLD eight", "seven");
await killWorker();
await first.getByRole("alert").getByText("interrupted").waitFor();
await send(first, "nine");
await shows(first, "nine", "nine");

say("Stop ends a dead worker's reply");
await addWorker();
await send(first, "ten HOLD eleven");
await shows(first, "ten HOLD eleven", "ten");
await killWorker();
await open(first);
const [stopped] = await Promise.all([first.waitForResponse(/\/stop\//), first.getByRole("button", { name: "Stop" }).click()]);
assert.equal((await stopped.json()).stopped, true);

say("after a worker dies just after Allow, the page says that the call may have taken effect, and can send");
await addWorker();
await send(first, "refund 8");
await allow(first).click();
await becomes(() => payments.at(-1), "paid 8 euros to alice");
await killWorker();
hold(false);
await warns(first, "The reply was interrupted.");
await hasResult(first, "The call has no result. It may or may not have taken effect.");
await photograph(first, "interrupted");
await send(first, "twelve");
await shows(first, "twelve", "twelve");
await warns(first, "");
assert.deepEqual(payments.splice(0), [5, 500, 600, 8].map((euros) => `paid ${euros} euros to alice`));

/** @param {string} question @param {string} name */
const press = (question, name) => first.locator(".question", { hasText: question }).getByRole("button", { name }).click();

say("the second half of a double click does not answer the next question");
await send(first, "[[1],[2]]");
await first.evaluate(() => new MutationObserver((_, observer) => {
	const next = [...document.querySelectorAll(".question")].find(({ textContent }) => textContent.includes("2 euros?"));
	next?.querySelector("button")?.click();
	if (next) observer.disconnect();
}).observe(document.body, { childList: true, characterData: true, subtree: true }));
await press("1 euros?", "Allow");
await press("2 euros?", "Deny");
await becomes(() => payments, ["1: true", "2: false"]);

say("each of two interrupts at once gets its own answer");
await send(first, "[[3,4]]");
await press("4 euros?", "Allow");
assert.equal(await first.locator(".question", { hasText: "4 euros?" }).locator("button:enabled").count(), 0, "an answered question takes a second choice");
await press("3 euros?", "Deny");
await becomes(() => payments.slice(2), ["3: false", "4: true"]);

say("a reconnect forgets the first of two answers, and asks for both again");
await send(first, "[[5,6]]");
await allow(first).first().waitFor();
/** @type {import("playwright-core").Route[]} */
const heldConnects = [];
await first.route(/connect$/, (route) => void heldConnects.push(route), { times: 1 });
site.isDown = true;
await send(first, "lost");
await becomes(() => heldConnects.length, 1);
site.isDown = false;
await press("5 euros?", "Allow");
await heldConnects[0].continue();
await press("5 euros?", "Deny");
await press("6 euros?", "Allow");
await becomes(() => payments.slice(4), ["5: false", "6: true"]);

say("an interrupt without an amount goes to staff");
await send(first, "[[null]]");
const isForStaff = (/** @type {import("@sluice-relay/client").Event} */ { data }) => String(data?.for) === "support";
await becomes(async () => (await questions()).some(isForStaff), true);
assert.equal(await allow(first).count(), 0);

say("a user starts a new thread");
await Promise.all([first.waitForResponse(/connect$/), first.getByRole("link", { name: "New chat" }).click()]);
await send(first, "anew");
await becomes(() => messagesOf(first), ["anew", "anew"]);

assert.deepEqual(foreign, []);
say("passed");
