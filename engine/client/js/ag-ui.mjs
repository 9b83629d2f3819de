// The threads of an AG-UI agent, for a server. ag-ui.d.mts documents the API, and docs/protocols/ag-ui.md is the contract.
import { errorOf, eventsOf, finishOf, snapshotsOf, startOf, withoutActivity } from "./ag-ui/events.mjs";
import { format } from "./ag-ui/format.mjs";
import { answeredText, approvedText } from "./ag-ui/post.mjs";
import { isThreadID, noThreadText, settled, threadIDText } from "./ag-ui/thread.mjs";
import { Refusal } from "./chat/format.mjs";
import { atMost, sleep } from "./chat/signals.mjs";
import { heartbeatIntervalOf } from "./chat/silence.mjs";
import { checkOptions, demand, lookUp } from "./chat/wire.mjs";
import { closingText, defaultWait, Worker } from "./chat/worker.mjs";
import { connect } from "./client.mjs";

/** @import * as api from "./ag-ui.mjs" */
/** @import { Post } from "./ag-ui/format.mjs" */
/** @import { AgentReply } from "./ag-ui/reply.mjs" */
/** @import { OpenRun, Thread } from "./ag-ui/thread.mjs" */

/** How long close waits for the ends of aborted runs to reach their readers, and then for the last writes to the pages. */
const lastEventsTime = 1000;
const lastWritesTime = 100;

/** @param {string} owner */
const attributesOf = (owner) => ({ chatuser: owner, sluiceperson: owner });

/** @implements {api.Threads} */
export class Threads {
	#worker;
	/** The readers' client, which must outlast the worker's. */
	#sluice;
	#interval;
	#load;
	#update;
	/** @type {Set<Promise<void>>} the ends of the open readings */
	#readings = new Set();

	/** @param {api.ThreadsOptions} options */
	constructor(options) {
		demand(typeof options?.load === "function", "load must be a function that returns a saved thread");
		demand(typeof options.update === "function", "update must be a function that changes a saved thread");
		checkOptions("Threads", options, (name) => name !== "commands"); // connect checks the others
		const { load, update, interruptAfter, publishPrompts, ...clientOptions } = options;
		this.#worker = new Worker(format, { ...clientOptions, update, interruptAfter, publishPrompts });
		this.#sluice = connect({ ...clientOptions, onProblem: this.#worker.report });
		this.#interval = heartbeatIntervalOf(interruptAfter);
		this.#load = load;
		this.#update = update;
	}

	/** @param {api.RunRequest} request @returns {AsyncGenerator<api.AgentEvent, void>} */
	async *run(request) {
		checkOptions("run", request, (name) => ["owner", "input", "agent", "answer", "allowEditedArgs", "keepRawEvents", "waitUntil", "signal"].includes(name));
		const { owner, input, agent, answer, waitUntil, signal } = request;
		demand(typeof agent?.runAgent === "function", "agent must be an agent of AG-UI");
		demand(answer === undefined || typeof answer === "function", "answer must be a function that decides interrupts");
		const { threadId, resume, messages: posted } = /** @type {Post["input"]} */ (input ?? {});
		const { isAllowed } = await this.#find(owner, threadId);
		if (!isAllowed) return yield isThreadID(threadId) ? errorOf(404, noThreadText) : errorOf(400, threadIDText);
		/** @type {AgentReply | undefined} */
		let accepted;
		/** @type {Post} */
		const body = { ...request, input: /** @type {Post["input"]} */ (input), onAccept: (reply) => { accepted = reply; } };
		const post = { session: threadId, attributes: attributesOf(owner), body, waitUntil };
		let started;
		try {
			started = await this.#worker.start(post, (turn, reply) => reply.perform(turn));
		} catch (error) {
			if (!(error instanceof Refusal)) throw error;
			// The relay was lost after the post was saved, so its answers are not used up.
			if (error.status === 503 && accepted) await this.#withdraw(threadId, accepted);
			const isLate = [answeredText, approvedText].includes(error.message) || (error.status === 409 && resume?.length);
			// AG-UI's client forgets an interrupt only at a RUN_FINISHED, so the slower tab first catches up.
			for await (const event of isLate ? this.connect({ owner, threadId, signal }) : []) {
				yield event;
				if (event.type === "RUN_ERROR") return;
			}
			return yield errorOf(error.status, error.message);
		}
		const { saved } = started.reply;
		const isCurrent = withoutActivity(saved.messages).map(({ id }) => id).join() === withoutActivity(posted).map(({ id }) => id).join();
		yield* this.#read(threadId, saved, saved.run, [startOf(threadId, saved.run.runId), ...isCurrent ? [] : snapshotsOf(posted, saved.messages)], signal);
	}

	/** @param {Parameters<api.Threads["connect"]>[0]} request @returns {AsyncGenerator<api.AgentEvent, void>} */
	async *connect(request) {
		checkOptions("connect", request, (name) => ["owner", "threadId", "signal"].includes(name));
		const { owner, threadId, signal } = request;
		const { thread } = await this.#find(owner, threadId);
		if (!isThreadID(threadId)) return yield errorOf(400, threadIDText);
		const { messages = [], state = {}, interrupts = [], run } = (thread?.run ? thread : thread && settled(thread)) ?? {};
		const runId = run?.runId ?? crypto.randomUUID();
		const first = [startOf(threadId, runId), { type: "MESSAGES_SNAPSHOT", messages }, { type: "STATE_SNAPSHOT", snapshot: state }];
		if (thread && run) return yield* this.#read(threadId, thread, run, first, signal);
		yield* first;
		yield finishOf(threadId, runId, interrupts);
	}

	/** @param {Parameters<api.Threads["stop"]>[0]} request */
	async stop(request) {
		checkOptions("stop", request, (name) => ["owner", "threadId", "runId"].includes(name));
		const { owner, threadId, runId } = request;
		const run = (await this.#find(owner, threadId)).thread?.run;
		if (!run || (runId ?? run.runId) !== run.runId) return false;
		try {
			await this.#sluice.command(threadId, "control.cancel", { scope: "run" }, { attributes: { run: run.id } });
			return true;
		} catch (error) {
			const { row } = await lookUp(this.#sluice, threadId);
			if (row?.run !== run.id) return false;
			// If its worker is alive after all, it has lost the run from here on.
			this.#worker.report(error);
			await this.#update(threadId, (stored) => {
				const thread = /** @type {Thread} */ (stored);
				return thread.run?.id === run.id ? settled(thread) : thread;
			});
			await this.#worker.endRun(row, attributesOf(owner));
			return true;
		}
	}

	/** @param {api.ThreadRequest} request */
	async status(request) {
		checkOptions("status", request, (name) => ["owner", "threadId"].includes(name));
		const { thread, isAllowed } = await this.#find(request.owner, request.threadId);
		return { isAllowed, isRunning: Boolean(thread?.run) };
	}

	/** Also waits for the pages that read another worker's run through this one. @param {{wait?: number}} [options] */
	async close(options = {}) {
		const begun = performance.now();
		await this.#worker.close(options);
		const left = (options.wait ?? defaultWait) - (performance.now() - begun);
		await atMost(Promise.all(this.#readings), Math.max(left, lastEventsTime));
		await this.#sluice.close().catch(this.#worker.report);
		await sleep(lastWritesTime);
	}

	/** Returns a thread only to its owner. @param {string} owner @param {unknown} threadId @returns {Promise<{isAllowed: boolean, thread?: Thread}>} */
	async #find(owner, threadId) {
		demand(typeof owner === "string" && owner !== "", "owner must name the signed-in user");
		if (!isThreadID(threadId)) return { isAllowed: false };
		const thread = /** @type {Thread | null | undefined} */ (await this.#load(threadId));
		if (!thread) return { isAllowed: true };
		return thread.owner === owner ? { isAllowed: true, thread } : { isAllowed: false };
	}

	/** Saves the end of a run that has never begun. @param {string} threadId @param {AgentReply} reply */
	async #withdraw(threadId, reply) {
		await this.#update(threadId, (stored) => {
			const thread = /** @type {Thread} */ (stored);
			return reply.place(thread, reply.snapshot("cut-off")) ?? thread;
		});
	}

	/** Tells a page what has become of its answer in a run that has failed. Only a RUN_FINISHED ends an interrupt for it. @param {string} threadId @param {OpenRun} run */
	async *#afterAnswer(threadId, run) {
		const stored = /** @type {Thread | null | undefined} */ (await this.#load(threadId));
		const thread = stored && (stored.run ?? run).id === run.id ? settled(stored) : undefined;
		if (thread) yield { type: "MESSAGES_SNAPSHOT", messages: thread.messages };
		yield finishOf(threadId, run.runId, thread?.interrupts ?? []);
	}

	/** @param {string} session @param {Thread} thread at the run's start @param {OpenRun} run @param {api.AgentEvent[]} first @param {AbortSignal} [signal] */
	async *#read(session, { messages, interrupts }, run, first, signal) {
		let finish = () => {};
		/** @type {Promise<void>} */
		const done = new Promise((resolve) => { finish = () => resolve(undefined); }).then(() => void this.#readings.delete(done));
		this.#readings.add(done);
		signal?.addEventListener("abort", finish); // its reader may never ask for the next event
		try {
			yield* first;
			for await (const event of eventsOf({ sluice: this.#sluice, session, interval: this.#interval }, messages, run, signal)) {
				if (event.type === "RUN_ERROR" && event.message !== closingText && interrupts.length > 0) yield* this.#afterAnswer(session, run);
				yield event;
			}
		} finally {
			signal?.removeEventListener("abort", finish);
			finish();
		}
	}
}
