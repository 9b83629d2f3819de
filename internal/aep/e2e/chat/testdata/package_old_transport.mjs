// The transport that the manual of 1.3.0 had applications copy. Open tabs still run it, so do not change it.
// The page's half of a transport for the AI SDK: it posts prompts to your server, and reads replies from the relay.
import { Replies } from "@sluice-relay/client";

/** @import { Client, Event } from "@sluice-relay/client" */
/** @import { ChatTransport, UIMessage, UIMessageChunk } from "ai" */
/**
 * @typedef {object} Watcher
 * @property {() => Promise<void>} onChange Must load the transcript, and then call `resumeStream` without waiting for it.
 * @property {(questions: Event[]) => void} onQuestions Gets the open questions, oldest first.
 */

/** The type of an event whose data is a chunk other than text, such as a tool's result. */
export const chunkType = "x.chat.message.chunk";
const runEnds = ["run.finished", "run.cancelled", "run.failed"];
const questionEnds = ["attention.answered", "attention.resolved", "attention.timeout"];
const partMissing = "A part of the reply may be missing. Reload the page.";

/** Serves one chat. @implements {ChatTransport<UIMessage>} */
export class SluiceTransport {
	resumeStreamIsReplay = true;
	#sluice;
	#session;
	#api;
	/** @type {string | undefined} The run that `watch` found last. */
	#latestRun;
	/** @type {Promise<string | undefined> | undefined} The run that this page started last. */
	#ownRun;

	/** @param {{sluice: Client, session: string, api: string}} options `api` takes a prompt as text, and returns `{run}`. */
	constructor({ sluice, session, api }) {
		this.#sluice = sluice;
		this.#session = session;
		this.#api = api;
	}

	/** @param {{messages: UIMessage[], abortSignal?: AbortSignal}} request */
	async sendMessages({ messages, abortSignal }) {
		// Take the cursor first: the reply may begin before the server responds.
		const { cursor } = await this.#list();
		const run = this.#post(messages[messages.length - 1]);
		this.#ownRun = run.catch(() => undefined);
		return streamOf(this.#read(await run, cursor, abortSignal));
	}

	/** Replays the run even if it has just ended, because the page's transcript may be older. @param {{abortSignal?: AbortSignal}} request */
	async reconnectToStream({ abortSignal }) {
		if (!this.#latestRun) return null;
		return streamOf(this.#read(this.#latestRun, "start", abortSignal));
	}

	/** Ends the run for all tabs. The SDK's abort signal must not do that: it also fires when one resume replaces another. */
	stop() {
		return this.#sluice.command(this.#session, "control.cancel", { scope: "run" });
	}

	/** @param {Event} question @param {string} option */
	answer(question, option) {
		return this.#sluice.command(this.#session, "control.attention.respond", { answer: { option } }, { question });
	}

	/**
	 * Keeps the page current until the client is closed. It calls `onChange` at once, after a gap, and when another tab starts a run.
	 * @param {Watcher} watcher
	 */
	async watch(watcher) {
		let gap;
		do {
			gap = await this.#watchUntilGap(watcher);
		} while (gap);
	}

	/** @param {Watcher} watcher */
	async #watchUntilGap({ onChange, onQuestions }) {
		const { sessions: [row], cursor } = await this.#list();
		/** @type {Event[]} */
		let questions = row?.questions ?? [];
		questions = questions.filter(({ run }) => run === row.run);
		this.#latestRun = row?.run;
		await onChange();
		onQuestions(questions);

		for await (const { event, gap } of this.#follow({ type: ["run.*", "attention.*"] }, cursor)) {
			if (!event) return gap;
			if (event.type === "run.started") {
				this.#latestRun = event.run;
				if (event.run !== await this.#ownRun) await onChange();
			}
			if (event.type === "attention.requested" && !questions.some(({ id }) => id === event.id)) questions = [...questions, event];
			if (questionEnds.includes(event.type)) questions = questions.filter(({ id }) => id !== event.subject);
			if (runEnds.includes(event.type)) questions = questions.filter(({ run }) => run !== event.run);
			onQuestions(questions);
		}
	}

	/** @param {UIMessage} message @returns {Promise<string>} */
	async #post({ parts }) {
		const body = parts.map((part) => part.type === "text" ? part.text : "").join("");
		const response = await fetch(this.#api, { method: "POST", body });
		if (!response.ok) throw new Error(await response.text());
		return (await response.json()).run;
	}

	/** @param {string} run @param {string} cursor @param {AbortSignal} [signal] @returns {AsyncGenerator<UIMessageChunk, void>} */
	async *#read(run, cursor, signal) {
		const replies = new Replies();
		const unfinished = new Set(); // the texts that have begun, and are not whole yet
		let hasAllParts = false; // the history may have dropped the run's start
		yield { type: "start", messageId: run };
		for await (const item of this.#follow({ run }, cursor, signal)) {
			for (const { id, added, done, gap } of replies.add(item)) {
				if (!unfinished.has(id)) yield { type: "text-start", id };
				unfinished.add(id);
				if (added) yield { type: "text-delta", id, delta: added };
				if (done) yield { type: "text-end", id };
				if (done && !gap) unfinished.delete(id);
			}
			const { event } = item;
			if (!event) {
				// A gap within a text is mended by the whole text. Elsewhere, nothing shows what was lost.
				if (unfinished.size === 0) hasAllParts = false;
				if (!await this.#willSeeEnd(run)) throw new Error(partMissing);
				continue;
			}
			if (event.type === "run.started") hasAllParts = true;
			if (event.type === chunkType) yield /** @type {UIMessageChunk} */ (event.data);
			if (event.type === "run.failed") yield { type: "error", errorText: "The reply has failed." };
			if (!runEnds.includes(event.type)) continue;
			if (!hasAllParts || unfinished.size > 0) yield { type: "error", errorText: partMissing };
			return;
		}
	}

	/** Reports whether a run is still open, or the relay still has its end. @param {string} run */
	async #willSeeEnd(run) {
		const { sessions: [row] } = await this.#list();
		const last = /** @type {Event | null | undefined} */ (row?.last_event);
		return row?.run === run || (last?.run === run && runEnds.includes(last.type));
	}

	#list() {
		return this.#sluice.sessions({ filter: { session: this.#session } });
	}

	/** @param {object} filter @param {string} cursor @param {AbortSignal} [signal] */
	#follow(filter, cursor, signal) {
		return this.#sluice.follow({ filter: { ...filter, session: this.#session }, cursor, signal, delay: 0, transport: "websocket" });
	}
}

/** Not every browser has `ReadableStream.from`. @param {AsyncGenerator<UIMessageChunk, void>} chunks @returns {ReadableStream<UIMessageChunk>} */
function streamOf(chunks) {
	return new ReadableStream({
		async pull(controller) {
			const next = await chunks.next();
			if (next.done) controller.close();
			else controller.enqueue(next.value);
		},
		async cancel() {
			await chunks.return();
		},
	});
}
