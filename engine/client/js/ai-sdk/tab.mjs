// What one tab knows of one chat. The transport, its readings and its watch share it.
import { Reading } from "./reading.mjs";
import { errorTextOf } from "./wire.mjs";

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

	/** Resolves when this tab is neither posting nor reading the reply to its post. */
	async idle() {
		for (;;) {
			const busy = this.readings.find(({ isOwn, signal }) => isOwn && !signal.aborted);
			if (!busy) return;
			await busy.done;
		}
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
