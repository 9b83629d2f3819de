// One run of an AG-UI agent, as the core needs it. The agent's own class expands chunks, verifies the events
// and applies them to its messages and state, so none of that is repeated here.
import { titleOf } from "../chat/format.mjs";
import { sleep } from "../chat/signals.mjs";
import { callAgent, streamFrom } from "./agent.mjs";
import { Board, textOf } from "./board.mjs";
import { noResultText, notAllowedText, openCallsOf, resultOf, withResults } from "./calls.mjs";
import { isAllow, worded } from "./interrupts.mjs";
import { answersOf, withPost } from "./post.mjs";
import { newKey, Seal } from "./seal.mjs";
import { abandon, agentsIDOf, allowedIn, maxUsedIDs, pagesIDOf } from "./thread.mjs";
import { eventOf, Unfinished } from "./unfinished.mjs";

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
	/** @type {Map<string, Json>} the ends of suspended subagents. One that goes on after an answer from the server must not have ended for the page. */
	#suspended = new Map();
	/** @type {string | undefined} the message where a person last allowed something */
	#allowedAt;
	/** @type {Json[]} */
	#counted;

	/** @param {Post} post @param {Thread} before @param {Json[]} stored its messages as the board knows them @param {Start} start */
	constructor(post, before, stored, { run, cursor }) {
		const answers = answersOf(before, post.input.resume ?? []);
		const input = { ...post.input, resume: answers.length > 0 ? answers : undefined, messages: withPost(before, post.input), state: post.input.state ?? {} };
		const { messages, state } = input;
		const { interrupts, questions, abandoned } = before;
		const last = messages.at(-1);
		Object.assign(post.agent, structuredClone({ threadId: input.threadId, messages, state }));
		this.#post = { ...post, input };
		this.#earlier = stored;
		this.#waiting = { interrupts, questions, abandoned };
		this.#allowedAt = before.allowed?.at;
		this.#counted = before.counted ?? [];
		this.#noteAllow(answers, messages);
		this.saved = { ...before, messages, state, allowed: allowedIn(messages, this.#allowedAt), run: { id: run, runId: input.runId, cursor, key: newKey() } };
		this.#unfinished = new Unfinished(this.saved.messages);
		this.prompt = last?.role === "user" ? textOf(last.content) : undefined;
		this.title = this.prompt && !before.messages.some(({ role }) => role === "user") ? titleOf(this.prompt) : undefined;
	}

	/** @param {Outlet} outlet */
	async begin(outlet) {
		const board = new Board(outlet, this.#post.owner, this.#earlier);
		this.#tools = { ...outlet, board, seal: new Seal(this.saved.run.key) };
		const known = new Set(this.#earlier.map(({ id }) => id));
		for (const message of this.saved.messages) {
			if (message.role !== "tool" || known.has(message.id)) continue;
			if (message.content === notAllowedText) board.denied.add(message.toolCallId);
			await board.showResult(message.content === noResultText ? { ...message, error: noResultText } : message);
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
		const { agent } = this.#post;
		const isCutOff = stage !== "whole" && this.#hasStarted;
		const messages = isCutOff ? withResults(agent.messages) : agent.messages;
		const usedIDs = [...new Set([...this.saved.usedIDs, ...this.#waiting.interrupts.map(({ id }) => id)])].slice(0, maxUsedIDs);
		const waiting = isCutOff ? abandon(this.#waiting) : this.#waiting; // no page hears of the interrupts of a run that does not finish
		const allowed = { ...allowedIn(messages, this.#allowedAt), asked: waiting.interrupts[0]?.id };
		const content = { messages, state: agent.state, usedIDs, allowed, counted: this.#counted, ...waiting };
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
		const { interrupts, abandoned } = this.#waiting;
		const own = (/** @type {string} */ id) => agentsIDOf(this.#waiting, id);
		input.resume &&= input.resume.map((entry) => ({ ...entry, interruptId: own(entry.interruptId) }));
		if (abandoned.length > 0) input.resume = abandoned.map((interruptId) => ({ interruptId, status: "cancelled" }));
		let end = await this.#call(input, interrupts.map((interrupt) => ({ ...interrupt, id: own(interrupt.id) })), turn, send);
		for (let resume; (resume = await this.#answer(end.outcome?.interrupts, turn));) {
			this.#noteAllow(resume, this.#post.agent.messages);
			await this.#tools.checkpoint();
			end = await this.#call({ ...input, runId: crypto.randomUUID(), resume }, end.outcome.interrupts, turn, send);
		}
		for (const event of this.#suspended.values()) {
			const interruptIds = event.outcome.interruptIds?.map((/** @type {string} */ id) => pagesIDOf(this.saved, id));
			await send(await this.#hide({ ...event, outcome: { ...event.outcome, interruptIds } }));
		}
		if (end.outcome?.interrupts) end = { ...end, outcome: { ...end.outcome, interrupts: this.#giveToUser(end.outcome.interrupts) } };
		await send(await this.#hide(end));
		if (end.type === "RUN_ERROR") await send({ type: "error", errorText: end.message });
		if (end.outcome?.type === "cancelled") await send({ type: "abort" });
	}

	/** @param {ResumeEntry[]} answers @param {Json[]} messages */
	#noteAllow(answers, messages) {
		if (answers.some(isAllow)) this.#allowedAt = (messages.findLast(({ role }) => role === "user") ?? messages.at(-1))?.id;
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
		const { answer, agent } = this.#post;
		if (!interrupts || !answer) return undefined;
		await this.#tools.checkpoint(); // the worker may die while it waits
		// Mastra names a call that it has not sent, and ask would wait for that call without end.
		const knownOf = (/** @type {string | undefined} */ id) => this.#tools.board.hasCall(id) ? id : undefined;
		const messages = structuredClone(agent.messages);
		return answer(interrupts, { ask: (prompt, options) => ask(prompt, { ...options, toolCallId: knownOf(options?.toolCallId) }), messages, signal });
	}

	/** Calls the agent once, and returns its last event. @param {Json} parameters @param {Interrupt[]} asked those that it resumes @param {Turn} turn @param {Send} send @returns {Promise<Json>} */
	async #call(parameters, asked, { signal, reportUsage }, send) {
		const { agent, keepRawEvents } = this.#post;
		/** @type {Map<string | undefined, boolean>} whether each call that was asked about may run */
		const verdicts = new Map();
		for (const { id, toolCallId } of asked) {
			const isAllowed = parameters.resume?.some((/** @type {ResumeEntry} */ entry) => entry.interruptId === id && isAllow(entry));
			verdicts.set(toolCallId, isAllowed || Boolean(verdicts.get(toolCallId)));
		}
		for (const [id, isAllowed] of verdicts) this.#tools.board.denied[isAllowed ? "delete" : "add"](id);
		/** @type {Json | undefined} */
		let end;
		signal.throwIfAborted();
		try {
			await callAgent(agent, parameters, signal, async (sent) => {
				const event = { ...sent };
				if (!keepRawEvents) delete event.rawEvent;
				if (event.type === "RAW" && !keepRawEvents) return;
				if (event.type === "RUN_STARTED") return this.#start(send);
				if (event.type === "TOOL_CALL_RESULT") verdicts.delete(event.toolCallId);
				if (event.type !== "RUN_FINISHED" && event.type !== "RUN_ERROR") return this.#carry(event, send);
				end = event;
				// Until they are answered or given to the user, the next run would have to cancel them.
				if (this.#hasStarted) this.#waiting.abandoned = [...new Set(/** @type {Interrupt[]} */ (event.outcome?.interrupts ?? []).map(({ id }) => id))];
				for (const usage of this.#uncounted(event, parameters)) reportUsage({ usage, response: { modelId: usage.model } });
			});
		} finally {
			if (signal.aborted && !this.#hasStarted) await this.#start(send); // the agent may have got the answers
		}
		signal.throwIfAborted();
		if (!end) throw new Error("the agent's stream has ended before its run");
		if (end.type === "RUN_ERROR") return end;
		const { outcome } = end;
		for (const id of [...outcome?.pendingToolCallIds ?? [], ...(outcome?.interrupts ?? []).map((/** @type {Interrupt} */ each) => each.toolCallId)]) verdicts.delete(id);
		await this.#close(verdicts, send);
		return outcome?.interrupts ? { ...end, outcome: { ...outcome, interrupts: worded(outcome.interrupts, agent.messages) } } : end;
	}

	/** Ends the calls that were asked about, and have got no TOOL_CALL_RESULT. The agent's snapshot may have had one. @param {Map<string | undefined, boolean>} verdicts @param {Send} send */
	async #close(verdicts, send) {
		const { agent } = this.#post;
		for (const [id, isAllowed] of verdicts) {
			if (id === undefined) continue;
			const isOpen = openCallsOf(agent.messages).some(({ call }) => call.id === id);
			const result = resultOf(id, isAllowed ? noResultText : notAllowedText);
			if (isOpen) {
				agent.messages = withResults(agent.messages, (each) => each === id ? result : undefined);
				await send(eventOf(result));
			}
			const inSnapshot = isOpen ? undefined : agent.messages.findLast(({ toolCallId }) => toolCallId === id);
			await this.#tools.board.showResult(inSnapshot ?? { ...result, error: result.content });
		}
	}

	/** Mastra's resumed run reports the tokens from before its interrupt again. @param {Json} end @param {Json} parameters @returns {Json[]} */
	#uncounted({ usage = [], outcome }, { resume }) {
		const counted = resume ? this.#counted : [];
		if (this.#hasStarted) this.#counted = outcome?.interrupts?.some((/** @type {Interrupt} */ { metadata }) => metadata?.mastra) ? usage : [];
		return usage.map((/** @type {Json} */ total) => {
			const earlier = counted.find(({ provider, model }) => provider === total.provider && model === total.model);
			const since = (/** @type {string} */ name) => total[name] >= earlier?.[name] ? total[name] - earlier?.[name] : total[name];
			return { ...total, inputTokens: since("inputTokens"), outputTokens: since("outputTokens") };
		});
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
		if (type === "SUBAGENT_FINISHED" && event.outcome?.type === "suspended") return void this.#suspended.set(event.subagentRunId, event);
		if (type === "SUBAGENT_STARTED" && this.#suspended.delete(event.subagentRunId)) return;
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
