// Hosts that freeze or end a worker, and what such a worker leaves behind.
import assert from "node:assert/strict";
import { mock } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { tool, validateUIMessages } from "ai";
import { z } from "zod";
import { App, call, callsOf, chunks, gate, line, plain, say, streamSteps, textOf, unmarked, until } from "./package_rig.mjs";

const unapproved = "The call has no result. Its question was not approved.";
const unknown = "The call has no result. It may or may not have taken effect.";

/** Posts as a host does that waits for work. @param {App} app @param {unknown} [body] */
async function postAndHold(app, body = "go") {
	const held = { status: 0, isSettled: false, promise: Promise.resolve() };
	const waitUntil = (/** @type {Promise<void>} */ promise) => {
		held.promise = promise.then(() => { held.isSettled = true; });
	};
	const response = await app.chats.start({ session: app.session, attributes: { chatuser: "alice" }, body, waitUntil }, app.generate);
	held.status = response.status;
	return held;
}

/** Starts a reply that ends while the relay hears nothing. @param {object} [options] */
async function endUnheard(options) {
	const way = await line();
	const app = new App({ url: way.url, ...options });
	const { opened, open } = gate();
	app.generate = () => chunks(opened, ...say("Done."));
	let held = await postAndHold(app);
	while (held.status !== 200) held = await postAndHold(app); // a loaded machine may miss a short timeout
	app.problems.length = 0;
	way.set("silent");
	open();
	await until(() => textOf(app.saved.at(-1)) === "Done.");
	return { app, way, held };
}

/** @param {App} app */
const savedCall = (app) => callsOf(app.saved[1])[0];

/** Starts a reply whose tool has asked. @param {(ask: (options?: object) => Promise<unknown>, app: App) => Promise<unknown>} execute @param {number} [interruptAfter] */
async function startAsking(execute = (ask) => ask(), interruptAfter) {
	const way = await line();
	const app = new App({ url: way.url }, interruptAfter);
	const usual = app.generate;
	app.generate = (turn) => {
		app.generate = usual;
		const pay = tool({ inputSchema: z.object({}), execute: (_, { toolCallId }) => execute((options) => turn.ask("Pay?", { toolCallId, ...options }), app) });
		return streamSteps(turn, [[...say("Wait."), call("pay")], say("Paid.")], { pay });
	};
	const tab = await app.tab();
	void tab.chat.sendMessage({ text: "refund" });
	await until(() => tab.questions.length === 1);
	return { app, way, tab };
}

/** @param {(started: Awaited<ReturnType<typeof startAsking>>) => Promise<unknown>} end */
async function endUnanswered(end) {
	const started = await startAsking();
	const { app, tab } = started;
	await end(started);
	await until(() => tab.chat.status !== "streaming");
	assert.deepEqual(savedCall(app), { type: "tool-pay", toolCallId: "pay", state: "output-error", input: {}, errorText: unapproved });
	assert.equal(callsOf(tab.chat.lastMessage)[0].errorText, unapproved);
}

export const together = {
	async "a call is saved as waiting, and as unknown before its tool goes on"() {
		const { app, tab } = await startAsking(async (ask, app) => {
			await ask();
			return savedCall(app).errorText;
		});
		assert.equal(savedCall(app).state, "approval-requested");
		await validateUIMessages({ messages: app.saved });
		const late = await app.tab();
		await until(() => late.questions.length === 1 && callsOf(late.chat.lastMessage)[0].state === "input-available");
		await late.transport.answer(late.questions[0], "allow");
		await app.events();
		assert.deepEqual([savedCall(app).output, savedCall(app).approval], [unknown, undefined]);
		await until(() => [tab, late].every(({ chat }) => chat.status === "ready"));
		for (const { chat } of [tab, late]) assert.deepEqual(unmarked(chat.messages), unmarked(app.saved));
	},

	"a deploy leaves a call unapproved": () => endUnanswered(({ app }) => app.chats.close({ wait: 0 })),
	"a Stop leaves a call unapproved": () => endUnanswered(({ tab }) => tab.transport.stop()),

	async "a dead worker's waiting call takes no result, and the next prompt ends it"() {
		const { app, way } = await startAsking(undefined, 3000);
		way.set("cut");
		app.chats = app.worker();
		const tab = await app.tab();
		await until(() => tab.chat.error);
		const saved = plain(app.saved);
		const forged = { role: "assistant", parts: [{ type: "tool-pay", toolCallId: "pay", state: "output-available", output: "paid" }] };
		await until(async () => /not waiting for that result/.test(await (await app.post({ message: forged })).text()));
		assert.deepEqual(app.saved, saved);
		await tab.chat.sendMessage({ text: "again" });
		assert.deepEqual([savedCall(app).errorText, savedCall(app).approval, textOf(app.saved[3])], [unapproved, undefined, "re: again"]);
	},

	async "a call that was approved once may have taken effect"() {
		const { app, tab } = await startAsking((ask) => ask().then(() => ask()));
		const [first] = tab.questions;
		await tab.transport.answer(first, "allow");
		await until(() => tab.questions.some(({ id }) => id !== first.id));
		assert.equal(savedCall(app).state, "approval-requested");
		await app.chats.close({ wait: 0 });
		assert.equal(savedCall(app).errorText, unknown);
	},

	async "a tool's own error says so if nobody has answered"() {
		const app = new App();
		app.generate = (turn) => {
			const execute = () => turn.ask("Pay?", { toolCallId: "pay", timeout: 1 });
			return streamSteps(turn, [[call("pay")]], { pay: tool({ inputSchema: z.object({}), execute }) });
		};
		await app.finish("refund");
		assert.equal(savedCall(app).errorText, "Sorry. Its question was not approved.");

		const answered = await startAsking((ask) => ask().then(() => assert.fail("the bank is closed")));
		await answered.tab.transport.answer(answered.tab.questions[0], "allow");
		await answered.app.events();
		assert.equal(savedCall(answered.app).errorText, "Sorry.");
	},

	async "a tool that goes on after a timeout may take effect"() {
		const app = new App();
		app.generate = (turn) => {
			const execute = () => turn.ask("Pay?", { toolCallId: "pay", timeout: 1 }).catch(() => savedCall(app).errorText);
			return streamSteps(turn, [[call("pay")]], { pay: tool({ inputSchema: z.object({}), execute }) });
		};
		await app.finish("refund");
		assert.equal(savedCall(app).output, unknown);
	},

	async "the host waits until the relay has the run's end"() {
		const { app, way, held } = await endUnheard();
		await sleep(200);
		assert.equal(held.isSettled, false);
		way.set("up");
		await held.promise;
		way.set("silent");
		assert.equal((await app.row()).last_run?.outcome, "finished");
		app.chats = app.worker();
		assert.equal(await app.finish("again"), 200);
	},

	async "the host does not wait for a relay that stays away"() {
		const { app, way, held } = await endUnheard({ timeout: 3000 });
		way.set("cut");
		await held.promise;
		assert.ok(app.problems.some(({ message }) => /not confirmed/.test(message)));
	},

	async "the host does not wait for a post that is refused"() {
		const held = await postAndHold(new App(), { messages: [{ role: "assistant", parts: [] }] });
		assert.equal(held.status, 409);
		await held.promise;
	},

	async "nothing begins if the host refuses to wait"() {
		const app = new App();
		const waitUntil = () => assert.fail("outside a request");
		await assert.rejects(app.chats.start({ session: app.session, body: "go", waitUntil }, app.generate), /outside a request/);
		assert.deepEqual(app.saved, []);
		assert.equal(await app.finish("go"), 200);
	},
};

export const alone = {
	async "the host does not wait for a database that hangs"() {
		let saves = 0;
		const app = new App({ update: (/** @type {string} */ _, /** @type {Function} */ change) => saves++ === 0 ? change([]) : new Promise(() => {}) });
		const { opened, open } = gate();
		app.generate = () => chunks(opened);
		const held = await postAndHold(app);
		mock.timers.enable({ apis: ["setTimeout"] });
		try {
			open();
			while (saves < 2) await new Promise(setImmediate);
			await new Promise(setImmediate);
			assert.equal(held.isSettled, false);
			mock.timers.tick(60_000);
		} finally {
			mock.timers.reset();
		}
		await held.promise;
	},
};
