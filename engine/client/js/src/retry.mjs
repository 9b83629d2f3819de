// Retries after an outage (R2757).

import { describe, SluiceError } from "./errors.mjs";
import { Denial, Disconnect, HTTPError, signedOut } from "./failures.mjs";
import { backOff, sleep } from "./time.mjs";

/** @import * as api from "../client.mjs" */
/** @import { Relay } from "./relay.mjs" */

/** Decides whether to try again after a failure, and when. */
export class Retry {
	#failures = 0;
	#relay;
	#onRevoked;
	/** @type {Set<api.ErrorKind>} in this outage */
	#reported = new Set();
	/** @type {{code: string, since: number} | undefined} set while each attempt fails for its token */
	denial;
	/** Of the latest failure, if nothing has succeeded since. */
	cause = "";
	/** Multiplies the time limits of a reader's next socket (R4095). */
	stretch = 1;

	/** @param {Relay} relay @param {(error: SluiceError) => void} [onRevoked] Without it, tokens that are refused for the timeout are final. */
	constructor(relay, onRevoked) {
		this.#relay = relay;
		this.#onRevoked = onRevoked;
	}

	succeeded() {
		this.#failures = 0;
		this.#reported.clear();
		this.denial = undefined;
		this.cause = "";
	}

	nextDelay() {
		this.#failures++;
		return Math.min(50 * 2 ** this.#failures, 5000) * (0.5 + Math.random() / 2);
	}

	/** Returns the wait that a server has asked for, or throws the final error. @param {unknown} error @param {AbortSignal} signal */
	note(error, signal) {
		signal.throwIfAborted();
		if (error instanceof SluiceError) throw error;
		this.cause = describe(error);
		const failure = error instanceof HTTPError ? this.#judge(error) : error;
		if (failure instanceof Denial) this.#noteDenial(failure);
		else this.denial = undefined;

		const problem = this.failure("; retrying");
		if (!this.#reported.has(problem.kind)) this.#relay.report(problem);
		this.#reported.add(problem.kind);
		return error instanceof HTTPError || error instanceof Disconnect ? error.wait : 0;
	}

	/** @param {number} asked the least time, as a server has named it @param {AbortSignal} signal */
	async pause(asked, signal) {
		await Promise.all([sleep(asked, signal), backOff(this.nextDelay(), signal)]);
	}

	/** Throws if a response is final, and returns a Denial if it refuses the token. @param {HTTPError} error */
	#judge({ status, code, message, isRelays }) {
		if (status >= 500 || status === 408 || status === 429) return undefined;
		if (this.#relay.hasAnswered && !isRelays) return undefined; // a proxy has lost the relay
		if (status === 401 || status === 403) return new Denial(message, code);
		if (status < 400) throw new SluiceError("unreachable", this.#relay.unreachable(message));
		const isProxys = !isRelays && this.#relay.detour?.isUsed;
		throw new SluiceError("refused", isProxys ? this.#relay.unreachable(message) : message, status === 400 ? "invalid-filter" : code);
	}

	/** @param {Denial} denial */
	#noteDenial({ code }) {
		const since = this.denial?.since ?? performance.now();
		// The first refusal may be of a kept token, or of one that has just expired.
		const isSignedOut = code === signedOut && this.denial?.code === signedOut;
		this.denial = { code, since };
		if (isSignedOut && !this.#onRevoked) throw this.failure();
		if (!this.#relay.renews) throw this.failure();
		if (performance.now() - since < this.#relay.timeout) return;
		if (!this.#onRevoked) throw this.failure();
		this.#onRevoked(this.failure());
	}

	/** Repeats an attempt until it returns. @template T @param {AbortSignal} signal @param {() => Promise<T>} attempt */
	async run(signal, attempt) {
		for (;;) {
			try {
				return await attempt();
			} catch (error) {
				await this.pause(this.note(error, signal), signal);
			}
		}
	}

	/** Returns the error for a call that cannot wait any longer. */
	failure(suffix = "") {
		if (this.denial) return new SluiceError("unauthorized", this.cause + suffix, this.denial.code);
		return new SluiceError("unreachable", this.#relay.unreachable(this.cause || "it does not answer") + suffix);
	}
}
