// The option keepToken (R4610 to R4612).

import { lifetimeOf } from "./login.mjs";
import { within } from "./time.mjs";

/** How long a request waits for the token function, if a kept token could replace it. */
const patience = 2000;

/**
 * Lets the last signed token stand in for a token function that fails or is slow.
 *
 * Each result of the function says who the user is now, so it replaces the one before, even if it
 * cannot be kept itself. Calls may overlap. The one that began last has the latest login.
 */
export class LastToken {
	#source;
	#calls = 0;
	/** The number of the call that gave #latest. */
	#latestCall = 0;
	/** @type {unknown} */
	#latest;
	/** When #latest expires, or NaN. It is by the wall clock, which goes on while the machine sleeps. */
	#expiry = NaN;
	#isForgotten = false;

	/** @param {() => unknown} source the token function */
	constructor(source) {
		this.#source = source;
	}

	/** Returns the function's result, with "" for an empty one, or else the kept token. @param {AbortSignal} signal */
	async token(signal) {
		const result = this.#call();
		try {
			return await within(result, patience, signal, "the token function");
		} catch {
			const isKept = !this.#isForgotten && Date.now() < this.#expiry;
			return isKept ? this.#latest : result;
		}
	}

	/** @param {string} token which the relay has refused */
	forget(token) {
		if (token === this.#latest) this.#isForgotten = true;
	}

	/** Notes the result also if its request has stopped waiting. */
	async #call() {
		this.#calls++;
		const number = this.#calls;
		const given = await Promise.resolve().then(this.#source) ?? "";
		const result = typeof given === "string" ? given.trim() : given;
		if (number > this.#latestCall) this.#keep(result, number);
		if (result !== "") return this.#latest;
		// Even a call that was overtaken may have reached the application's server last.
		this.#isForgotten = true;
		return "";
	}

	/** @param {unknown} result @param {number} number of its call */
	#keep(result, number) {
		if (result !== this.#latest) this.#expiry = Date.now() + lifetimeOf(result);
		this.#latest = result;
		this.#latestCall = number;
		this.#isForgotten = false;
	}
}
