// What one tab knows of one chat. The transport, its readings and its watch share it.
import { Reading } from "./reading.mjs";
import { errorTextOf } from "./wire.mjs";

/** @import { Refusal } from "../ai-sdk.mjs" */
/** @import { Client, Event } from "../client.mjs" */

/** The watch may be a few runs behind the readings. */
const keptReadings = 8;

export class Tab {
	/** @type {Reading[]} the latest last */
	readings = [];
	/** Counts this tab's posts. */
	posts = 0;
	/** @type {string | undefined} an open run whose worker has fallen silent */
	interrupted;
	/** @type {string | undefined} the error of the last run that this tab has seen end */
	errorText;
	/** @type {Set<() => void>} */
	onInterrupt = new Set();
	/** @type {Set<() => void>} */
	onFailedResume = new Set();
	/** @type {Set<(refusal: Refusal | undefined) => void>} */
	onRefusal = new Set();
	/** @type {{errorText: string, run?: string} | undefined} why the last prompt was refused, and the first run that was resumed after that */
	#refused;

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
		if (!refusal && !this.#refused) return;
		this.#refused = refusal && { errorText: refusal.error.message };
		for (const listener of this.onRefusal) listener(refusal);
	}

	/**
	 * Returns the error that a resume must repeat, for a page that does not show refusals itself. It outlasts one run.
	 * @param {string | undefined} run the open one
	 */
	refusedTextFor(run) {
		if (!this.#refused || this.onRefusal.size > 0) return undefined;
		this.#refused.run ??= run;
		if (run !== undefined && run !== this.#refused.run) this.#refused = undefined;
		return this.#refused?.errorText;
	}

	/** @param {string} run */
	interrupt(run) {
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

	/**
	 * The session's name lets the relay use its index. Without a delay, text does not come in bursts.
	 * It takes a WebSocket because a browser has only six HTTP/1.1 connections to a host, for all its tabs.
	 * @param {object} filter @param {string} cursor @param {AbortSignal} signal
	 */
	follow(filter, cursor, signal) {
		return this.sluice.follow({ filter: { ...filter, session: this.session }, cursor, signal, delay: 0, transport: "websocket" });
	}
}
