// Uses the example as Alice and Bob. The model repeats each prompt, so the exact text of every reply is known.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { chromium } from "playwright-core";
import { install, startNetwork, startSite } from "./site.mjs";

/** @import { BrowserContext, Page } from "playwright-core" */

const patience = 50_000;
const options = JSON.parse(process.argv[2]);
install(options);
/** @type {typeof import("@sluice-relay/client")} */
const { connect } = await import(`${options.root}/engine/client/js/client.mjs`);
const network = await startNetwork(options.relay);
const site = await startSite(network.url);
const browser = await chromium.connectOverCDP(options.devtools);

/** Names the next step, or tells the Go test what to do with the relay. @param {string} line */
const say = (line) => console.log(JSON.stringify(line));

/** @param {() => unknown} read @param {unknown} want */
async function eventually(read, want) {
	const deadline = Date.now() + patience;
	while (Date.now() < deadline) {
		if (isDeepStrictEqual(await read(), want)) return;
		await sleep(50);
	}
	assert.deepEqual(await read(), want);
}

/** Returns a user's browser, and a client with her token. @param {string} username */
async function signIn(username) {
	const context = await browser.newContext({ httpCredentials: { username, password: "demo" } });
	context.setDefaultTimeout(patience);
	context.on("weberror", (error) => console.error(error.error()));
	const token = await (await context.request.get(`${site.url}/token`)).text();
	return { context, token, client: connect({ url: options.relay, token }) };
}

/** @param {{context: BrowserContext}} user */
async function open({ context }) {
	const tab = await context.newPage();
	await tab.goto(`${site.url}/#order-7`);
	await eventually(() => tab.evaluate("document.getElementById('allow').onclick !== null"), true);
	return tab;
}

/** @param {Page} tab @param {string} text */
async function send(tab, text) {
	await tab.fill("input", text);
	await tab.press("input", "Enter");
}

const alice = await signIn("alice");
const session = "alice:order-7";
const row = async () => (await alice.client.sessions({ filter: { session } })).sessions[0];
const lastType = async () => /** @type {{type: string}} */ ((await row()).last_event).type;
const tabs = [await open(alice)];
/** @type {string[]} The lines of Alice's chat before the current reply. */
const transcript = [];

/** @param {Page} tab @param {string} text */
async function prompt(tab, text) {
	await send(tab, text);
	transcript.push(`user: ${text}`);
}

/** Waits until each of Alice's tabs shows exactly the transcript and this reply. @param {string} reply */
async function allShow(reply) {
	const want = [...transcript, `assistant: ${reply}`].join("\n");
	for (const tab of tabs) await eventually(() => tab.locator("#log, #problem").allTextContents(), [want, ""]);
}

/** @param {string} outcome @param {string} reply */
async function ends(outcome, reply) {
	await allShow(reply);
	await eventually(lastType, `run.${outcome}`);
	for (const tab of tabs) await tab.waitForSelector("#ask", { state: "hidden" });
	transcript.push(`assistant: ${reply}`);
}

say("a reply survives a reload");
const parts = ["Grüße 👩‍👩‍👧 <b>one</b> two two", "after the reload 你好", "through the silence", "while the relay is down", "and the end."];
const upTo = (/** @type {number} */ count) => parts.slice(0, count).join(" … ");
await prompt(tabs[0], upTo(5));
await allShow(upTo(1));
site.proceed();
await tabs[0].reload();
await allShow(upTo(2));

say("it survives a silent network");
const closeSilent = network.silence();
site.proceed();
await allShow(upTo(3));
closeSilent();

say("it survives a restart of the relay");
say("kill");
await eventually(() => fetch(`${options.relay}/healthz`).then(() => "up", () => "down"), "down");
site.proceed();
say("start");
await allShow(upTo(4));
site.proceed();
await ends("finished", upTo(5));

say("the other server refuses a prompt during a reply");
await prompt(tabs[0], "Stop me here … too late");
await allShow("Stop me here");
const second = await alice.context.request.post(`${site.url}/chats/order-7`, { data: "again", headers: { origin: site.url } });
assert.equal(second.status(), 409);

say("Stop from a second tab ends the reply");
tabs.push(await open(alice));
await allShow("Stop me here");
await tabs[1].click("#stop");
await ends("cancelled", "Stop me here");

say("Deny and Stop both prevent a refund");
await prompt(tabs[1], "refund");
await tabs[0].click("#deny");
await ends("finished", "The refund was denied.");
const callEvents = [];
for await (const { event } of alice.client.follow({ filter: { session, type: ["tool.*", "attention.requested"] }, cursor: "start" })) {
	if (event) callEvents.push(event);
	if (event?.type === "tool.completed") break;
}
const [call] = callEvents;
assert.deepEqual(callEvents.map(({ type, run, cause }) => [type, run, cause]), [
	["tool.requested", call.run, undefined], ["attention.requested", call.run, call.id], ["tool.completed", call.run, call.id],
]);
await prompt(tabs[0], "refund");
await tabs[1].waitForSelector("#ask");
await tabs[1].click("#stop");
await ends("cancelled", "");

await prompt(tabs[0], "refund");
await tabs[0].waitForSelector("#ask");
while (tabs.length < 7) {
	say(`tab ${tabs.length + 1} finds the open question`);
	const tab = await open(alice);
	assert.equal(await tab.textContent("#question"), "Refund 5 euros?");
	tabs.push(tab);
}

say("a second user who posts her chat's ID gets a chat of his own");
const bob = await signIn("bob");
const his = await open(bob);
await send(his, "Hello");
await eventually(() => his.textContent("#log"), "user: Hello\nassistant: Hello");
assert.equal(await his.isVisible("#ask"), false);

say("his token sees and commands nothing of hers");
assert.deepEqual((await bob.client.sessions({})).sessions.map((listed) => listed.session), ["bob:order-7"]);
const stream = await fetch(`${options.relay}/stream?cursor=start&live=0`, { headers: { authorization: `Bearer ${bob.token}` } });
const visible = await stream.text();
assert.match(visible, /Hello/);
assert.doesNotMatch(visible, /alice/);
const question = (await row()).questions?.[0];
assert.ok(question);
const attempts = [{}, { chatuser: "bob" }, { chatuser: "alice" }].flatMap((attributes) => [
	bob.client.command(session, "control.cancel", { scope: "run" }, { attributes }),
	bob.client.command(session, "control.attention.respond", { answer: { option: "allow" } }, { attributes, question }),
]);
await Promise.all(attempts.map((attempt) => assert.rejects(attempt, { kind: "refused" })));
assert.deepEqual(site.payments, []);

say("an approval works from the seventh tab");
await tabs[6].click("#allow");
await ends("finished", "Refunded 5 euros.");
await eventually(() => site.payments, ["paid 5 euros to alice"]);

say("the next prompt ends the run of a server that has died");
await Promise.all(tabs.splice(1).map((tab) => tab.close()));
await prompt(tabs[0], "Half a … reply");
await allShow("Half a");
site.crash();
await eventually(async () => Boolean((await row()).connected), false);
await prompt(tabs[0], "Once more");
await eventually(lastType, "run.finished");
assert.equal((await row()).run, undefined);
await tabs[0].reload();
await allShow("Once more");
say("passed");
