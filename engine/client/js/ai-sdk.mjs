// The page's half of a chat with the AI SDK. ai-sdk.d.mts documents the API, and docs/protocols/chat.md is the contract.
import { streamOf } from "./ai-sdk/reading.mjs";
import { endWithError, failureOf, refuses } from "./ai-sdk/refusal.mjs";
import { preparePost, runOf } from "./ai-sdk/request.mjs";
import { abortable } from "./chat/signals.mjs";
import { heartbeatIntervalOf } from "./chat/silence.mjs";
import { Tab } from "./ai-sdk/tab.mjs";
import { Watch } from "./ai-sdk/watch.mjs";
import { checkOptions, copyOf, demand, interruptedText, lookUp } from "./chat/wire.mjs";

/** @import { ChatTransport } from "ai" */
/** @import * as api from "./ai-sdk.mjs" */
/** @import { Event } from "./client.mjs" */

const transportOptions = ["sluice", "session", "interruptAfter", "api", "headers", "body", "credentials", "fetch", "prepareSendMessagesRequest"];
const watchOptions = ["signal", "onChange", "onQuestions", "onRefusal", "repeatable", "addToolOutput", "onProblem"];

/** Throws a command's error. If no worker has the chat, it gets words that a customer understands. @param {any} error @returns {never} */
function rethrowForUser(error) {
	if (error?.kind === "refused" && error.reason === "no-route") error.message = "The server that was replying cannot be reached. It may have restarted.";
	throw error;
}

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
		checkOptions("SluiceTransport", options, (name) => transportOptions.includes(name));
		this.#options = { ...options };
		this.#tab = new Tab(options.sluice, options.session, heartbeatIntervalOf(options.interruptAfter));
	}

	/** @param {api.WatchOptions} options */
	async watch(options) {
		demand(typeof options?.onChange === "function", "onChange must be a function that loads the transcript");
		demand(!options.repeatable || typeof options.addToolOutput === "function", "repeatable needs the chat's addToolOutput");
		checkOptions("watch", options, (name) => watchOptions.includes(name));
		this.#watching = options.signal;
		await new Watch(this.#tab, { ...options, repeatable: copyOf(options.repeatable) }).perform();
	}

	async stop() {
		const { sluice, session, readings } = this.#tab;
		const run = await this.#shown;
		if (run === undefined || readings.some((reading) => reading.run === run && reading.isWhole)) return;
		try {
			await sluice.command(session, "control.cancel", { scope: "run" }, { attributes: { run } });
		} catch (error) {
			const isOpen = await lookUp(sluice, session).then(({ row }) => row?.run === run, () => true);
			if (isOpen && run !== this.#tab.interrupted) rethrowForUser(error);
		}
	}

	/** @param {Event} question @param {string} option */
	async answer(question, option) {
		const { sluice, session } = this.#tab;
		await sluice.command(session, "control.attention.respond", { answer: { option } }, { question }).catch(rethrowForUser);
	}

	/** @param {Parameters<ChatTransport<any>["sendMessages"]>[0]} request */
	async sendMessages(request) {
		const hasResults = request.messages.at(-1)?.role === "assistant";
		const reading = this.#tab.addReading(true, request.abortSignal);
		reading.endsApprovals = !hasResults && Boolean(request.messages.at(-2)?.parts.some((/** @type {{state?: string}} */ { state }) => state === "approval-requested"));
		if (!hasResults) this.#tab.setRefusal(undefined);
		let isSent = false;
		// An abort does not cancel the post: the run might start all the same, and Stop needs its name.
		const posting = this.#post(request, () => { isSent = true; });
		const previous = this.#shown;
		this.#shown = posting.then(({ run }) => run, () => previous);
		try {
			const { run, cursor } = await abortable(posting, reading.signal);
			return reading.open(run, cursor, hasResults);
		} catch (/** @type {any} */ error) {
			const isAbort = reading.signal.aborted || error?.name === "AbortError";
			reading.close();
			// Each tab runs the page's tools, and another one was faster. This finish keeps the SDK from posting again.
			if (hasResults && error?.statusCode === 409) return streamOf({ type: "finish", finishReason: "interrupted" });
			if (hasResults || isAbort) throw error;
			const failure = failureOf(request, error);
			if (!isSent || refuses(error?.statusCode)) this.#tab.setRefusal(failure.refusal);
			else this.#tab.setUnconfirmed(failure);
			throw error;
		}
	}

	/** @param {Parameters<ChatTransport<any>["sendMessages"]>[0]} request @param {() => void} onSend */
	async #post(request, onSend) {
		const { sluice, session } = this.#tab;
		request.abortSignal?.throwIfAborted();
		// Take the cursor first: the reply may begin before the server responds.
		// A later abort must not cancel this, because the SDK also aborts when the user opens another chat.
		const [{ cursor }, post] = await Promise.all([lookUp(sluice, session), preparePost(this.#options, request)]);
		onSend();
		return { cursor, run: await runOf(await post()) };
	}

	/** @param {Parameters<ChatTransport<any>["reconnectToStream"]>[0]} request */
	async reconnectToStream({ abortSignal }) {
		const tab = this.#tab;
		const row = await this.#lookUpWhenIdle(abortSignal);
		if (this.#watching?.aborted) return null; // an onChange has outlived its watch
		// Only a call that has asked is saved as waiting (R4621). Otherwise what the tab has read may hide a fuller reply: a worker that has lost only the relay goes on saving.
		const isCallWaiting = row?.questions?.some(({ cause, run }) => cause && run);
		const copy = tab.interruptedReply.saved ?? (isCallWaiting ? tab.interruptedReply.read : []); // without one, the run is read below
		if (row?.run && row.run === tab.interrupted && copy) return streamOf(...copy, { type: "error", errorText: interruptedText });
		// The SDK forgets its error if there is nothing to resume.
		if (row?.last_run?.outcome === "failed" && tab.errorText !== undefined) return streamOf({ type: "error", errorText: tab.errorText });
		const postError = tab.postErrorFor(row?.run);
		if (!row?.run) return postError === undefined ? null : streamOf({ type: "error", errorText: postError });
		this.#shown = row.run;
		const reply = tab.addReading(false, abortSignal).open(row.run, "start", false);
		return postError === undefined ? reply : endWithError(reply, postError);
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
