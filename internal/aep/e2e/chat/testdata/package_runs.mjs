// Saving, Stop, deploys and resuming.
import assert from "node:assert/strict";
import { tool } from "ai";
import { z } from "zod";
import { App, call, callsOf, chunks, gate, line, plain, say, streamSteps, textOf, unmarked, until, user } from "./package_rig.mjs";

const never = new Promise(() => {});
const begun = say("So far").slice(0, 2);
/** @param {(toolCallId: string) => unknown} execute */
const toolOf = (execute) => tool({ inputSchema: z.object({}), execute: async (_, { toolCallId }) => execute(toolCallId) });

export const together = {
	async "each result and each step is saved, and a running call is never open"() {
		const app = new App();
		const slow = gate();
		app.generate = (turn) => streamSteps(turn, [[call("pay"), call("slow")], [...begun, never]], {
			pay: toolOf(async (toolCallId) => (await turn.ask("Pay?", { from: ["alice"], addressed: true, toolCallId })).allowed && "paid"),
			slow: toolOf(() => slow.opened.then(() => "late")),
		});
		const tab = await app.tab();
		void tab.chat.sendMessage({ text: "refund" });
		await until(() => tab.questions.length === 1);
		const [question] = tab.questions;
		assert.deepEqual(question.data?.for, ["alice"]);
		await tab.transport.answer(question, "allow");
		await until(() => callsOf(tab.chat.lastMessage)[0].output === "paid");
		assert.deepEqual(callsOf(app.saved[1]).map(({ state, output }) => output ?? state), ["paid", "output-error"]);
		slow.open();
		await until(() => tab.lines()[1] === "So far");
		assert.deepEqual(callsOf(app.saved[1]).map(({ output }) => output), ["paid", "late"]);
		await tab.transport.stop();
		assert.equal(question.cause, (await app.events()).find(({ type }) => type === "tool.requested")?.id);
		assert.equal(textOf(app.saved[1]), "So far");
	},

	async "a turn asks with fields and labels"() {
		const app = new App();
		app.generate = (turn) => streamSteps(turn, [[call("pay")], say("Paid")], {
			pay: toolOf(async (toolCallId) => {
				const euros = { id: "euros", type: /** @type {const} */ ("number"), default: 120, max: 120 };
				const asked = turn.ask("Pay?", { fields: [euros], labels: { allow: "Pay" }, toolCallId });
				euros.default = 1; // the call has its own copy
				return (await asked).values?.euros;
			}),
		});
		const tab = await app.tab();
		void tab.chat.sendMessage({ text: "refund" });
		await until(() => tab.questions.length === 1);
		const [question] = tab.questions;
		assert.deepEqual([question.data?.context, question.data?.options[0].label], [{ defaults: { euros: 120 } }, "Pay"]);
		await assert.rejects(tab.transport.answer(question, "allow"));
		await tab.sluice.command(app.session, "control.attention.respond", { answer: { values: { euros: 80 } } }, { question });
		await until(() => tab.lines()[1] === "Paid");
		assert.equal(callsOf(tab.chat.lastMessage)[0].output, 80);
	},

	async "a failed save is made up for, or reported"() {
		for (const [failures, errorText] of /** @type {const} */ ([[2, undefined], [9, "The reply could not be saved."]])) {
			let saves = 0;
			/** @type {App} */
			const app = new App({
				update(/** @type {string} */ _, /** @type {any} */ change) {
					if (saves++ > 0 && saves <= failures + 1) throw new Error("the database is down");
					app.saved = plain(change(app.saved));
				},
			});
			app.generate = () => chunks(...say("Hi"), { type: "finish-step" });
			const { chat } = await app.tab();
			await chat.sendMessage({ text: "hi" });
			assert.equal(chat.error?.message, errorText);
			assert.equal(textOf(app.saved[1]), errorText ? "" : "Hi");
		}
	},

	async "after a Stop from another tab, nothing is still working"() {
		const app = new App();
		let turns = 0;
		app.generate = (turn) => {
			turns++;
			void turn.ask("Sure?").catch(() => {});
			// This stream ignores the signal.
			return chunks(...begun, { type: "reasoning-start", id: "r" }, { type: "tool-input-start", toolCallId: "1", toolName: "a" }, { type: "tool-input-available", toolCallId: "2", toolName: "a", input: {} }, never);
		};
		const [tab, other] = [await app.tab(), await app.tab()];
		const sent = tab.chat.sendMessage({ text: "go" });
		await until(() => other.questions.length === 1 && other.chat.status === "streaming" && callsOf(other.chat.lastMessage).length === 2);
		await Promise.all([other.transport.stop(), other.transport.stop(), sent]);
		await until(() => other.chat.status === "ready" && other.questions.length === 0);
		assert.deepEqual(app.saved[1].parts.map((/** @type {any} */ { state }) => state), ["done", "done", "output-error", "output-error"]);
		for (const { chat } of [tab, other]) assert.deepEqual(unmarked(chat.messages), unmarked(app.saved));
		assert.equal(turns, 1);
		assert.equal(tab.chat.error, undefined);
	},

	async "a late Stop spares the next reply, and one without a run stops it"() {
		const app = new App();
		/** @type {AbortSignal[]} */
		const signals = [];
		app.generate = (turn) => {
			signals.push(turn.signal);
			void turn.ask("Sure?").catch(() => {});
			return streamSteps(turn, [[...begun, never]]);
		};
		const [tab, late] = [await app.tab(), await app.tab({ watch: false })];
		const sent = tab.chat.sendMessage({ text: "one" });
		await until(() => tab.lines()[1] === "So far");
		void late.chat.resumeStream();
		await until(() => late.chat.status === "streaming");
		await late.chat.stop(); // it shows the first reply, and never learns of its end
		await Promise.all([tab.transport.stop(), sent]);
		void tab.chat.sendMessage({ text: "two" });
		await until(() => tab.lines()[3] === "So far" && tab.questions.length === 1);
		await late.transport.stop();
		assert.equal(signals[1].aborted, false);
		assert.equal((await app.row()).open_questions, 1);
		await app.sluice.command(app.session, "control.cancel", { scope: "run" });
		await until(() => signals[1].aborted && tab.chat.status === "ready");
	},

	async "a model that reports its abort as an error is only stopped"() {
		const app = new App();
		app.generate = ({ signal }) => chunks(...begun, new Promise((resolve) => signal.addEventListener("abort", resolve)), { type: "error", errorText: "Aborted." });
		const tab = await app.tab();
		const sent = tab.chat.sendMessage({ text: "go" });
		await until(() => tab.lines()[1] === "So far");
		await Promise.all([tab.transport.stop(), sent]);
		assert.equal(tab.chat.status, "ready");
	},

	async "a Stop waits for the response to its post"() {
		const app = new App();
		app.generate = (turn) => streamSteps(turn, [[never]]);
		const tab = await app.tab();
		const sent = tab.chat.sendMessage({ text: "go" });
		await until(() => tab.chat.status === "submitted");
		await Promise.all([tab.transport.stop(), sent]);
		assert.equal((await app.events()).at(-1)?.type, "run.cancelled");
	},

	async "a deploy lets a reply finish, and refuses new posts"() {
		const app = new App();
		const { opened, open } = gate();
		app.generate = () => chunks(...begun, opened, { type: "text-delta", id: "t", delta: ", so good" }, { type: "text-end", id: "t" });
		await app.post("go");
		const closed = app.chats.close();
		assert.equal((await app.post("more")).status, 503);
		open();
		await closed;
		assert.equal(textOf(app.saved[1]), "So far, so good");
		assert.equal((await app.row()).last_run?.outcome, "finished");
	},

	async "a deploy saves and ends the rest"() {
		const app = new App();
		const usual = app.generate;
		app.generate = (turn) => streamSteps(turn, [[...say("So far"), call("pay")]], { pay: toolOf((toolCallId) => turn.ask("Pay?", { toolCallId })) });
		const tab = await app.tab();
		const sent = tab.chat.sendMessage({ text: "go" });
		await until(() => tab.questions.length === 1);
		await Promise.all([app.chats.close({ wait: 10 }), sent]);
		assert.equal(tab.chat.error?.message, "The reply was interrupted.");
		await until(() => tab.questions.length === 0);
		assert.deepEqual(unmarked(tab.chat.messages), unmarked(app.saved));
		assert.equal(callsOf(app.saved[1])[0].state, "output-error");
		app.chats = app.worker();
		app.generate = usual;
		await tab.chat.sendMessage({ text: "again" });
		assert.deepEqual(tab.lines(), ["go", "So far", "again", "re: again"]);
	},

	async "resuming needs no watch"() {
		const app = new App();
		const { opened, open } = gate();
		app.generate = () => chunks(...say("One. "), { type: "finish-step" }, opened, ...say("Two."));
		const { chat, lines } = await app.tab({ watch: false });
		await chat.resumeStream();
		assert.deepEqual([chat.status, chat.messages], ["ready", []]);
		await app.post("go");
		await until(() => textOf(app.saved[1]) === "One. ");
		chat.messages = plain(app.saved);
		const resumed = chat.resumeStream();
		await until(() => chat.status === "streaming");
		open();
		await resumed;
		assert.deepEqual(lines(), ["go", "One. Two."]);
	},

	async "the signal of a watch closes every socket, and the reply goes on"() {
		const app = new App();
		const way = await line();
		app.generate = () => chunks(...begun, never);
		const own = await app.tab({ client: { url: way.url } });
		const other = await app.tab({ client: { url: way.url } });
		void own.chat.sendMessage({ text: "go" });
		await until(() => own.lines()[1] === "So far" && other.lines()[1] === "So far" && way.webSockets === 4);
		for (const { watching } of [own, other]) watching.abort();
		await Promise.all([own.watched, other.watched]);
		await other.chat.resumeStream(); // as an onChange does that was still loading
		await until(() => way.webSockets === 0 && own.chat.status === "ready");
		assert.ok((await app.row()).run);
	},

	async "a watch outlasts the site, and shows questions meanwhile"() {
		const app = new App();
		app.generate = async ({ ask }) => chunks(...say((await ask("Sure?")).option));
		const tab = await app.tab();
		app.isSiteDown = true;
		await app.post("go");
		await until(() => tab.questions.length === 1);
		await tab.transport.answer(tab.questions[0], "allow");
		await app.events();
		app.isSiteDown = false;
		await until(() => tab.lines().join() === "go,allow");
	},

	async "the transcript shows without the relay, and the watch outlasts the client's timeout"() {
		const app = new App();
		const way = await line();
		way.set("cut");
		app.saved = [user("u", "old")];
		const tab = await app.tab({ client: { url: way.url, timeout: 300 } });
		assert.deepEqual(tab.lines(), ["old"]);
		await until(() => tab.chat.status === "error");
		await app.finish("new");
		way.set("up");
		await until(() => tab.lines().join() === "old,new,re: new" && tab.chat.status === "ready");
	},

	async "a server without a relay saves nothing"() {
		const way = await line();
		way.set("cut");
		const app = new App({ url: way.url, timeout: 200 });
		assert.equal((await app.post("go")).status, 503);
		assert.deepEqual(app.saved, []);
	},
};
