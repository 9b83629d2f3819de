// When to repeat a read that has failed for a temporary reason (R3700).

// In milliseconds.
const firstWait = 1000;
const longestWait = 30_000;
const longestRetryAfter = 300_000;

/** A failure that may pass by itself. */
export class Temporary extends Error {
	/** @param {string} message @param {number} [retryAfter] the least wait, in milliseconds */
	constructor(message, retryAfter = 0) {
		super(message);
		this.retryAfter = retryAfter;
	}
}

/** Reads Retry-After, which has seconds or a date. @param {Headers} headers */
function retryAfterOf(headers) {
	const value = headers.get("Retry-After") ?? "";
	const sentAt = Date.parse(headers.get("Date") ?? "") || Date.now();
	const wait = /^\d+$/.test(value) ? Number(value) * 1000 : Date.parse(value) - sentAt;
	return wait > 0 ? Math.min(wait, longestRetryAfter) : 0;
}

/** Returns the error for an answer that is not a success. @param {Response} response */
export function errorOf({ status, headers }) {
	const isTemporary = status === 408 || status === 429 || status >= 500;
	return isTemporary ? new Temporary(`status ${status}`, retryAfterOf(headers)) : new Error(`status ${status}`);
}

/**
 * Returns the milliseconds until the next try, or Infinity if that would not help.
 * The wait is random, so that pages which failed together do not return together.
 * @param {unknown} error @param {number} failures in a row, this one included
 */
export function waitAfter(error, failures) {
	if (!(error instanceof Temporary)) return Infinity;
	const longest = Math.min(firstWait * 2 ** failures, longestWait);
	return error.retryAfter + longest * (0.25 + 0.75 * Math.random());
}

/**
 * Repeats a read until it succeeds, fails for good, or is no longer wanted.
 * @template T
 * @param {() => Promise<T>} read @param {() => boolean} isWanted
 */
export async function persistently(read, isWanted) {
	for (let failures = 1; ; failures++) {
		try {
			return await read();
		} catch (error) {
			const wait = waitAfter(error, failures);
			if (wait === Infinity) throw error;
			await new Promise((resume) => setTimeout(resume, wait));
			if (!isWanted()) throw error;
		}
	}
}
