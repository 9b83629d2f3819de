// Timers, time limits and cancellation.

/** A longer time would overflow, and fire at once. Node warns of a negative one. @param {number} ms @param {() => void} action */
export const later = (ms, action) => setTimeout(action, Math.min(Math.max(ms, 0), 2 ** 31 - 1));
/** @typedef {ReturnType<typeof later> | undefined} Timer */

/** Returns a promise, and the functions that settle it. Safari 16 lacks Promise.withResolvers. */
export function deferred() {
	const result = /** @type {{promise: Promise<any>, resolve: (value?: any) => void, reject: (error: unknown) => void}} */ ({});
	result.promise = new Promise((resolve, reject) => Object.assign(result, { resolve, reject }));
	return result;
}

/** Runs action when the signal aborts, unless the returned function is called first. @param {AbortSignal | undefined} signal @param {() => void} action */
export function onAbort(signal, action) {
	if (signal?.aborted) action();
	signal?.addEventListener("abort", action);
	return () => signal?.removeEventListener("abort", action);
}

/** The time that a process gets after it was itself busy or suspended: enough to connect, or to read what has arrived. */
const maxGrace = 10_000;

/**
 * A time limit for the relay. A late timer shows that the process did not run, and extends the limit.
 * The last part has a timer of its own, so that a pause which ends at the limit shows too.
 */
export class Deadline {
	/** @type {Timer} */
	#timer;
	#due = 0;

	/** @param {number} ms @param {() => void} action */
	constructor(ms, action) {
		this.action = action;
		this.reset(ms);
	}

	/** A timer costs more than an event, so the old one stays if it is due at most a thousandth too soon. @param {number} ms */
	reset(ms) {
		const gain = performance.now() + ms - this.#due;
		if (this.#timer && gain >= 0 && gain < ms / 1000) return;
		this.clear();
		const lastPart = Math.min(ms / 2, maxGrace);
		this.#due = performance.now() + ms;
		this.#timer = later(ms - lastPart, () => {
			const lateness = Math.max(performance.now() - (this.#due - lastPart), 0);
			this.#finish(Math.min(lastPart + lateness, maxGrace));
		});
	}

	/** @param {number} ms */
	#finish(ms) {
		this.#due = performance.now() + ms;
		this.#timer = later(ms, () => {
			const lateness = Math.max(performance.now() - this.#due, 1);
			this.#timer = later(Math.min(lateness, maxGrace), this.action);
		});
	}

	/** Leaves at most that much time. @param {number} ms */
	shorten(ms) {
		const left = this.#due - performance.now();
		if (this.#timer && (left > ms || left < 0)) this.reset(ms);
	}

	clear() {
		clearTimeout(this.#timer);
		this.#timer = undefined;
	}
}

/** Runs action when connections may have died unnoticed, until the returned function is called (R3342). @param {() => void} action */
export function onWake(action) {
	let clock = Date.now();
	let uptime = performance.now();
	const timer = setInterval(() => {
		// A browser delays a hidden page's timers, so there a late one says nothing.
		const expected = globalThis.document?.hidden ? performance.now() - uptime : 1000;
		const jump = Math.abs(Date.now() - clock - expected);
		clock = Date.now();
		uptime = performance.now();
		if (jump > 5000) action();
	}, 1000);
	timer.unref?.();
	globalThis.addEventListener?.("online", action);
	return () => {
		clearInterval(timer);
		globalThis.removeEventListener?.("online", action);
	};
}

/**
 * Waits for a promise, but fails when the signal aborts or the time has passed.
 * @template T @param {Promise<T>} promise @param {number} ms @param {AbortSignal} signal @param {string} what @returns {Promise<T>}
 */
export function within(promise, ms, signal, what, suffix = "") {
	const result = deferred();
	const deadline = new Deadline(ms, () => result.reject(new Error(`${what} took over ${ms} ms${suffix}`)));
	const forget = onAbort(signal, () => result.reject(signal.reason));
	promise.then(result.resolve, result.reject);
	return result.promise.finally(forget).finally(() => deadline.clear());
}

/** @param {number} ms @param {AbortSignal} [signal] */
export function sleep(ms, signal) {
	const result = deferred();
	const timer = later(ms, result.resolve);
	const forget = onAbort(signal, () => result.reject(signal?.reason));
	return result.promise.finally(forget).finally(() => clearTimeout(timer));
}

/** Sleeps, but no longer than until the network may be back. @param {number} ms @param {AbortSignal} signal */
export function backOff(ms, signal) {
	const woken = deferred();
	const forget = onWake(woken.resolve);
	return withChild(signal, (child) => Promise.race([sleep(ms, child), woken.promise])).finally(forget);
}

/** Runs work with a signal that aborts with the parent, or afterwards. @template T @param {AbortSignal} parent @param {(signal: AbortSignal) => Promise<T>} work */
export async function withChild(parent, work) {
	const child = new AbortController();
	const forget = onAbort(parent, () => child.abort(parent.reason));
	try {
		return await work(child.signal);
	} finally {
		forget();
		child.abort();
	}
}
