// Builds the example with Next.js. The slow test then uses it as Alice, through two deploys.
import assert from "node:assert/strict";
import { once } from "node:events";
import { chromium } from "playwright-core";
import { build, install, pause, proceed, serve } from "./next_app.mjs";
import { say, Site } from "./site.mjs";
import { answerAsStaff, button, Chat, exits, options, refunded, signIn, waiting } from "./user.mjs";

/** @import { Server } from "./next_app.mjs" */

/** @type {{port: string}} */
const { port } = JSON.parse(process.argv[2]);
const site = new Site("app", options.relay); // only its address is used
site.url = `http://127.0.0.1:${port}`;
// For requests outside the page. Playwright's would abort at the login's 401, which Next.js logs as an error.
const headers = { authorization: `Basic ${btoa("alice:demo")}` };

/**
 * Reads the whole response, because Node aborts an unread one when it collects it as garbage.
 * Next.js logs an uncaught exception for an aborted post that the proxy has refused.
 * @param {string} url @param {RequestInit} [init]
 */
async function statusOf(url, init) {
	const response = await fetch(url, init);
	await response.text();
	return response.status;
}

/** @param {Chat} chat */
async function refusals(chat) {
	say("the routes refuse a stranger, plain text and a bad ID");
	assert.equal(await statusOf(`${site.url}/token`), 401);
	assert.equal(await statusOf(chat.api), 401);
	assert.equal(await statusOf(chat.api, { method: "POST", headers, body: "Hello" }), 403);
	assert.equal(await statusOf(`${chat.api}.json`, { headers }), 404);
}

/** @param {Chat} chat */
async function replies(chat) {
	const [tab] = chat.tabs;
	say("a reply survives a reload");
	pause();
	await chat.send(tab, "Before … after");
	await chat.streams("Before");
	await tab.reload();
	await chat.streams("Before");
	proceed();
	await chat.ends("finished", "Before … after");

	say("a tool runs in the page");
	await chat.send(tab, "time zone");
	await chat.ends("finished", "[timeZone: done] Europe/Lisbon");

	say("a link leads to another chat, and back");
	await tab.getByRole("link", { name: "second" }).click();
	await tab.locator("article").first().waitFor({ state: "detached" });
	await tab.getByRole("link", { name: "first" }).click();
	await chat.shows("Send");
}

/** @param {Chat} chat @param {Server} first */
async function deploys(chat, first) {
	const [tab] = chat.tabs;
	say("a deploy lets a reply finish");
	pause();
	await chat.send(tab, "Old … server");
	await chat.streams("Old");
	await first.terminate();
	const second = await serve(port);
	proceed();
	await chat.ends("finished", "Old … server");
	await exits(first.child, 143);
	await chat.isSaved();

	say("an approval outlasts the only server");
	await chat.send(tab, "refund");
	await chat.shows(...waiting);
	second.child.kill("SIGKILL");
	await once(second.child, "exit");
	const third = await serve(port);
	await button(tab, "Allow").click();
	await chat.ends("finished", refunded);
	await answerAsStaff(chat);
	await chat.isSaved();
	assert.deepEqual([...second.payments, ...third.payments].map((line) => line.split(" ")[1]), ["5", "500", "500"]);
}

/** @param {Chat} chat */
async function remove(chat) {
	say("a chat is deleted");
	assert.equal(await statusOf(chat.api, { method: "DELETE", headers }), 204);
	assert.equal(await chat.listed(), undefined);
	chat.lines = [];
	await chat.isSaved();
}

install();
if (options.slow) await build("--webpack");
await build("--turbopack");
if (options.slow) {
	const server = await serve(port);
	const alice = await signIn(await chromium.connectOverCDP(options.devtools), site, "alice");
	const chat = new Chat(alice, "first");
	await chat.open();
	await refusals(chat);
	await replies(chat);
	await deploys(chat, server);
	await remove(chat);
}
say("passed");
