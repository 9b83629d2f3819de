// One run of an AG-UI agent, as the core needs it. The agent's own class expands chunks, verifies the events
// and applies them to its messages and state, so none of that is repeated here.
import { titleOf } from "../chat/format.mjs";
import { sleep } from "../chat/signals.mjs";
import { callAgent, streamFrom } from "./agent.mjs";
import { Board, textOf } from "./board.mjs";
import { newKey, Seal } from "./seal.mjs";
import { agentsIDOf, checkAnswers, maxUsedIDs, merge, messagesFor, pagesIDOf, withPost } from "./thread.mjs";
import { cutOff, Unfinished } from "./unfinished.mjs";

/** @import { Interrupt, ResumeEntry } from "../ag-ui.mjs" */
/** @import { Outlet, Reply, Start } from "../chat/format.mjs" */
/** @import { Turn } from "../chat/run.mjs" */
/** @import { Json } from "../chat/wire.mjs" */
/** @import { Send } from "./agent.mjs" */
/** @import { Post } from "./format.mjs" */
/** @import { Thread, Waiting } from "./thread.mjs" */
/** @typedef {Outlet & {board: Board, seal: Seal}} Tools */

/** @implements {Reply} */
export class AgentReply {
	#post;
	#earlier;
	#unfinished;
	/** Set by begin, which comes before all that uses it. */
	#tools = /** @type {Tools} */ ({});
	/** @type {Waiting} for the next save. Until the agent has started, no answer is used up. */
	#waiting;
	#hasStarted = false;
	/** @type {Set<string>} the assistant's open texts */
	#texts = new Set();

	/** @param {Post} post @param {Thread} before @param {Start} start */
	constructor(post, before, { run, cursor }) {
		checkAnswers(before, post.input);
		const input = { ...post.input, messages: messagesFor(before.messages, post.input), state: post.input.state ?? {} };
		const { interrupts, questions, abandoned } = before;
		const last = input.messages.at(-1);
		Object.assign(post.agent, structuredClone({ threadId: input.threadId, messages: input.messages, state: input.state }));
		this.#post = { ...post, input };
		this.#earlier = before.messages;
		this.#waiting = { interrupts, questions, abandoned };
		this.saved = { ...before, messages: withPost(before.messages, input.messages), state: input.state, run: { id: run, runId: input.runId, cursor, key: newKey() } };
		this.#unfinished = new Unfinished(this.saved.messages);
		this.prompt = last?.role === "user" ? textOf(last.content) : undefined;
		this.title = this.prompt && !before.messages.some(({ role }) => role === "user") ? titleOf(this.prompt) : undefined;
	}

	/** @param {Outlet} outlet */
	async begin(outlet) {
		const board = new Board(outlet, this.#post.owner, this.#earlier);
		this.#tools = { ...outlet, board, seal: new Seal(this.saved.run.key) };
		for (const message of this.#post.input.messages) {
			if (message.role === "tool") await board.showResult(message);
		}
	}

	/** @param {Json} chunk */
	add(chunk) {
		this.#unfinished.add(chunk);
		return chunk.type === "TOOL_CALL_END" || chunk.type === "TOOL_CALL_RESULT";
	}

	isWhole() {
		return true;
	}

	endings() {
		return this.#unfinished.endings();
	}

	/** A checkpoint has a call that waits as one without a result. */
	noteQuestion() {
		return () => {};
	}

	/** @param {Parameters<Reply["snapshot"]>[0]} stage */
	snapshot(stage) {
		const { agent, input } = this.#post;
		const messages = merge(this.saved.messages, input.messages, agent.messages);
		const usedIDs = [...new Set([...this.saved.usedIDs, ...this.#waiting.interrupts.map(({ id }) => id)])].slice(0, maxUsedIDs);
		const content = { messages, state: agent.state, usedIDs, ...this.#waiting };
		if (stage !== "whole" && this.#hasStarted) {
			content.messages = cutOff(messages);
			// No page hears of the interrupts of a run that does not finish.
			content.abandoned = [...content.abandoned, ...content.interrupts.map(({ id }) => agentsIDOf(content, id))];
			content.interrupts = [];
		}
		return { isLast: stage !== "open", content: structuredClone(content) };
	}

	/** @param {Thread | null | undefined} stored @param {Json} snapshot @returns {Thread | undefined} */
	place(stored, { isLast, content }) {
		if (stored?.run?.id !== this.saved.run.id) return undefined;
		const { run, ...thread } = stored;
		return isLast ? { ...thread, ...content } : { ...thread, run: { ...run, draft: content } };
	}

	/** @param {Turn} turn */
	perform(turn) {
		return streamFrom((send) => this.#write(turn, send));
	}

	/** Calls the agent, and again after each answer from the server. @param {Turn} turn @param {Send} send */
	async #write(turn, send) {
		// Mastra saves a waiting call under its run's ID, so with a posted one, another thread could overwrite that call.
		const input = { ...this.#post.input, runId: this.saved.run.id };
		input.resume &&= input.resume.map((entry) => ({ ...entry, interruptId: agentsIDOf(this.#waiting, entry.interruptId) }));
		const cancelled = this.#waiting.abandoned.map((interruptId) => ({ interruptId, status: "cancelled" }));
		let end = await this.#call(cancelled.length > 0 ? { ...input, resume: cancelled } : input, turn, send);
		for (let resume; (resume = await this.#answer(end.outcome?.interrupts, turn));) {
			end = await this.#call({ ...input, runId: crypto.randomUUID(), resume }, turn, send);
		}
		if (end.outcome?.interrupts) end = { ...end, outcome: { ...end.outcome, interrupts: this.#giveToUser(end.outcome.interrupts) } };
		await send(await this.#hide(end));
		if (end.type === "RUN_ERROR") await send({ type: "error", errorText: end.message });
		if (end.outcome?.type === "cancelled") await send({ type: "abort" });
	}

	/** Returns the interrupts as pages get them. @param {Interrupt[]} asked */
	#giveToUser(asked) {
		const { questions } = this.#waiting;
		const interrupts = [];
		for (const interrupt of asked) {
			const interruptId = pagesIDOf(this.saved, interrupt.id);
			questions.push({ interruptId, agentsID: interrupt.id, id: this.#tools.board.showInterrupt(interrupt) });
			interrupts.push({ ...interrupt, id: interruptId });
		}
		this.#waiting = { interrupts, questions, abandoned: [] };
		return interrupts;
	}

	/** @param {Interrupt[] | undefined} interrupts @param {Turn} turn @returns {Promise<ResumeEntry[] | undefined>} */
	async #answer(interrupts, { ask, signal }) {
		const { answer } = this.#post;
		if (!interrupts || !answer) return undefined;
		await this.#tools.checkpoint(); // the worker may die while it waits
		// Mastra names a call that it has not sent, and ask would wait for that call without end.
		const knownOf = (/** @type {string | undefined} */ id) => this.#tools.board.hasCall(id) ? id : undefined;
		return answer(interrupts, { ask: (prompt, options) => ask(prompt, { ...options, toolCallId: knownOf(options?.toolCallId) }), signal });
	}

	/** Calls the agent once, and returns its last event. @param {Json} parameters @param {Turn} turn @param {Send} send */
	async #call(parameters, { signal, reportUsage }, send) {
		/** @type {Json | undefined} */
		let end;
		signal.throwIfAborted();
		try {
			await callAgent(this.#post.agent, parameters, signal, async (event) => {
				if (event.type === "RUN_STARTED") return this.#start(send);
				if (event.type !== "RUN_FINISHED" && event.type !== "RUN_ERROR") return this.#carry(event, send);
				end = event;
				// Until they are answered or given to the user, the next run would have to cancel them.
				this.#waiting.abandoned = (event.outcome?.interrupts ?? []).map((/** @type {Interrupt} */ { id }) => id);
				for (const usage of event.usage ?? []) reportUsage({ usage, response: { modelId: usage.model } });
			});
		} finally {
			if (signal.aborted && !this.#hasStarted) await this.#start(send); // the agent may have got the answers
		}
		signal.throwIfAborted();
		if (!end) throw new Error("the agent's stream has ended before its run");
		return end;
	}

	/** The agent's own RUN_STARTED may repeat the whole input, which does not belong in the relay. @param {Send} send */
	async #start(send) {
		const { questions, abandoned } = this.#waiting;
		const isFirst = !this.#hasStarted;
		this.#hasStarted = true;
		this.#waiting = { interrupts: [], questions: [], abandoned: [] };
		this.#tools.board.resolve(questions, this.#post.input.resume ?? []);
		if (questions.length > 0 || abandoned.length > 0) await this.#tools.checkpoint();
		if (isFirst) await send({ type: "RUN_STARTED" });
	}

	/** @param {Json} event @param {Send} send */
	async #carry(event, send) {
		const { type, messageId: id, delta } = event;
		if (type === "TEXT_MESSAGE_CONTENT" && this.#texts.has(id)) {
			await send({ type: "text-delta", id, delta });
			if (event.metadata) await send(await this.#hide({ ...event, delta: "" }));
			return;
		}
		if (type === "TEXT_MESSAGE_START" && (event.role ?? "assistant") === "assistant") {
			this.#texts.add(id);
			return send({ type: "text-start", id, event: await this.#hide(event) });
		}
		if (type === "SUBAGENT_FINISHED" && event.outcome?.interruptIds) {
			const interruptIds = event.outcome.interruptIds.map((/** @type {string} */ each) => pagesIDOf(this.saved, each));
			return send(await this.#hide({ ...event, outcome: { ...event.outcome, interruptIds } }));
		}
		if (type === "TEXT_MESSAGE_END" && this.#texts.delete(id)) await send({ type: "text-end", id });
		if (type === "TOOL_CALL_END" || type === "TOOL_CALL_RESULT") await sleep(0); // the agent must apply it before it is saved
		const isJoined = type === "REASONING_MESSAGE_CONTENT" || type === "TOOL_CALL_ARGS";
		await send(isJoined ? { ...event, rawEvent: undefined } : await this.#hide(event));
		await this.#tools.board.show(event);
	}

	/** @param {Json} event */
	#hide(event) {
		return this.#tools.publishPrompts ? event : this.#tools.seal.close(event);
	}
}
