// Waiting that an AbortSignal can end.

/** Returns a controller that aborts with any of its parents. Abort it when its work is done, so that they forget it. @param {(AbortSignal | undefined)[]} parents */
export function childOf(...parents) {
	const child = new AbortController();
	for (const parent of parents) {
		if (parent?.aborted) child.abort(parent.reason);
		parent?.addEventListener("abort", () => child.abort(parent.reason), { signal: child.signal });
	}
	return child;
}

/** Waits for a promise, or rejects with the signal's reason. @template T @param {T | PromiseLike<T>} promise @param {AbortSignal} [signal] @returns {Promise<T>} */
export function abortable(promise, signal) {
	return new Promise((resolve, reject) => {
		const abort = () => reject(signal?.reason);
		if (signal?.aborted) abort();
		signal?.addEventListener("abort", abort);
		void Promise.resolve(promise).then(resolve, reject).finally(() => signal?.removeEventListener("abort", abort));
	});
}

/** @param {number} ms @param {AbortSignal} [signal] */
export async function sleep(ms, signal) {
	let timer;
	try {
		await abortable(new Promise((resolve) => { timer = setTimeout(resolve, ms); }), signal);
	} finally {
		clearTimeout(timer);
	}
}

/** Waits before a retry, for up to 5 s. @param {number} failures in a row @param {AbortSignal} [signal] */
export function backOff(failures, signal) {
	return sleep(Math.min(100 * 2 ** failures, 5000) * (0.5 + Math.random() / 2), signal);
}

/** Waits for a promise, but no longer than so many milliseconds. @param {Promise<unknown>} promise @param {number} ms */
export async function atMost(promise, ms) {
	const timer = new AbortController();
	await Promise.race([promise, sleep(ms, timer.signal)]).finally(() => timer.abort());
}

/** Runs jobs one after another. A job that fails does not hold up the next. */
export class Serial {
	/** @type {Promise<unknown>} */
	#last = Promise.resolve();

	/** @template T @param {() => T | Promise<T>} job */
	run(job) {
		const result = this.#last.then(job);
		this.#last = result.catch(() => {});
		return result;
	}
}
