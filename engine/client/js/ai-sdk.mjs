// The page's half of a chat with the AI SDK. ai-sdk.d.mts documents the API, and docs/protocols/chat.md is the contract.
import { streamOf } from "./ai-sdk/reading.mjs";
import { endWithError, refusalOf } from "./ai-sdk/refusal.mjs";
import { post, runOf } from "./ai-sdk/request.mjs";
import { abortable } from "./ai-sdk/signals.mjs";
import { heartbeatIntervalOf } from "./ai-sdk/silence.mjs";
import { Tab } from "./ai-sdk/tab.mjs";
import { Watch } from "./ai-sdk/watch.mjs";
import { demand, interruptedText, lookUp } from "./ai-sdk/wire.mjs";

/** @import { ChatTransport } from "ai" */
/** @import * as api from "./ai-sdk.mjs" */
/** @import { Event } from "./client.mjs" */

/** @implements {api.SluiceTransport<any>} */
export class SluiceTransport {
	/** @readonly */
	resumeStreamIsReplay = true;
	#options;
	#tab;
	/** @type {Promise<string | undefined> | string | undefined} the run of the reply that this tab shows */
	#shown;
	/** @type {AbortSignal | undefined} of the latest watch */
	#watching;

	/** @param {api.TransportOptions<any>} options */
	constructor(options) {
		demand(typeof options?.sluice?.follow === "function", "sluice must be a client from connect");
		demand(typeof options.session === "string" && options.session !== "", "session must be the name of the chat's session");
		this.#options = options;
		this.#tab = new Tab(options.sluice, options.session, heartbeatIntervalOf(options.interruptAfter));
	}

	/** @param {api.WatchOptions} options */
	async watch(options) {
		demand(typeof options?.onChange === "function", "onChange must be a function that loads the transcript");
		demand(!options.repeatable || typeof options.addToolOutput === "function", "repeatable needs the chat's addToolOutput");
		this.#watching = options.signal;
		await new Watch(this.#tab, options).perform();
	}

	async stop() {
		const { sluice, session, readings } = this.#tab;
		const run = await this.#shown;
		if (run === undefined || readings.some((reading) => reading.run === run && reading.isWhole)) return;
		try {
			await sluice.command(session, "control.cancel", { scope: "run" }, { attributes: { run } });
		} catch (error) {
			const isOpen = await lookUp(sluice, session).then(({ row }) => row?.run === run, () => true);
			if (isOpen && run !== this.#tab.interrupted) throw error;
		}
	}

	/** @param {Event} question @param {string} option */
	async answer(question, option) {
		const { sluice, session } = this.#tab;
		await sluice.command(session, "control.attention.respond", { answer: { option } }, { question });
	}

	/** @param {Parameters<ChatTransport<any>["sendMessages"]>[0]} request */
	async sendMessages(request) {
		const hasResults = request.messages.at(-1)?.role === "assistant";
		const reading = this.#tab.addReading(true, request.abortSignal);
		if (!hasResults) this.#tab.setRefusal(undefined);
		// An abort does not cancel the post: the run might start all the same, and Stop needs its name.
		const posting = this.#post(request);
		const previous = this.#shown;
		this.#shown = posting.then(({ run }) => run, () => previous);
		try {
			const { run, cursor } = await abortable(posting, reading.signal);
			return reading.open(run, cursor, hasResults);
		} catch (error) {
			reading.close();
			// Each tab runs the page's tools, and another one was faster. This finish keeps the SDK from posting again.
			if (hasResults && /** @type {{statusCode?: number}} */ (error)?.statusCode === 409) return streamOf({ type: "finish", finishReason: "interrupted" });
			if (!hasResults) this.#tab.setRefusal(refusalOf(request, error));
			throw error;
		}
	}

	/** @param {Parameters<ChatTransport<any>["sendMessages"]>[0]} request */
	async #post(request) {
		const { sluice, session } = this.#tab;
		// Take the cursor first: the reply may begin before the server responds.
		const { cursor } = await lookUp(sluice, session, { signal: request.abortSignal });
		return { cursor, run: await runOf(await post(this.#options, request)) };
	}

	/** @param {Parameters<ChatTransport<any>["reconnectToStream"]>[0]} request */
	async reconnectToStream({ abortSignal }) {
		const tab = this.#tab;
		const row = await this.#lookUpWhenIdle(abortSignal);
		if (this.#watching?.aborted) return null; // an onChange has outlived its watch
		// The SDK forgets its error if there is nothing to resume.
		if (row?.run && row.run === tab.interrupted) return streamOf({ type: "error", errorText: interruptedText });
		if (row?.last_run?.outcome === "failed" && tab.errorText !== undefined) return streamOf({ type: "error", errorText: tab.errorText });
		const refusedText = tab.refusedTextFor(row?.run);
		if (!row?.run) return refusedText === undefined ? null : streamOf({ type: "error", errorText: refusedText });
		this.#shown = row.run;
		const reply = tab.addReading(false, abortSignal).open(row.run, "start", false);
		return refusedText === undefined ? reply : endWithError(reply, refusedText);
	}

	/** A resume must not read the reply that this tab is reading already. @param {AbortSignal} [signal] */
	async #lookUpWhenIdle(signal) {
		const tab = this.#tab;
		for (;;) {
			await abortable(tab.idle(), signal);
			const { posts } = tab;
			try {
				const { row } = await lookUp(tab.sluice, tab.session, { signal });
				if (tab.posts === posts) return row;
			} catch (error) {
				signal?.throwIfAborted();
				if (tab.posts !== posts) continue; // the SDK would show the error as that post's
				for (const listener of tab.onFailedResume) listener();
				throw error;
			}
		}
	}
}
