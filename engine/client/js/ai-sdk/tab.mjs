// What one tab knows of one chat. The transport, its readings and its watch share it.
import { follow } from "../chat/reading.mjs";
import { errorTextOf } from "../chat/wire.mjs";
import { Reading } from "./reading.mjs";
import { findPrompt } from "./refusal.mjs";
import { cutOffChunksOf } from "./replay.mjs";

/** @import { UIMessage, UIMessageChunk } from "ai" */
/** @import { Refusal } from "../ai-sdk.mjs" */
/** @import { Client, Event } from "../client.mjs" */
/** @import { Failure } from "./refusal.mjs" */

/** The watch may be a few runs behind the readings. */
const keptReadings = 8;

export class Tab {
	/** @type {Reading[]} the latest last */
	readings = [];
	/** Counts this tab's posts. */
	posts = 0;
	/** @type {string | undefined} an open run whose worker has fallen silent */
	interrupted;
	/** @type {{saved?: UIMessageChunk[], read?: UIMessageChunk[]}} what ends the open calls in this tab's copies of that run's reply */
	interruptedReply = {};
	/** @type {string | undefined} the error of the last run that this tab has seen end */
	errorText;
	/** @type {Set<() => void>} */
	onInterrupt = new Set();
	/** @type {Set<() => void>} */
	onFailedResume = new Set();
	/** @type {Set<(refusal: Refusal | undefined) => void>} */
	onRefusal = new Set();
	/** @type {Set<(failure: Failure) => void>} */
	onUnconfirmed = new Set();
	/** @type {{error: Error, unconfirmed?: Failure, run?: string} | undefined} why the last prompt has failed, and the first run that was resumed after that */
	#failed;
	#showsRefusal = false;

	/** @param {Client} sluice @param {string} session @param {number} interval */
	constructor(sluice, session, interval) {
		this.sluice = sluice;
		this.session = session;
		this.interval = interval;
	}

	/** @param {boolean} isOwn @param {AbortSignal} [signal] */
	addReading(isOwn, signal) {
		const reading = new Reading(this, isOwn, signal);
		if (isOwn) this.posts++;
		this.readings = [...this.readings.filter((old, index, all) => !old.signal.aborted || all.length - index < keptReadings), reading];
		return reading;
	}

	/** The readings of this tab's own posts that have not ended. */
	get busy() {
		return this.readings.filter(({ isOwn, signal }) => isOwn && !signal.aborted);
	}

	/** Resolves when this tab is neither posting nor reading the reply to its post. */
	async idle() {
		while (this.busy.length > 0) await this.busy[0].done;
	}

	/** Resolves when the server has responded to all of this tab's posts. */
	async posted() {
		for (;;) {
			const posting = this.busy.find(({ run }) => run === undefined);
			if (!posting) return;
			await Promise.race([posting.opened, posting.done]);
		}
	}

	/** @param {Refusal | undefined} refusal */
	setRefusal(refusal) {
		this.#failed = refusal && { error: refusal.error };
		if (!refusal && !this.#showsRefusal) return;
		this.#showsRefusal = Boolean(refusal);
		for (const listener of this.onRefusal) listener(refusal);
	}

	/** @param {Failure} failure after which a worker may still save the prompt */
	setUnconfirmed(failure) {
		// Without a prompt and a watch, nothing could tell that the reply has begun, and it would end with this error.
		if (!failure.prompt || this.onUnconfirmed.size === 0) return;
		this.#failed = { error: failure.refusal.error, unconfirmed: failure };
		this.errorText = undefined; // it would hide the newer error
		for (const listener of this.onUnconfirmed) listener(failure);
	}

	forgetUnconfirmed() {
		if (this.#failed?.unconfirmed) this.#failed = undefined;
	}

	/** Keeps an interrupted reply, and forgets the error of an unconfirmed prompt whose reply has begun. @param {UIMessage[]} transcript @param {string | undefined} run the open one */
	noteTranscript(transcript, run) {
		const last = transcript.at(-1);
		const hasReply = last?.role === "assistant" && last.parts.length > 0;
		if (hasReply && this.interrupted !== undefined) this.interruptedReply.saved = cutOffChunksOf(last);
		if (!this.#failed?.unconfirmed) return;
		const index = findPrompt(transcript, this.#failed.unconfirmed);
		const reply = index < 0 ? undefined : transcript[index + 1];
		if (reply && (reply.id === run || reply.parts.length > 0)) this.#failed = undefined;
	}

	/**
	 * Returns the error that a resume must repeat, unless the page shows it as a refusal. It outlasts one run.
	 * @param {string | undefined} run the open one
	 */
	postErrorFor(run) {
		if (!this.#failed) return undefined;
		if (!this.#failed.unconfirmed && this.onRefusal.size > 0) return undefined;
		this.#failed.run ??= run;
		if (run !== undefined && run !== this.#failed.run) this.#failed = undefined;
		return this.#failed?.error?.message;
	}

	/** @param {string} run */
	interrupt(run) {
		if (run !== this.interrupted) this.interruptedReply = {};
		this.interrupted = run;
		for (const reading of this.readings) {
			if (reading.run === run) reading.interrupt();
		}
		for (const listener of this.onInterrupt) listener();
	}

	/** @param {Event} event the end of a run */
	noteEnd(event) {
		this.errorText = event.type === "run.failed" ? errorTextOf(event) : undefined;
	}

	/** @param {object} filter @param {string} cursor @param {AbortSignal} signal */
	follow(filter, cursor, signal) {
		return follow(this, filter, cursor, signal);
	}
}
