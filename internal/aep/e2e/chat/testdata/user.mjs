// A user of the example, with her tabs. The model repeats each prompt, so the exact text of every reply is known.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { importPKCS8, SignJWT } from "jose";
import { patience, say } from "./site.mjs";

/** @import { Browser, Page } from "playwright-core" */
/** @import { Site } from "./site.mjs" */
/** @typedef {Awaited<ReturnType<typeof signIn>>} User */

/** @type {{root: string, key: string, bundle: string, relay: string, devtools: string, slow: boolean}} */
export const options = JSON.parse(process.argv[2]);
/** @type {typeof import("@sluice-relay/client")} */
const { connect } = await import(`${options.root}/engine/client/js/client.mjs`);

/** @param {() => unknown} read @param {unknown} want */
export async function eventually(read, want) {
	const deadline = Date.now() + patience;
	while (Date.now() < deadline) {
		if (isDeepStrictEqual(await read(), want)) return;
		await sleep(100);
	}
	assert.deepEqual(await read(), want);
}

/** Waits until a process has ended with this status. @param {import("node:child_process").ChildProcess} child @param {number} status */
export const exits = (child, status) => eventually(() => [child.exitCode, child.signalCode], [status, null]);

/** Returns a user's browser, and a client with her token. @param {Browser} browser @param {Site} site @param {string} name */
export async function signIn(browser, site, name) {
	const viewport = { width: 360, height: 400 }; // a small one is cheap to draw
	const context = await browser.newContext({ httpCredentials: { username: name, password: "demo" }, timezoneId: "Europe/Lisbon", viewport });
	context.setDefaultTimeout(patience);
	context.on("weberror", (error) => console.error(error.error()));
	const token = await (await context.request.get(`${site.url}/token`)).text();
	return { name, site, context, token, client: connect({ url: options.relay, token, onProblem() {} }) };
}

/** @param {Page} tab @param {string} name */
export const button = (tab, name) => tab.locator(`button:text-is("${name}")`);

/** Returns a line for each message, question and error, and then the form's button. @param {Page} tab */
export const shown = (tab) => tab.locator("main").locator("article, section strong, [role=alert], form button").evaluateAll((elements) => elements.map((element) => {
	if (element.tagName !== "ARTICLE") return element.textContent;
	return `${element.className}: ${[...element.querySelectorAll("p")].map((part) => part.textContent).join(" ")}`;
}));

/** One chat, in all the tabs that have it open. */
export class Chat {
	/** @type {Page[]} */
	tabs = [];
	/** @type {string[]} The lines before the current reply. */
	lines = [];

	/** @param {User} user @param {string} id */
	constructor(user, id) {
		this.user = user;
		this.id = id;
		this.session = `${user.name}:${id}`;
		this.api = `${user.site.url}/chats/${id}`;
	}

	/** @param {(tab: Page) => unknown} [prepare] Runs before the page loads. */
	async open(prepare) {
		const tab = await this.user.context.newPage();
		await prepare?.(tab);
		await Promise.all([tab.waitForResponse(this.api), tab.goto(`${this.user.site.url}/#${this.id}`)]);
		this.tabs.push(tab);
		return tab;
	}

	async close() {
		await Promise.all(this.tabs.splice(0).map((tab) => tab.close()));
	}

	/** @param {Page} tab @param {string} text */
	async send(tab, text, line = text) {
		await tab.getByLabel("Message").fill(text);
		await button(tab, "Send").click();
		this.lines.push(`user: ${line}`);
	}

	/** Waits until each tab shows exactly the earlier lines and these. @param {string[]} lines */
	async shows(...lines) {
		for (const tab of this.tabs) await eventually(() => shown(tab), [...this.lines, ...lines]);
	}

	/** @param {string} reply @param {string[]} questions */
	streams(reply, ...questions) {
		return this.shows(`assistant: ${reply}`, ...questions, "Stop");
	}

	/** @param {string} outcome @param {string} reply @param {string[]} errors */
	async ends(outcome, reply, ...errors) {
		await this.shows(`assistant: ${reply}`, ...errors, "Send");
		await eventually(async () => (await this.events("run.*")).at(-1)?.type, `run.${outcome}`);
		this.lines.push(`assistant: ${reply}`);
	}

	/** Checks that the server has saved what the tabs show. */
	async isSaved() {
		await this.tabs[0].reload();
		await eventually(() => shown(this.tabs[0]), [...this.lines, "Send"]);
	}

	/** Posts a prompt as a page would, and returns the status. @param {string} text */
	async post(text, server = this.user.site.url) {
		const data = { id: this.id, trigger: "submit-message", messages: [{ id: crypto.randomUUID(), role: "user", parts: [{ type: "text", text }] }] };
		return (await this.user.context.request.post(`${server}/chats/${this.id}`, { data })).status();
	}

	async listed() {
		return (await this.user.client.sessions({ filter: { session: this.session } })).sessions[0];
	}

	/** Returns the stored events of these types. @param {string[]} type @returns {Promise<import("@sluice-relay/client").Event[]>} */
	async events(...type) {
		const query = new URLSearchParams({ cursor: "start", live: "0", filter: JSON.stringify({ session: this.session, type }) });
		const response = await fetch(`${options.relay}/stream?${query}`, { headers: { authorization: `Bearer ${this.user.token}` } });
		const lines = (await response.text()).split("\n").filter((line) => line.startsWith("data: "));
		return lines.map((line) => JSON.parse(line.slice("data: ".length))).filter((event) => event.aep);
	}
}

export const waiting = ["assistant: [refund: needs approval]", "Refund 5 euros?", "Send"];
export const waitingForStaff = ["assistant: [largeRefund: needs approval]", "Waiting for staff to approve 500 euros."];
export const refunded = "[refund: done] Refunded 5 euros.";

/** Has staff allow two large refunds. A wake-up resumes the first, and a reload the second. @param {Chat} chat */
export async function answerAsStaff(chat) {
	const token = await new SignJWT({ iss: "sluice", aud: "sluice", fleet: "chat", sub: "support", scope: "sluice:observe sluice:control" })
		.setProtectedHeader({ alg: "EdDSA" }).setIssuedAt().setExpirationTime("10m").sign(await importPKCS8(options.key, "EdDSA"));
	const support = connect({ url: options.relay, token, onProblem() {} });
	const wake = async (/** @type {unknown} */ event) => (await fetch(`${chat.user.site.url}/wake`, { method: "POST", body: JSON.stringify(event) })).status;
	const questions = async () => (await support.sessions({ filter: { sluiceasker: chat.session } })).sessions.flatMap((row) => row.questions ?? []);
	assert.deepEqual([await wake(null), await wake({ sluiceasker: {} }), await wake({ sluiceasker: "%:nobody" })], [400, 400, 204]);
	for (const isWoken of [true, false]) {
		say(`staff allow a large refund, and ${isWoken ? "a wake-up" : "a reload"} resumes the chat`);
		await chat.send(chat.tabs[0], "large refund");
		await chat.shows(...waitingForStaff, "Send");
		await eventually(async () => (await questions()).length, 1);
		const [question] = await questions();
		assert.equal(await wake(question), 204);
		await support.command(String(question.session), "control.attention.respond", { answer: { option: "allow" } }, { question });
		if (isWoken) assert.equal(await wake(question), 200);
		else await chat.tabs[0].reload();
		await chat.ends("finished", "[largeRefund: done] Refunded 500 euros.");
	}
	await support.close();
}
