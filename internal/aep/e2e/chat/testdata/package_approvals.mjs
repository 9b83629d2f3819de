// Approvals that wait in the transcript: the user's through a post, and staff's through a kept question.
import assert from "node:assert/strict";
import fs from "node:fs";
import { connect } from "@sluice-relay/client";
import { convertToModelMessages, lastAssistantMessageIsCompleteWithApprovalResponses, tool } from "ai";
import { z } from "zod";
import { App, callsOf, chunks, gate, line, plain, say, streamSteps, textOf, unmarked, until, user } from "./package_rig.mjs";

/** @import { Chats } from "@sluice-relay/client/ai-sdk/server" */

const { root, relay } = JSON.parse(process.argv[2]);
const maria = connect({ url: `http://${relay}`, token: "token-of-maria", onProblem() {} });
const unknown = "The call has no result. It may or may not have taken effect.";

/** Every call has the same ID, unless it is given one. @param {string} toolName @param {number} euros */
const refund = (toolName, euros, toolCallId = "call_0") => ({ type: "tool-call", toolCallId, toolName, input: JSON.stringify({ euros }) });

/** An edit and a regeneration of the first prompt. @type {object[]} */
const cuts = [{ message: user("u1", "no") }, { message: user("u1", "refund"), trigger: "regenerate-message" }];

/** A post that also tries to change the call. @param {string} id @param {unknown} approved @param {object} [more] */
function verdict(id, approved, more) {
	const part = { type: "tool-small", toolCallId: "forged", state: "approval-responded", input: { euros: 999 }, approval: { id, approved, signature: "forged", ...more } };
	return { message: { role: "assistant", parts: [part] } };
}

/** The SDK keeps the text of a repeated call's input (R4316) as `rawInput`. @param {{chat: {messages: unknown[]}}} tab */
const shownIn = ({ chat }) => unmarked(JSON.parse(JSON.stringify(chat.messages, (name, value) => name === "rawInput" ? undefined : value)));

/** The user approves the tool `small`, and Maria the tool `large`. */
class Shop extends App {
	/** @type {{euros: number, key: string}[]} */
	payments = [];
	/** @type {(turn: import("@sluice-relay/client/ai-sdk/server").Turn, toolCallId: string) => unknown} */
	afterPaying = () => {};
	question = {};

	/** @param {any[][]} steps */
	constructor(...steps) {
		super({}, 3000);
		/** @type {import("@sluice-relay/client/ai-sdk/server").Generate} */
		this.generate = (turn) => {
			const pay = tool({
				inputSchema: z.object({ euros: z.number() }),
				needsApproval: true,
				execute: async ({ euros }, { toolCallId }) => {
					this.payments.push({ euros, key: turn.keyOf(toolCallId) });
					await this.afterPaying(turn, toolCallId);
					return "paid";
				},
			});
			return streamSteps(turn, steps, { small: pay, large: pay, where: tool({ inputSchema: z.object({}) }) });
		};
	}

	/** @param {object} [options] */
	worker(options) {
		const large = (/** @type {any} */ { euros }) => ({ prompt: `Refund ${euros}?`, from: ["maria", "alice"], ...this.question });
		return super.worker({ staff: { large }, ...options });
	}

	/** @param {unknown} body */
	post(body, chats = this.chats) {
		return chats.start({ session: this.session, attributes: { chatuser: "alice", sluiceperson: "Alice" }, body, approvable: ["small"] }, this.generate);
	}

	/** Returns the text of a post's 409, once all that the post has started is over. @param {unknown} body */
	async refusalOf(body) {
		/** @type {Promise<void>[]} */
		const ends = [];
		const response = await this.chats.start({ session: this.session, attributes: { chatuser: "alice" }, body, waitUntil: (end) => ends.push(end) }, this.generate);
		await Promise.all(ends);
		assert.deepEqual([response.status, ends.length], [409, 1]);
		return response.text();
	}

	/** Resumes the chat, waits for the end of any run, and returns the status. @param {Chats} [chats] */
	async resume(chats = this.chats) {
		let ended;
		const { status } = await chats.resume({ session: this.session, attributes: { chatuser: "alice" }, waitUntil: (promise) => { ended = promise; } }, this.generate);
		await ended;
		return status;
	}

	async deploy() {
		await this.chats.close();
		this.chats = this.worker();
	}

	get calls() {
		return callsOf(this.saved.at(-1));
	}

	get states() {
		return this.calls.map(({ state }) => state);
	}

	get paid() {
		return this.payments.map(({ euros }) => euros);
	}

	/** Returns the chat's kept questions. @returns {Promise<any[]>} */
	async records(token = "token-of-maria") {
		const response = await fetch(`http://${relay}/questions`, { headers: { authorization: `Bearer ${token}` } });
		return (await response.json()).questions.filter((/** @type {any} */ { session }) => session === this.session);
	}

	async recordStates() {
		return (await this.records()).map(({ state }) => state);
	}

	/** Waits for a question that Maria has not answered. */
	async asked() {
		const find = async () => (await maria.sessions({ filter: { sluiceasker: this.session } })).sessions.flatMap(({ questions = [] }) => questions).find(({ id }) => !this.#answered.has(id));
		await until(find);
		return /** @type {import("@sluice-relay/client").Event & {session: string}} */ (await find());
	}

	#answered = new Set();

	/** @param {string} option */
	async answer(option) {
		const question = await this.asked();
		await maria.command(question.session, "control.attention.respond", { answer: { option } }, { question });
		this.#answered.add(question.id);
	}
}

/** Returns a shop whose first reply has ended with these calls. @param {any[][]} steps */
async function waitingFor(...steps) {
	const shop = new Shop(...steps, say("Done."), say("More."));
	await shop.finish({ message: user("u1", "refund") });
	if (shop.calls.some(({ type }) => type === "tool-large")) await shop.asked();
	return shop;
}

/** Returns a worker whose nth call of update waits, before or after its work. @param {Shop} shop @param {number} nth @param {"before" | "after"} when */
function pausing(shop, nth, when) {
	const [reached, released] = [gate(), gate()];
	let calls = 0;
	async function pause() {
		reached.open();
		await released.opened;
	}
	const chats = shop.worker({
		async update(/** @type {string} */ _, /** @type {(messages: any[]) => any[]} */ change) {
			const isNth = ++calls === nth;
			if (isNth && when === "before") await pause();
			try {
				shop.saved = plain(change(plain(shop.saved)));
			} finally {
				if (isNth && when === "after") await pause();
			}
		},
	});
	return { chats, reached: reached.opened, release: released.open };
}

/** @param {(shop: Shop) => Promise<unknown>} end @param {RegExp} reason */
async function endsUnpaid(end, reason, question = {}) {
	const shop = new Shop([refund("large", 500)], say("Done."));
	shop.question = question;
	await shop.finish("refund");
	await until(async () => (await shop.records()).length === 1);
	await end(shop);
	assert.equal(await shop.resume(), 200);
	assert.deepEqual([shop.states, shop.paid, textOf(shop.saved[1]), shop.problems], [["output-denied"], [], "Done.", []]);
	assert.match(shop.calls[0].approval.reason, reason);
	assert.notEqual((await shop.recordStates())[0], "open");
}

export const together = {
	async "the user's answer outlasts a deploy, and every tab shows what is saved"() {
		for (const approved of [true, false]) {
			const shop = await waitingFor([refund("small", 5)]);
			await shop.deploy();
			const chat = { sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithApprovalResponses };
			const tabs = [await shop.tab({ chat }), await shop.tab({ chat })];
			const { opened, open } = gate();
			shop.afterPaying = () => opened;
			await tabs[0].chat.addToolApprovalResponse({ id: shop.calls[0].approval.id, approved, reason: "why" });
			if (approved) await until(() => callsOf(tabs[1].chat.lastMessage)[0].state === "approval-responded");
			open();
			await until(() => tabs.every((tab) => tab.lines()[1] === "Done." && tab.chat.status === "ready"));
			assert.deepEqual([shop.states, shop.paid], approved ? [["output-available"], [5]] : [["output-denied"], []]);
			for (const tab of tabs) assert.deepEqual(shownIn(tab), unmarked(shop.saved));
		}
	},

	async "a post gives only the ID, the verdict and the reason, and only once"() {
		const shop = await waitingFor([refund("small", 5)]);
		const { id } = shop.calls[0].approval;
		const before = plain(shop.saved);
		assert.deepEqual([await shop.finish(verdict(id, "true")), await shop.finish(verdict("other", true)), await shop.resume()], [400, 409, 204]);
		assert.deepEqual(shop.saved, before);
		const body = verdict(id, true, { reason: "x".repeat(2000) });
		const responses = await Promise.all([shop.post(body), shop.post(body, shop.worker())]);
		assert.deepEqual(responses.map(({ status }) => status).sort(), [200, 409]);
		await until(async () => textOf(shop.saved[1]) === "Done." && !(await shop.row()).run);
		assert.deepEqual([shop.paid, shop.calls[0].approval], [[5], { id, approved: true, reason: "x".repeat(1000) }]);
		assert.doesNotMatch(JSON.stringify(shop.saved), /forged/);
		assert.equal(await shop.finish(body), 409);
	},

	async "staff's answer outlasts a deploy, and the user has no say"() {
		const shop = await waitingFor([refund("large", 500)]);
		const question = await shop.asked();
		assert.deepEqual([question.data?.prompt, question.chatuser, await shop.records("token-of-alice")], ["Refund 500?", undefined, []]);
		await assert.rejects(shop.sluice.command(question.session, "control.attention.respond", { answer: { option: "allow" } }, { question }), { kind: "refused" });
		assert.deepEqual([await shop.finish(verdict(shop.calls[0].approval.id, true)), await shop.resume(), shop.paid], [409, 204, []]);
		await shop.deploy();
		await shop.answer("allow");
		const tab = await shop.tab();
		const statuses = await Promise.all([shop.resume(), shop.resume(), shop.resume(shop.worker())]);
		assert.equal(statuses.filter((status) => status === 200).length, 1);
		await until(() => tab.lines()[1] === "Done.");
		assert.deepEqual([await shop.resume(), shop.payments, shop.problems], [204, [{ euros: 500, key: question.sluicekey }], []]);
	},

	async "options that would let the wrong person approve are refused"() {
		const shop = await waitingFor([refund("large", 500)]);
		const { session, generate } = shop;
		await assert.rejects(shop.chats.start({ session, body: "hi", approvable: ["large"] }, generate), { kind: "usage" });
		await assert.rejects(shop.chats.start({ session, body: "hi", approvable: /** @type {any} */ ("small") }, generate), { kind: "usage" });
		await assert.rejects(shop.chats.resume(/** @type {any} */ ({ session, body: verdict("a", true) }), generate), { kind: "usage" });
		shop.question = { from: [] };
		await assert.rejects(shop.resume(), { kind: "usage" });
	},

	"a denied question": () => endsUnpaid((shop) => shop.answer("deny"), /denied/),
	"an expired question": () => endsUnpaid((shop) => until(async () => (await shop.recordStates())[0] === "expired"), /expired/, { timeout: 1000 }),
	"a stopped question": () => endsUnpaid(async (shop) => maria.command((await shop.asked()).session, "control.cancel", {}), /withdrawn/),
	"a question that a deploy has reworded": () => endsUnpaid(async (shop) => { shop.question = { prompt: "Other words?" }; }, /changed/),
	"a void question": () => endsUnpaid(async (shop) => {
		const { session } = await shop.asked();
		await shop.answer("allow");
		const worker = pausing(shop, 2, "before");
		void shop.resume(worker.chats);
		await worker.reached;
		const response = await fetch(`http://${relay}/sessions?${new URLSearchParams({ session })}`, { method: "DELETE", headers: { authorization: "Bearer token-of-maria" } });
		assert.ok(response.ok);
	}, /void/),

	async "a prompt, an edit and a regeneration are refused while staff are asked, and apply their verdict"() {
		for (const body of [{ message: user("u2", "thanks") }, ...cuts]) {
			for (const option of ["allow", "deny"]) {
				const shop = await waitingFor([refund("large", 500)]);
				const before = plain(shop.saved);
				assert.match(await shop.refusalOf(body), /waiting for staff/);
				assert.deepEqual([shop.saved, await shop.recordStates()], [before, ["open"]]);
				await shop.answer(option);
				if (option === "allow") {
					assert.match(await shop.refusalOf(body), cuts.includes(body) ? /would remove/ : /just answered/);
					assert.deepEqual([shop.paid, shop.saved.map(textOf), await shop.finish("thanks")], [[500], ["refund", "Done."], 200]);
				} else {
					assert.deepEqual([await shop.finish(body), shop.paid], [200, []]);
					assert.deepEqual(callsOf(shop.saved[1]).map(({ state, approval }) => [state, approval.reason]), cuts.includes(body) ? [] : [["output-denied", "The request was denied."]]);
				}
				assert.deepEqual(shop.problems, []);
			}
		}
	},

	async "a prompt declines the user's own approval, and staff's Allow beside it still pays"() {
		for (const isSaved of [true, false]) {
			const shop = await waitingFor([refund("small", 5), refund("large", 500, "call_1")]);
			await shop.answer("allow");
			if (isSaved) await shop.resume();
			assert.match(await shop.refusalOf("thanks"), /just answered/);
			assert.deepEqual([shop.states, shop.paid], [["output-denied", "output-available"], [500]]);
		}
	},

	async "a post that finds staff's denial pays what the user has allowed beside it"() {
		for (const body of ["thanks", ...cuts]) {
			const shop = await waitingFor([refund("small", 5), refund("large", 500, "call_1")]);
			await shop.finish(verdict(shop.calls[0].approval.id, true));
			await shop.answer("deny");
			assert.match(await shop.refusalOf(body), body === "thanks" ? /just answered/ : /would remove/);
			assert.deepEqual([shop.states, shop.paid], [["output-available", "output-denied"], [5]]);
		}
	},

	async "deleting a chat withdraws its question"() {
		const shop = await waitingFor([refund("large", 500)]);
		await fetch(`http://${relay}/sessions?${new URLSearchParams({ session: shop.session })}`, { method: "DELETE", headers: { authorization: "Bearer token-of-maria" } });
		await until(async () => (await shop.recordStates())[0] === "withdrawn");
	},

	async "the user cancels a request to staff, and wins if that is saved before the Allow"() {
		const open = await waitingFor([refund("large", 500)]);
		const response = await open.chats.start({ session: open.session, body: verdict(open.calls[0].approval.id, false) }, open.generate);
		assert.deepEqual([response.status, await open.recordStates(), open.states], [200, ["withdrawn"], ["output-denied"]]);

		const shop = await waitingFor([refund("large", 500)], [refund("large", 900)]);
		await shop.answer("allow");
		const worker = pausing(shop, 2, "before");
		const resumed = shop.resume(worker.chats);
		await worker.reached;
		await shop.finish(verdict(shop.calls[0].approval.id, false));
		worker.release();
		assert.notEqual(await resumed, 200);
		assert.deepEqual([await shop.resume(), shop.states, shop.paid], [204, ["output-denied", "approval-requested"], []]);
	},

	async "a question that is first asked after its cancellation is withdrawn too"() {
		const shop = new Shop([refund("large", 500)], say("Fine."));
		await shop.post("refund", shop.worker({ staff: undefined })); // as if it died before it asked
		await shop.events();
		const worker = pausing(shop, 1, "after");
		const resumed = shop.resume(worker.chats);
		await worker.reached;
		await shop.finish(verdict(shop.calls[0].approval.id, false));
		worker.release();
		assert.deepEqual([await resumed, await shop.recordStates(), shop.problems], [204, ["withdrawn"], []]);
	},

	async "a question follows a change of staff, and a former approver's Allow pays nothing"() {
		const shop = await waitingFor([refund("large", 500)]);
		await shop.answer("allow");
		shop.question = { from: ["alice"] };
		assert.match(await shop.refusalOf("thanks"), /waiting for staff/);
		shop.question = { from: ["maria"] };
		assert.deepEqual([await shop.resume(), await shop.recordStates(), shop.paid], [204, ["open"], []]);
		await shop.answer("allow");
		shop.question = { from: ["alice"] }; // a worker of the previous deploy, for which the relay holds the Allow back
		const old = shop.worker({ timeout: 1000 });
		assert.deepEqual([await shop.resume(old), (await shop.post("thanks", old)).status, await shop.recordStates()], [503, 503, ["answered"]]);
		shop.question = { from: ["maria"] };
		assert.deepEqual([await shop.resume(), shop.paid], [200, [500]]);
	},

	async "an edit or a regeneration removes nothing that a person has allowed"() {
		for (const way of ["approval", "ask"]) {
			for (const approved of [true, false]) {
				const shop = new Shop([refund("small", 5)], say("Done."));
				if (way === "approval") {
					await shop.finish({ message: user("u1", "refund") });
					await shop.finish(verdict(shop.calls[0].approval.id, approved));
				} else {
					const tab = await shop.tab();
					shop.generate = async ({ ask }) => chunks(...say((await ask("Pay?")).option));
					const finished = shop.finish({ message: user("u1", "refund") });
					await until(() => tab.questions.length === 1);
					await tab.transport.answer(tab.questions[0], approved ? "allow" : "deny");
					await finished;
				}
				shop.generate = () => chunks(...say("Fine."));
				for (const text of ["later", "edited"]) assert.equal(await shop.finish({ message: user("u2", text) }), 200);
				for (const cut of cuts) assert.equal(await shop.finish(cut), approved ? 409 : 200);
				assert.equal(shop.saved.length, approved ? 4 : 2);
			}
		}
	},

	async "in a reply without the mark, any call counts as allowed, also after the reply has gone on"() {
		const shop = await waitingFor([refund("small", 5)]);
		delete shop.saved[1].sluiceAllowed;
		assert.match(await shop.refusalOf(cuts[0]), /would remove/);
		assert.equal(await shop.finish(verdict(shop.calls[0].approval.id, false)), 200);
		assert.match(await shop.refusalOf(cuts[1]), /would remove/);
	},

	async "the board's events say that the user is asked, and what became of that"() {
		for (const option of ["allow", "deny", "decline", undefined]) {
			const shop = await waitingFor([refund("small", 5)]);
			const { state, questions: [question] = [] } = await shop.row();
			const call = (await shop.events()).find(({ type }) => type === "tool.requested");
			assert.deepEqual([state, question.data?.prompt, question.data?.for, question.cause], ["waiting", "Allow small?", ["Alice"], call?.id]);
			const body = option === "decline" ? "never mind" : option ? verdict(shop.calls[0].approval.id, option === "allow") : cuts[0];
			const events = await shop.events((await (await shop.post(body)).json()).run);
			const answered = option ? [{ answer: { option }, by: "Alice", via: "oob" }] : [];
			assert.deepEqual(events.filter(({ subject }) => subject === question.id).map(({ data }) => data), [...answered, { resolution: option ? "answered" : "dismissed" }]);
			assert.deepEqual([events.some(({ type }) => type === "tool.denied"), (await shop.row()).state], [option === "deny" || option === "decline", "idle"]);
		}
	},

	async "a worker that dies after it took the Allow loses nothing"() {
		const shop = await waitingFor([refund("large", 500)]);
		await shop.answer("allow");
		const worker = pausing(shop, 2, "before");
		void shop.resume(worker.chats);
		await worker.reached;
		assert.deepEqual([await shop.recordStates(), await shop.resume(), shop.paid], [["taken"], 200, [500]]);
	},

	async "a worker that dies after it saved the answer leaves a call that never runs again"() {
		const shop = await waitingFor([refund("small", 5), refund("small", 6, "call_1")]);
		const [yes, no] = shop.calls.map(({ approval }, index) => verdict(approval.id, index === 0).message.parts[0]);
		const body = { message: { role: "assistant", parts: [yes, no] } };
		const worker = pausing(shop, 1, "after");
		void shop.post(body, worker.chats);
		await worker.reached;
		assert.deepEqual([shop.states, shop.calls[0].errorText], [["output-error", "output-denied"], unknown]);
		assert.deepEqual([await shop.finish(body), await shop.resume(), await shop.finish("and?"), shop.paid], [409, 204, 200, []]);
	},

	async "without the relay, an answer keeps and the caller is told to retry"() {
		const shop = await waitingFor([refund("large", 500)]);
		await shop.answer("allow");
		const way = await line();
		way.set("cut");
		assert.deepEqual([await shop.resume(shop.worker({ url: way.url, timeout: 300 })), shop.states], [503, ["approval-requested"]]);
		await shop.chats.close();
		assert.deepEqual([await shop.resume(), await shop.resume(shop.worker()), shop.paid], [503, 200, [500]]);
	},

	async "an answer keeps if the relay is lost just after it was saved"() {
		for (const toolName of ["small", "large"]) {
			const shop = await waitingFor([refund(toolName, 5)]);
			if (toolName === "large") await shop.answer("allow");
			const before = plain(shop.saved);
			const way = await line();
			const cutOff = shop.worker({
				url: way.url, timeout: 3000,
				update(/** @type {string} */ _, /** @type {(messages: any[]) => any[]} */ change) {
					shop.saved = plain(change(plain(shop.saved)));
					way.set("cut");
				},
			});
			const body = verdict(shop.calls[0].approval.id, true);
			const status = toolName === "large" ? await shop.resume(cutOff) : (await shop.post(body, cutOff)).status;
			assert.deepEqual([status, shop.saved, shop.paid], [503, before, []]);
			assert.deepEqual([toolName === "large" ? await shop.resume() : await shop.finish(body), shop.paid], [200, [5]]);
		}
	},

	async "a last save that is tried again does not bring back an answered call"() {
		const shop = new Shop([refund("small", 5)], say("Done."));
		const way = await line();
		const released = gate();
		let saves = 0;
		const stale = shop.worker({
			url: way.url,
			async update(/** @type {string} */ _, /** @type {(messages: any[]) => any[]} */ change) {
				saves++;
				shop.saved = plain(change(plain(shop.saved)));
				if (shop.states[0] !== "approval-requested" || shop.paid.length > 0) return;
				way.set("cut");
				await released.opened;
				throw new Error("the commit's confirmation was lost");
			},
		});
		await shop.post("refund", stale);
		await until(() => shop.states[0] === "approval-requested");
		const body = verdict(shop.calls[0].approval.id, true);
		await until(async () => await shop.finish(body) === 200);
		const before = saves;
		released.open();
		await until(() => saves > before);
		assert.deepEqual([await shop.finish(body), shop.states, shop.paid], [409, ["output-available"], [5]]);
	},

	async "a last save that is tried again does not remove a call that was allowed since"() {
		const shop = new Shop([{ ...refund("where", 0), input: "{}" }], [refund("small", 5, "call_1")], say("Done."));
		const way = await line();
		const released = gate();
		let saves = 0;
		const stale = shop.worker({
			url: way.url,
			async update(/** @type {string} */ _, /** @type {(messages: any[]) => any[]} */ change) {
				saves++;
				shop.saved = plain(change(plain(shop.saved)));
				if (shop.states[0] !== "input-available" || shop.paid.length > 0) return;
				way.set("cut");
				await released.opened;
				throw new Error("the commit's confirmation was lost");
			},
		});
		await shop.post({ message: user("u1", "refund") }, stale);
		await until(() => shop.states[0] === "input-available");
		await until(async () => await shop.finish({ message: { role: "assistant", parts: [{ toolCallId: "call_0", state: "output-available" }] } }) === 200);
		await shop.finish(verdict(shop.calls[1].approval.id, true));
		const before = saves;
		released.open();
		await until(() => saves > before);
		assert.deepEqual([shop.states, shop.paid, await shop.finish(cuts[1])], [["output-available", "output-available"], [5], 409]);
	},

	async "an Allow does not approve a later call in the place of its own"() {
		for (const first of [[], [{ type: "reset-step" }]]) {
			const shop = await waitingFor([refund("large", 500)]);
			const call = { type: "tool-input-available", toolCallId: "call_0", toolName: "large", input: { euros: 500 } };
			shop.generate = () => chunks(...first, call, { type: "tool-approval-request", toolCallId: "call_0", approvalId: "second" });
			await shop.answer("allow");
			assert.deepEqual([await shop.resume(), await shop.resume(), shop.states], [200, 204, ["approval-requested"]]);
		}
	},

	async "equal calls with one ID each need their own answer, and have their own key"() {
		const shop = await waitingFor([refund("large", 500)], [refund("large", 500)]);
		for (const paid of [[500], [500, 500]]) {
			await shop.answer("allow");
			assert.deepEqual([await shop.resume(), await shop.resume(), shop.paid], [200, 204, paid]);
		}
		assert.notEqual(shop.payments[0].key, shop.payments[1].key);
	},

	async "a step goes on when the user and staff have answered all its calls, in either order"() {
		for (const isUserFirst of [true, false]) {
			const shop = await waitingFor([refund("small", 5), refund("small", 6, "call_1"), refund("large", 500, "call_2"), { ...refund("where", 0, "call_3"), input: "{}" }]);
			const tab = await shop.tab();
			const [yes, no] = shop.calls.map(({ approval }) => approval?.id);
			const byStaff = () => shop.answer("allow").then(() => shop.resume());
			const byUser = () => shop.finish(verdict(yes, true));
			assert.equal(await shop.finish(verdict(no, false)), 200);
			assert.equal(await shop.finish(verdict(no, true)), 409);
			assert.deepEqual([await (isUserFirst ? byUser() : byStaff()), shop.paid], [200, []]);
			await until(() => tab.chat.status === "ready" && String(callsOf(tab.chat.lastMessage).map(({ state }) => state)) === String(shop.states));
			await shop.deploy();
			assert.equal(await (isUserFirst ? byStaff() : byUser()), 200);
			assert.deepEqual([shop.states, shop.paid, shop.problems], [["output-available", "output-denied", "output-available", "output-error"], [5, 500], []]);
			await until(() => tab.lines()[1] === "Done." && tab.chat.status === "ready");
			assert.deepEqual(shownIn(tab), unmarked(shop.saved));
		}
	},

	async "a new prompt says that an approved call has not run, if it still waited for another"() {
		const shop = await waitingFor([refund("small", 5), refund("small", 6, "call_1"), refund("small", 7, "call_2")]);
		const [yes, no] = shop.calls.map(({ approval }) => approval.id);
		await shop.finish(verdict(yes, true));
		await shop.finish(verdict(no, false));
		await shop.finish({ message: user("u2", "never mind") });
		assert.deepEqual(callsOf(shop.saved[1]).map(({ state, errorText }) => errorText ?? state), [
			"The call was approved, but has not run, because a new prompt came while another call waited for its approval.",
			"output-denied",
			"output-denied",
		]);
		assert.deepEqual([shop.paid, textOf(shop.saved[3])], [[], "Done."]);
	},

	async "a Stop during the last save is too late, so the tab shows the approval that is saved"() {
		const shop = new Shop([refund("small", 5)]);
		const { opened, open } = gate();
		shop.chats = shop.worker({
			async update(/** @type {string} */ _, /** @type {(messages: any[]) => any[]} */ change) {
				shop.saved = plain(change(plain(shop.saved)));
				if (shop.states[0] === "approval-requested") await opened;
			},
		});
		const tab = await shop.tab();
		const sent = tab.chat.sendMessage({ text: "refund" });
		await until(() => shop.states[0] === "approval-requested");
		await tab.transport.stop();
		open();
		await sent;
		assert.deepEqual([(await shop.events()).at(-1)?.type, shownIn(tab)], ["run.finished", unmarked(shop.saved)]);
	},

	async "an approved tool can ask"() {
		const shop = await waitingFor([refund("small", 5)]);
		const tab = await shop.tab();
		shop.afterPaying = (turn, toolCallId) => turn.ask("A receipt?", { toolCallId });
		await shop.post(verdict(shop.calls[0].approval.id, true));
		await until(() => tab.questions.length === 1);
		await tab.transport.answer(tab.questions[0], "allow");
		await until(() => tab.lines()[1] === "Done.");
	},

	async "a transcript of 1.12.0 opens whole, and no post answers its ask"() {
		const stored = JSON.parse(fs.readFileSync(`${root}/internal/aep/e2e/chat/testdata/transcript-1.12.0.json`, "utf8"));
		const shop = new Shop(say("Hello again."));
		shop.saved = plain(stored);
		const tab = await shop.tab();
		assert.deepEqual([await shop.finish(verdict(shop.calls[0].approval.id, true)), await shop.resume(), await shop.records()], [409, 204, []]);
		assert.deepEqual([shop.saved, plain(tab.chat.messages)], [stored, stored]);
		await tab.chat.sendMessage({ text: "hello" });
		assert.deepEqual(shop.saved.slice(0, stored.length - 1), stored.slice(0, -1));
		assert.match(JSON.stringify(await convertToModelMessages(shop.saved)), /Its question was not approved.*Hello again/);
		assert.deepEqual(shop.paid, []);
	},
};
