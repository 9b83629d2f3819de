// Questions that the relay keeps under a key (R5070 to R5074). They need only requests, and claim no session.

import { demand, SluiceError } from "./errors.mjs";
import { HTTPError } from "./failures.mjs";
import { outcomeOf, wordingOf } from "./question.mjs";
import { Retry } from "./retry.mjs";
import { Deadline, sleep } from "./time.mjs";
import { bytesOf, isName, isPositive, isText, newID, parse } from "./values.mjs";

/** @import * as api from "../client.mjs" */
/** @import { Relay, Sent } from "./relay.mjs" */
/** @import { Session } from "./session.mjs" */
/** @import { Json } from "./values.mjs" */

const maxKeptTimeout = 90 * 86_400_000;
const maxRequestBytes = 64 << 10;
/** How long the relay holds a request while nobody answers. Proxies give up after 30 s or more. */
const pollTime = 20_000;
/** Spaces the requests to a server that has ended several in a row sooner than this. */
const pollPace = 250;
const maxQuickPolls = 4;

/** The kind, message and reason of the error for each state without an answer. @type {Map<string, [api.ErrorKind, string, string]>} */
const stateErrors = new Map([
	["open", ["pending", "nobody has answered yet; ask again later", "pending"]],
	["taken", ["refused", "another call has taken the answer", "taken"]],
	["differs", ["refused", "the key belongs to another question, or from lacks its approver; ask under a new key", "differs"]],
	["void", ["refused", "the question is void, after a deletion or a restored backup; ask under a new key", "void"]],
	["expired", ["timeout", "the question has expired", "expired"]],
	["withdrawn", ["cancelled", "the question was withdrawn", "withdrawn"]],
]);

/** The requests of one ask or withdraw. */
class KeptCall {
	#relay;
	#call;
	#retry;
	#hasState = false;
	#waits = false;
	/** By the wall clock, so that no timer has to run for months. */
	#expiry = 0;

	/** @param {Relay} relay @param {AbortController} call */
	constructor(relay, call) {
		this.#relay = relay;
		this.#call = call;
		this.#retry = new Retry(relay);
	}

	/**
	 * Returns the relay's reply. An outage may last until the question's expiry, if that is known, and then for the timeout.
	 * @param {string} path @param {(wait: number) => Sent} build
	 */
	request(path, build) {
		/** @type {Deadline | undefined} */
		let deadline;
		let wait = this.#hasState ? pollTime : 0;
		return this.#retry.run(this.#call.signal, () => {
			const hasLimit = wait === 0 && Date.now() >= this.#expiry;
			if (hasLimit) deadline ??= new Deadline(this.#relay.timeout, () => this.#call.abort(this.#retry.failure()));
			const sent = build(wait);
			wait = 0; // a retry must show at once that the relay is back
			return this.#attempt(path, sent).catch((error) => {
				if (this.#waits && error instanceof HTTPError && error.isHeld) { // which is no outage
					deadline?.clear();
					deadline = undefined;
				}
				throw error;
			});
		}).finally(() => deadline?.clear());
	}

	/** Returns the first reply in which the question is not open. @param {(wait: number) => Sent} build */
	async outcome(build) {
		this.#waits = true;
		let quickPolls = 0;
		for (;;) {
			const began = performance.now();
			const reply = await this.request("/questions", build);
			if (reply.state !== "open") return reply;
			quickPolls = performance.now() - began < pollPace ? quickPolls + 1 : 0;
			if (quickPolls > maxQuickPolls) await sleep(pollPace, this.#call.signal);
		}
	}

	/** @param {string} path @param {Sent} sent @returns {Promise<Json>} */
	async #attempt(path, sent) {
		const { signal } = this.#call;
		const token = await this.#relay.token("adapter_token", signal);
		const text = await this.#relay.read(path, token, signal, undefined, sent).catch((error) => {
			throw error instanceof HTTPError ? this.#interpret(error, sent) : error;
		});
		const reply = parse(text);
		const lacksAnswer = reply?.state === "answered" && !reply.answer?.option && !reply.answer?.text;
		if (!isName(reply?.state) || lacksAnswer) throw new Error("the server answers with a page that is not the relay's");
		this.#relay.hasAnswered = true;
		this.#hasState = true;
		this.#expiry = Date.parse(reply.expires_at) || 0;
		this.#retry.succeeded();
		return reply;
	}

	/** Gives a status the meaning that it has on this route. @param {HTTPError} error @param {Sent} sent */
	#interpret(error, { method }) {
		const { status, code, message, isRelays } = error;
		// A node that is not upgraded yet. Another may have handed out the answer.
		if (status === 404 && (this.#hasState || this.#retry.cause)) return new Error(message);
		if (status === 404) return new SluiceError("refused", `the relay at ${this.#relay.url} keeps no questions: upgrade it to Sluice 1.13 or later (${message})`, "unsupported");
		if (status === 409) return new SluiceError("refused", message, method === "DELETE" ? "unknown" : "");
		// Such as another asker's key, which no renewal of the token mends.
		if (status === 403 && isRelays && code === "") return new SluiceError("unauthorized", message);
		const isInvalid = status === 400 && (isRelays || !this.#relay.hasAnswered);
		return isInvalid ? new SluiceError("refused", message) : error;
	}
}

/** @param {Relay} relay @param {unknown} key @returns {asserts key is string} */
function checkKey(relay, key) {
	demand(isText(key), "key must be a text, under which any process finds the question again");
	if (!relay.hasToken) throw new SluiceError("unauthorized", "a question with a key needs a token, because a relay without one takes no answers");
}

/** @param {Session} session @param {string} prompt @param {api.AskOptions} options @param {AbortController} call @returns {Promise<api.Answer>} */
export async function askKept(session, prompt, options, call) {
	const { relay } = session.publisher;
	const { key, wait = true, repeatable = false, timeout } = options;
	const { data, from, capture } = wordingOf(prompt, options);
	demand(typeof wait === "boolean" && typeof repeatable === "boolean", "wait and repeatable must be true or false");
	demand(!options.digestOptional, "a question with a key takes only answers with a digest, so it cannot have digestOptional");
	demand(options.addressed !== false, "a question with a key is always addressed to the names in from");
	demand(timeout === undefined || (isPositive(timeout) && timeout <= maxKeptTimeout), "timeout must be a positive number of milliseconds, up to 90 days");
	checkKey(relay, key);
	const request = {
		session: session.name, key, agent: relay.agent, data, capture, attributes: session.attributes,
		from: from.length > 0 ? from : undefined, timeout_ms: timeout && Math.ceil(timeout), taker: newID(), repeatable,
	};
	/** @param {number} ms @returns {Sent} */
	const build = (ms) => ({ method: "POST", body: JSON.stringify({ ...request, wait_ms: ms }), wait: ms });
	demand(bytesOf(build(pollTime).body ?? "") <= maxRequestBytes, "a question with a key is over 64 KiB");

	const kept = new KeptCall(relay, call);
	const { state, answer, by = "" } = await (wait ? kept.outcome(build) : kept.request("/questions", build));
	if (state !== "answered") {
		const [kind, message, reason] = stateErrors.get(state) ?? ["refused", `the question is ${state}`, state];
		throw new SluiceError(kind, message, reason);
	}
	const outcome = outcomeOf(data, { option: answer?.option ?? "", text: answer?.text ?? "", values: answer?.values }, by);
	if (outcome instanceof SluiceError) throw outcome;
	return outcome;
}

/** @param {Session} session @param {string} key @param {AbortController} call @returns {Promise<api.EndedState>} */
export async function withdrawKept(session, key, call) {
	const { relay } = session.publisher;
	checkKey(relay, key);
	const query = new URLSearchParams({ session: session.name, key });
	const { state } = await new KeptCall(relay, call).request(`/questions?${query}`, () => ({ method: "DELETE" }));
	return state;
}
