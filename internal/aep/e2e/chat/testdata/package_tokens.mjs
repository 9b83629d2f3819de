// A page with keepToken, whose site goes down or whose user signs out.
import assert from "node:assert/strict";
import { createPrivateKey, sign } from "node:crypto";
import { tool } from "ai";
import { z } from "zod";
import { App, call, line, say, streamSteps, until } from "./package_rig.mjs";

const pkcs8Head = Buffer.from("302e020100300506032b657004220420", "hex");
const key = createPrivateKey({ key: Buffer.concat([pkcs8Head, Buffer.alloc(32)]), format: "der", type: "pkcs8" });
const signedOut = { kind: "unauthorized", reason: "signed-out", message: /^the user is signed out/ };
const down = () => Promise.reject(new Error("the site is down"));

/** @param {string} user @param {string} [jti] */
function tokenOf(user, jti) {
	const iat = Math.floor(Date.now() / 1000);
	const claims = { iss: "sluice", aud: "sluice", fleet: "default", sub: user, scope: "sluice:observe sluice:control", filter: { chatuser: user }, iat, exp: iat + 600, jti };
	const text = [{ alg: "EdDSA" }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
	return `${text}.${sign(null, Buffer.from(text), key).toString("base64url")}`;
}

/** Starts a reply that waits for Alice's approval. @param {number} [interruptAfter] */
async function startRefund(interruptAfter) {
	const [workersWay, tabsWay] = [await line(), await line()];
	const app = new App({ url: workersWay.url }, interruptAfter);
	const site = { paid: 0, token: /** @type {() => unknown} */ (() => tokenOf("alice")) };
	app.generate = (turn) => {
		const pay = tool({ inputSchema: z.object({}), execute: async (_, { toolCallId }) => (await turn.ask("Pay?", { toolCallId })).allowed && ++site.paid });
		return streamSteps(turn, [[call("pay")], say("Paid.")], { pay });
	};
	const tab = await app.tab({ client: { url: tabsWay.url, token: () => site.token(), keepToken: true } });
	await until(() => tab.loads === 2);
	void tab.chat.sendMessage({ text: "refund" });
	await until(() => tab.questions.length === 1 && tab.chat.status === "streaming");
	const [question] = tab.questions;
	return { site, tab, workersWay, tabsWay, allow: () => tab.transport.answer(question, "allow") };
}

export const together = {
	async "Allow works while the site is down"() {
		const { site, allow } = await startRefund();
		site.token = down;
		await allow();
		await until(() => site.paid === 1);
	},

	async "a dead worker is noticed while the site is down"() {
		const { site, tab, workersWay } = await startRefund(3000);
		site.token = down;
		workersWay.set("cut");
		await until(() => tab.chat.error?.message === "The reply was interrupted.");
	},

	async "Allow and Stop fail after signing out, and work after signing in"() {
		const { site, tab, allow } = await startRefund();
		for (const result of ["", tokenOf("alice", "revoked")]) {
			site.token = () => result;
			const want = result ? { ...signedOut, message: /^the relay does not accept the token/ } : signedOut;
			await assert.rejects(allow(), want);
			await assert.rejects(tab.transport.stop(), want);
		}
		assert.equal(site.paid, 0);
		site.token = () => tokenOf("alice");
		await allow();
		await until(() => site.paid === 1);
	},

	async "Alice's kept token does not answer for Bob"() {
		const { site, allow } = await startRefund();
		site.token = () => tokenOf("bob");
		await assert.rejects(allow(), { kind: "refused" });
		site.token = down;
		await assert.rejects(allow(), { kind: "refused" });
		assert.equal(site.paid, 0);
	},

	async "a prompt says that the user is signed out"() {
		const app = new App();
		const { chat } = await app.tab({ watch: false, client: { token: () => "", keepToken: true } });
		await chat.sendMessage({ text: "hello" });
		assert.match(String(chat.error?.message), signedOut.message);
		assert.deepEqual(app.saved, []);
	},

	async "a reply that must reconnect says so too, and ends after signing in"() {
		const { site, tab, tabsWay, allow } = await startRefund();
		site.token = () => "";
		tabsWay.set("cut");
		tabsWay.set("up");
		await until(() => signedOut.message.test(String(tab.chat.error?.message)));
		site.token = () => tokenOf("alice");
		await allow();
		await until(() => tab.lines().at(-1) === "Paid." && tab.chat.status === "ready");
	},
};
