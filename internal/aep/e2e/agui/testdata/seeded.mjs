// Two tabs and two workers take random steps in one thread. A seed chooses the steps, but not their timing.
// After each step the thread takes a prompt or an answer, each call has one result, and no call has run twice.
import assert from "node:assert/strict";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { logOf, serve } from "./cases_agent.mjs";
import { options, plain, rowOf, save, savedOf, staff, textOf, until, Worker } from "./cases_rig.mjs";

/** @typedef {{kind: string, after: number, isHeld?: boolean}} Trouble It strikes after that many of the agent's events. */
/** @typedef {{prompts: string[], allowed: string[], paid: string[], faults: unknown[], trouble?: Trouble}} World What has happened in a thread. A call is known by its prompt. */

const steps = 14;
/** How long the question of the prompt "brief" is open, in milliseconds. */
const briefTime = 50;

/** @type {Map<string, World>} */
const worlds = new Map();

/** Returns each call with its results, which must directly follow it. @param {any[]} messages */
function callsOf(messages) {
	/** @type {{id: string, prompt: string, results: string[]}[]} */
	const calls = [];
	/** @type {typeof calls} */
	let latest = [];
	for (const { role, toolCalls = [], toolCallId, content } of messages) {
		if (role === "tool") {
			const call = latest.find(({ id }) => id === toolCallId);
			assert(call, `the result "${content}" does not follow its call`);
			assert.doesNotMatch(content, /"approved"/, "an answer stands for a result");
			assert.equal(call.results.push(content), 1, `"${call.prompt}" has two results`);
			continue;
		}
		latest = toolCalls.map((/** @type {any} */ call) => ({ id: call.id, prompt: JSON.parse(call.function.arguments).prompt, results: [] }));
		calls.push(...latest);
	}
	return calls;
}

/** Checks what the agent gets, as a model's provider would, and that the thread has forgotten nothing. @param {World} world @param {any} input */
function checkInput(world, { messages, resume = [] }) {
	const calls = callsOf(messages);
	const answered = resume.map((/** @type {any} */ { interruptId }) => calls.findLast(({ id }) => id === interruptId));
	for (const call of calls) assert(call.results.length === 1 || answered.includes(call), `"${call.prompt}" has no result`);
	for (const paid of world.paid) assert(calls.some(({ prompt }) => prompt === paid), `the paid "${paid}" is gone`);
	const prompts = messages.flatMap((/** @type {any} */ { role, content }) => role === "user" ? [content] : []);
	assert.deepEqual(prompts.slice(0, world.prompts.length), world.prompts);
	world.prompts = prompts;
}

/** Returns a run's events between its start and its end, and its outcome. It pays at once. @param {World} world @param {any} input */
function replyTo(world, { runId, messages, resume = [] }) {
	const text = { type: "TEXT_MESSAGE_CHUNK", messageId: runId, delta: "Done." };
	const answer = resume.find((/** @type {any} */ { status }) => status === "resolved");
	if (answer) {
		const call = callsOf(messages).findLast(({ id }) => id === answer.interruptId);
		assert(call, "an answer has come without its call");
		if (!answer.payload.approved) return { events: [text] }; // many agents send no result for a denial
		assert(world.allowed.includes(call.prompt), `nobody has allowed "${call.prompt}" in time`);
		assert(!world.paid.includes(call.prompt), `"${call.prompt}" has run twice`);
		world.paid.push(call.prompt);
		return { events: [{ type: "TOOL_CALL_RESULT", messageId: `${runId}-result`, toolCallId: call.id, content: "paid" }, text] };
	}
	const { role, content: prompt } = messages.at(-1);
	const [kind] = prompt.split(" ");
	if (role !== "user" || kind === "say") return { events: [text] };
	const id = kind === "same" ? "call_0" : runId; // some providers number the calls of each turn
	const events = [{ type: "TOOL_CALL_CHUNK", toolCallId: id, toolCallName: kind, parentMessageId: `${runId}-call`, delta: JSON.stringify({ prompt }) }];
	if (kind === "page") return { events };
	const expiresAt = kind === "brief" ? new Date(Date.now() + briefTime).toISOString() : undefined;
	const interrupt = { id, reason: "tool_call", toolCallId: id, message: prompt, expiresAt, metadata: { euros: kind === "staff" ? 500 : 5 } };
	return { events, outcome: { type: "interrupt", interrupts: [interrupt] } };
}

const agent = await serve(async (input, send, closed) => {
	const { threadId, runId } = input;
	const world = /** @type {World} */ (worlds.get(threadId));
	const { trouble } = world;
	const isFailing = trouble?.kind === "error" || trouble?.kind === "cut";
	if (isFailing && trouble.after === 0) return; // an agent that fails before its start has done nothing
	try {
		checkInput(world, input);
		const { events, outcome } = replyTo(world, input);
		for (const event of [{ type: "RUN_STARTED", threadId, runId }, ...events, { type: "RUN_FINISHED", threadId, runId, outcome }]) {
			if (!trouble || trouble.after-- !== 0) send(event);
			else if (isFailing) return trouble.kind === "error" && send({ type: "RUN_ERROR", message: "The model is overloaded." });
			else {
				trouble.isHeld = true;
				return closed.aborted || await once(closed, "abort");
			}
		}
	} catch (error) {
		world.faults.push(error);
	}
	return undefined;
});

const startWorker = () => Worker.start({ agents: { default: agent }, interruptAfter: 2000 });

/** @param {string} threadId @returns {any} */
const threadOf = (threadId) => JSON.parse(savedOf(threadId) || "{}");

/** Answers the tab's question, and notes a valid Allow. @param {any} tab @param {boolean} approved */
function answer(tab, approved) {
	const [interrupt] = tab.pendingInterrupts;
	if (interrupt.message.startsWith("brief")) tab.pendingInterrupts = [{ ...interrupt, expiresAt: undefined }]; // as if the tab's clock were slow
	else if (approved) worlds.get(tab.threadId)?.allowed.push(interrupt.message);
	return tab.answer({ approved });
}

/** A copy of the thread must take an answer, if it waits for one, and then a prompt. The thread itself stays as the step has left it. @param {Worker} worker @param {string} threadId */
async function checkCopy(worker, threadId) {
	const id = crypto.randomUUID();
	const world = { ...structuredClone(/** @type {World} */ (worlds.get(threadId))), trouble: undefined };
	worlds.set(id, world);
	save(id, threadOf(threadId));
	const tab = await plain(worker, id).open();
	const isAsked = tab.pendingInterrupts.length > 0;
	for (const post of isAsked ? [() => answer(tab, true), () => tab.send("say more")] : [() => tab.send("say more")]) {
		await post();
		assert.ifError(world.faults[0]);
		assert.notEqual(tab.events.at(-1).code, "409", tab.events.at(-1).message);
		await until(() => !threadOf(id).run);
	}
	assert.deepEqual([logOf(id).inputs.length, textOf(threadOf(id))], [isAsked ? 2 : 1, "Done."]);
	for (const { prompt, results } of callsOf(threadOf(id).messages)) assert.equal(results.length, 1, `"${prompt}" has no result`);
}

class Walk {
	threadId = crypto.randomUUID();
	/** @type {World} */
	world = { prompts: [], allowed: [], paid: [], faults: [] };
	/** @type {string[]} */
	story = [];
	/** The latest run whose worker was killed. */
	#deadRun = "";
	#state;
	#workers;
	#tabs;

	/** @param {number} seed @param {Worker[]} workers */
	constructor(seed, workers) {
		this.#state = seed;
		this.#workers = workers;
		this.#tabs = workers.map((worker) => plain(worker, this.threadId));
		worlds.set(this.threadId, this.world);
	}

	/** @template T @param {T[]} choices */
	#pick(...choices) {
		this.#state = (this.#state + 0x9e3779b9) | 0;
		const mixed = Math.imul(this.#state ^ (this.#state >>> 16), 0x21f0aaad);
		return choices[(Math.imul(mixed ^ (mixed >>> 15), 0x735a2d97) >>> 15) % choices.length];
	}

	/** Chooses what a tab posts. @param {any} tab @param {boolean} isFresh @returns {[string, () => Promise<unknown>]} */
	#choosePost(tab, isFresh) {
		const approved = this.#pick(true, true, true, false);
		if (tab.pendingInterrupts.length > 0) return [approved ? "allow" : "deny", () => answer(tab, approved)];
		const call = tab.messages.at(-1)?.toolCalls?.[0];
		if (call?.function.name === "page" && approved) {
			tab.addMessage({ id: crypto.randomUUID(), role: "tool", toolCallId: call.id, content: "from the page" });
			return ["result", () => tab.go()];
		}
		const kind = this.#pick("say", "refund", "refund", "same", "same", "brief", "staff", "page", "regenerate");
		const at = tab.messages.findLastIndex((/** @type {any} */ { role }) => role === "user");
		if (kind === "regenerate" && isFresh && at >= 0) {
			tab.setMessages(tab.messages.slice(0, at + 1));
			return [kind, () => tab.go()];
		}
		const prompt = `${kind === "regenerate" ? "say" : kind} ${this.story.length}`;
		return [prompt, () => tab.send(prompt)];
	}

	async step() {
		const { threadId, world } = this;
		const [mine, other] = this.#pick([0, 1], [1, 0]);
		const [tab, rival] = this.#pick(this.#tabs, this.#tabs.toReversed());
		const [worker, spare] = [this.#workers[mine], this.#workers[other]];
		tab.url = `${worker.url}/plain/default`;
		rival.url = `${spare.url}/plain/default`;
		const isFresh = this.#pick(true, true, false);
		if (isFresh) await tab.open();
		const [name, post] = this.#choosePost(tab, isFresh);
		// Most prompts succeed, so that there are questions to answer.
		const isStaff = name.startsWith("staff");
		const isCalm = name === "allow" || isStaff ? this.#pick(true, false, false, false) : this.#pick(true, true, false);
		const kind = isCalm ? "none" : this.#pick("race", "down", "error", "cut", "stop", "kill", "kill");
		const after = this.#pick(0, 1, 2) + (isStaff ? this.#pick(0, 3, 3) : 0);
		const verdict = this.#pick("allow", "allow", "allow", "deny", kind);
		const stopsDead = this.#pick(true, false, false);
		const isRace = kind === "race" && name === "allow";
		this.story.push(`${isFresh ? "fresh" : "stale"} tab ${this.#tabs.indexOf(tab)}, worker ${mine}: ${name}; ${kind} after ${after}; staff: ${verdict}; stops a dead run: ${stopsDead}`);

		if (isRace) await rival.open();
		world.trouble = ["error", "cut", "stop", "kill"].includes(kind) ? { kind, after } : undefined;
		logOf(threadId).isDown = kind === "down";
		let isDone = false;
		let isKilled = false;
		const posts = Promise.allSettled([post(), isRace && rival.pendingInterrupts.length > 0 && answer(rival, true)]).finally(() => { isDone = true; });
		const isOver = () => isDone && (threadOf(threadId).run?.id ?? this.#deadRun) === this.#deadRun;
		const strike = async () => {
			world.trouble = undefined;
			if (kind === "stop") return void await rival.stop();
			await worker.kill();
			isKilled = true;
			this.#deadRun = threadOf(threadId).run?.id ?? "";
			this.#workers[mine] = await startWorker();
			if (stopsDead) await rival.stop();
		};
		const seen = new Set();
		await until(async () => {
			const question = (await rowOf(threadId))?.questions?.find((/** @type {any} */ { id, run }) => run && run !== this.#deadRun && !seen.has(id));
			if (question) seen.add(question.id);
			if (world.trouble?.isHeld || (question && ["stop", "kill"].includes(verdict))) await strike();
			else if (question) await this.#decide(question, verdict === "allow");
			return isOver();
		});
		const [{ reason }] = /** @type {PromiseRejectedResult[]} */ (await posts);
		logOf(threadId).isDown = false;
		assert.ifError(world.faults[0]);
		if (!isKilled) assert.ifError(reason); // the tab's verifier has accepted the stream
		const { code, message } = tab.events.at(-1) ?? {};
		if (isFresh && !isRace && name !== "regenerate") assert.equal(code, undefined, message);
		await sleep(briefTime);
		await checkCopy(spare, threadId);
	}

	/** @param {any} question @param {boolean} isAllowed */
	async #decide(question, isAllowed) {
		if (isAllowed) this.world.allowed.push(/** @type {string} */ (this.world.prompts.at(-1)));
		await staff.command(this.threadId, "control.attention.respond", { answer: { option: isAllowed ? "allow" : "deny" } }, { question });
	}
}

/** @param {number} seed */
async function walk(seed) {
	const workers = await Promise.all([startWorker(), startWorker()]);
	const it = new Walk(seed, workers);
	try {
		for (let count = 0; count < steps; count++) await it.step();
	} catch (cause) {
		throw new Error(`${/** @type {Error} */ (cause).stack}\nThe steps:\n${it.story.join("\n")}\nThe thread: ${savedOf(it.threadId)}`, { cause });
	} finally {
		await Promise.all(workers.map((worker) => worker.kill()));
	}
}

/** @param {number[]} seeds */
const casesOf = (seeds) => Object.fromEntries(seeds.map((seed) => [`seed ${seed}`, () => walk(seed)]));
const chosen = /^seed (\d+)$/.exec(options.only)?.[1];

/** Between them, these take each kind of step, with few kills, which are slow. */
const quick = [5, 9, 12];
const others = Array.from({ length: 28 }, (_, seed) => seed).filter((seed) => !quick.includes(seed));

export const together = casesOf(chosen ? [Number(chosen)] : quick);
export const alone = casesOf(process.env.SLUICE_SLOW && !chosen ? others : []);
