// Tells a dead worker from one that is only cut off for a moment (R4330 to R4332).
//
// A worker publishes a heartbeat ten times in `interruptAfter`, and all waits here are multiples of
// that interval. No two machines' clocks are compared: the relay says how old a session's last
// event is.
import { childOf, sleep } from "./signals.mjs";
import { demand, isClosed, lookUp } from "./wire.mjs";

/** @import { Client, ListedSession } from "../client.mjs" */

/** A tab first asks the relay up to two intervals after the last event. One more is left for its requests. */
const patientIntervals = 7;
/** Less than a tab waits in all, so that a server takes the prompt of a tab that has given up. */
const overdueIntervals = 6;
/** The relay may have just restarted. By default this is longer than the 5 s between a client's attempts to reconnect. */
const graceIntervals = 2;
/** If the relay has the run's end, the tab's stream is only late. The wait is bounded, because the session may have been deleted and begun again. */
const lateStreamTime = 30_000;
/** A look at the session needs a limit, because the client would retry through an outage. */
const lookIntervals = 2;
/** On a slow link, that limit grows up to this. */
const maxLookTime = 30_000;

/** Returns the time between heartbeats. @param {number} [interruptAfter] */
export function heartbeatIntervalOf(interruptAfter = 30_000) {
	demand(interruptAfter >= 2000 && interruptAfter <= 3_600_000, "interruptAfter must be from 2,000 to 3,600,000 milliseconds");
	return interruptAfter / 10;
}

/** Reports whether the relay has stored nothing of a session for too long. @param {Client} sluice @param {string} session @param {number} interval @param {AbortSignal} [signal] */
export async function isOverdue(sluice, session, interval, signal) {
	const { row } = await lookUp(sluice, session, { since: `${Math.round(overdueIntervals * interval)}ms`, signal });
	return !row;
}

/** @param {ListedSession | undefined} row */
const positionOf = (row) => `${row?.position?.epoch}:${row?.position?.seq}`;

/**
 * Looks a session up for a server that wants to start a run. If it is not busy but has an open run, that run's worker is dead.
 * @param {Client} sluice @param {string} session @param {number} interval @param {AbortSignal} signal
 */
export async function checkBusy(sluice, session, interval, signal) {
	const first = await lookUp(sluice, session, { signal });
	if (!first.row?.run) return { ...first, isBusy: false };
	const maybeDead = await isOverdue(sluice, session, interval, signal);
	// Even a live run gets a second look: the tab may have heard of its end through another node.
	await sleep(maybeDead ? graceIntervals * interval : interval / 10, signal);
	const second = await lookUp(sluice, session, { signal });
	const isDead = maybeDead && positionOf(second.row) === positionOf(first.row);
	return { ...second, isBusy: Boolean(second.row?.run) && !isDead };
}

/** Calls back once if a run stays silent while the relay answers. It makes no request while it hears from the run. */
export class Silence {
	#sluice;
	#session;
	#run;
	#interval;
	#lookLimit;
	#wasHeard = false;
	#hasSeenOutage = false;
	/** @type {{position: string, deadline: number} | undefined} set while the relay answers, and shows no progress */
	#count;

	/** @param {{sluice: Client, session: string, interval: number}} chat @param {string} run @param {AbortSignal} signal @param {() => void} onSilent */
	constructor({ sluice, session, interval }, run, signal, onSilent) {
		this.#sluice = sluice;
		this.#session = session;
		this.#run = run;
		this.#interval = interval;
		this.#lookLimit = lookIntervals * interval;
		this.#wait(signal).then(onSilent, () => {}); // the signal has aborted, or the client is closed
	}

	/** Notes an event of the run. */
	hear() {
		this.#wasHeard = true;
		this.#lookLimit = lookIntervals * this.#interval;
	}

	/** @param {AbortSignal} signal */
	async #wait(signal) {
		for (;;) {
			const left = (this.#count?.deadline ?? Infinity) - performance.now();
			await sleep(Math.max(0, Math.min(this.#interval, left)), signal);
			const isOver = !this.#wasHeard && await this.#poll(signal);
			signal.throwIfAborted();
			if (isOver && !this.#wasHeard) return;
			if (this.#wasHeard) this.#count = undefined;
			this.#wasHeard = false;
		}
	}

	/** Reports whether the silence has lasted long enough. @param {AbortSignal} parent */
	async #poll(parent) {
		const request = childOf(parent);
		const timer = setTimeout(() => request.abort(), this.#lookLimit);
		const due = performance.now() + lookIntervals * this.#interval;
		try {
			const { row } = await lookUp(this.#sluice, this.#session, { signal: request.signal });
			const position = row?.run === this.#run ? positionOf(row) : "";
			if (position === this.#count?.position) {
				// A late answer may have waited for an outage to end, and the worker could not publish then either.
				this.#count.deadline += Math.max(0, performance.now() - due);
				return performance.now() >= this.#count.deadline;
			}
			const hasEnded = row?.run !== this.#run && Boolean(row?.run ?? row?.last_run);
			const isOld = !hasEnded && !this.#hasSeenOutage && await isOverdue(this.#sluice, this.#session, this.#interval, request.signal);
			const patience = (isOld ? graceIntervals : patientIntervals) * this.#interval;
			this.#count = { position, deadline: performance.now() + (hasEnded ? Math.max(patience, lateStreamTime) : patience) };
		} catch (error) {
			if (isClosed(error)) throw error;
			if (request.signal.aborted && this.#lookLimit < maxLookTime) this.#lookLimit = Math.min(2 * this.#lookLimit, maxLookTime);
			this.#hasSeenOutage = true;
			this.#count = undefined;
		} finally {
			clearTimeout(timer);
			request.abort();
		}
		return false;
	}
}
