// Dead workers, and outages that must not look like one.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@sluice-relay/client";
import { tool } from "ai";
import { z } from "zod";
import { App, call, callsOf, chunks, gate, line, plain, say, streamSteps, textOf, unmarked, until } from "./package_rig.mjs";

const interruptAfter = 3000;
const isSlow = process.env.SLUICE_SLOW === "1";
const interrupted = "The reply was interrupted.";

/** Starts a reply that waits for an approval, on a worker with a line of its own. */
async function startRefund(limit = interruptAfter) {
	const way = await line();
	const app = new App({ url: way.url }, limit);
	const usual = app.generate;
	const state = { paid: 0, signal: new AbortController().signal };
	app.generate = (turn) => {
		app.generate = usual;
		state.signal = turn.signal;
		const pay = tool({ inputSchema: z.object({}), execute: async (_, { toolCallId }) => (await turn.ask("Pay?", { toolCallId })).allowed && ++state.paid });
		return streamSteps(turn, [[call("pay")], say("Paid.")], { pay });
	};
	const tabsWay = await line();
	const client = { url: tabsWay.url };
	const tabs = [await app.tab({ client }), await app.tab({ client })];
	await until(() => tabs.every(({ loads }) => loads === 2));
	void tabs[0].chat.sendMessage({ text: "refund" });
	await until(() => tabs.every(({ questions, chat }) => questions.length === 1 && chat.status === "streaming"));
	return { app, way, tabsWay, tabs, state, question: tabs[0].questions[0] };
}

/** @param {Awaited<ReturnType<App["tab"]>>[]} tabs */
const untilInterrupted = (tabs) => until(() => tabs.every(({ chat, questions }) => chat.error?.message === interrupted && questions.length === 0));

/** @param {"cut" | "silent"} how */
async function loseWorker(how) {
	const { app, way, tabs, state, question } = await startRefund();
	way.set(how);
	app.chats = app.worker();
	await untilInterrupted(tabs);
	assert.equal(callsOf(tabs[1].chat.lastMessage)[0].state, "output-error");
	tabs.push(await app.tab());
	await untilInterrupted(tabs);

	await tabs[0].chat.sendMessage({ text: "again" });
	await until(() => tabs.every((tab) => tab.lines().at(-1) === "re: again" && tab.chat.status === "ready"));
	assert.ok(!(await app.row()).open_questions);
	const saved = plain(app.saved);
	way.set("up");
	await until(() => state.signal.aborted);
	await until(async () => !(await app.row()).connected);
	await assert.rejects(app.sluice.command(app.session, "control.attention.respond", { answer: { option: "allow" } }, { question, timeout: 1500 }));
	assert.deepEqual([state.paid, app.saved, (await app.row()).last_run?.outcome], [0, saved, "finished"]);
	for (const { chat } of tabs) assert.deepEqual(unmarked(chat.messages), unmarked(saved));
}

export const together = {
	"a worker dies": () => loseWorker("cut"),
	"a worker's machine vanishes": () => loseWorker("silent"),

	async "by default every tab learns within 30 s"() {
		if (!isSlow) return;
		const { app, way, tabs } = await startRefund(30_000);
		way.set("silent");
		const start = performance.now();
		await untilInterrupted(tabs);
		assert.ok(performance.now() - start < 30_000);
		app.chats = app.worker();
		await tabs[1].chat.sendMessage({ text: "again" });
		assert.equal(tabs[1].lines().at(-1), "re: again");
	},

	async "a turn follows one whose worker's clock is ahead"() {
		const app = new App();
		const epoch = Date.now() + 3_600_000;
		const early = connect({ url: (await line()).url, token: "token-of-the-server", agent: "chat" });
		early.session(app.session, { epoch, attributes: { chatuser: "alice" } }).emit("run.finished", {}, { run: "early" });
		await early.close();
		assert.equal(await app.finish({ messages: [{ role: "assistant", parts: [] }] }), 409);
		assert.equal(await app.finish("go"), 200);
		assert.ok(Number((await app.row()).position?.epoch) > epoch);
	},

	async "a worker that comes back to its open run goes on"() {
		const { way, tabs, question } = await startRefund();
		way.set("silent");
		await untilInterrupted(tabs);
		way.set("up");
		await until(() => tabs.every(({ questions, chat }) => questions.length === 1 && chat.status === "streaming"));
		await tabs[1].transport.answer(question, "allow");
		await until(() => tabs.every((tab) => tab.lines()[1] === "Paid." && tab.chat.status === "ready"));
	},

	async "a long wait and a short cut interrupt nothing"() {
		const { app, way, tabs, question } = await startRefund();
		const loadsBefore = tabs.map(({ loads }) => loads);
		way.set("cut");
		way.set("up");
		await sleep(1.5 * interruptAfter); // that nothing happens is the point
		assert.deepEqual(tabs.map(({ chat, loads }) => [chat.status, loads]), loadsBefore.map((loads) => ["streaming", loads]));
		assert.equal((await app.post("too early", app.worker())).status, 409);
		await tabs[1].transport.answer(question, "allow");
		await until(() => tabs[0].lines()[1] === "Paid.");
	},

	async "a reply that has ended is not interrupted by a stream that is slow to reconnect"() {
		const app = new App({}, interruptAfter);
		const sluice = {
			...app.sluice,
			async *follow(/** @type {object} */ options) {
				await sleep(1.5 * interruptAfter);
				yield* app.sluice.follow(options);
			},
		};
		const { chat, lines } = await app.tab({ watch: false, transport: { sluice } });
		await chat.sendMessage({ text: "go" });
		assert.deepEqual([chat.error, lines()], [undefined, ["go", "re: go"]]);
	},

	async "an answer does not reach the tool if a later turn is in the transcript"() {
		const { app, tabs, state, question } = await startRefund(30_000);
		app.saved.push({ id: "later", role: "user", parts: [{ type: "text", text: "later" }] });
		const saved = plain(app.saved);
		await tabs[0].transport.answer(question, "allow");
		assert.equal((await app.events()).at(-1)?.type, "run.failed");
		assert.deepEqual([state.paid, state.signal.aborted, app.saved], [0, true, saved]);
	},

	async "a worker that is cut off from the relay overwrites no regenerated reply"() {
		const way = await line();
		const app = new App({ url: way.url }, interruptAfter);
		const usual = app.generate;
		const { opened, open } = gate();
		let signal = new AbortController().signal;
		app.generate = (turn) => {
			({ signal } = turn);
			return chunks(...say("Old"), opened, { type: "finish-step" });
		};
		const tab = await app.tab();
		void tab.chat.sendMessage({ text: "go" });
		await until(() => tab.lines()[1] === "Old");
		way.set("cut");
		await untilInterrupted([tab]);
		app.chats = app.worker();
		app.generate = usual;
		await tab.chat.regenerate();
		open();
		await until(() => signal.aborted);
		assert.deepEqual(app.saved.map(textOf), ["go", "re: go"]);
	},
};

export const alone = {
	async "a relay that is down for longer than the limit interrupts nothing"() {
		const limit = isSlow ? 30_000 : interruptAfter;
		const { app, tabsWay, tabs, question } = await startRefund(limit);
		const errors = new Set();
		const timer = setInterval(() => tabs.forEach(({ chat }) => chat.error && errors.add(chat.error.message)), 10);
		console.log('"kill"');
		await sleep(1.1 * limit);
		if (!isSlow) tabsWay.set("cut"); // a short limit is less than the worker may take to reconnect
		console.log('"start"');
		await until(async () => (await app.row()).connected);
		tabsWay.set("up");
		await tabs[1].transport.answer(question, "allow");
		await until(() => tabs.every((tab) => tab.lines()[1] === "Paid." && tab.chat.status === "ready"));
		clearInterval(timer);
		assert.deepEqual([...errors], []);
	},
};
