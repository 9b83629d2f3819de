// A run: its start, its one end, and the signal that Stop aborts (R5100).

import { describe, SluiceError } from "./errors.mjs";
import { checkOptions } from "./options.mjs";
import { reportOf, usageType } from "./usage.mjs";
import { newID } from "./values.mjs";

/** @import * as api from "../client.mjs" */
/** @import { Session } from "./session.mjs" */
/** @import { Json } from "./values.mjs" */

/** A call of ask with a key. @typedef {{key: string, prompt: string, options: api.AskOptions}} Wait */

/** Returns the first 2,000 code points. @param {string} text */
const cut = (text) => [...text.slice(0, 4000)].slice(0, 2000).join("");

const maxPending = 10_000; // as many as a fleet may have open (R5024)
const maxWithdrawals = 16; // of those, at a time

const ended = new SluiceError("cancelled", "the run has ended");

/** Has the getter of a run's signal. In an object literal, it would cost as much as two events. */
class Signalled {
	#signal;

	/** @param {() => AbortSignal} signal */
	constructor(signal) {
		this.#signal = signal;
	}

	get signal() {
		return this.#signal();
	}
}

export class Run {
	id = newID();
	/** @type {Set<Wait>} the kept questions for which it waits */
	waits = new Set();
	/** @type {Set<string>} the keys of its latest questions that have returned pending */
	pending = new Set();
	#session;
	/** @type {AbortController | undefined} made on demand, because it costs as much as several events */
	#life;
	/** @type {SluiceError | undefined} why the signal is aborted */
	#over;
	/** @type {{error: SluiceError, by: string, link: Json} | undefined} */
	#cancelled;
	/** @type {Promise<unknown> | undefined} of the kept questions, after a Stop */
	#withdrawal;

	/** @param {Session} session */
	constructor(session) {
		this.#session = session;
	}

	/** @template T @param {string} prompt @param {(run: api.Run) => T} work @returns {Promise<Awaited<T>>} */
	async perform(prompt, work) {
		const session = this.#session;
		session.emit("run.started", { trigger: "user", prompt: prompt || undefined }, { run: this.id });
		session.runs.set(this.id, this);
		session.hasRun = true;
		session.publisher.sessions.file(session);
		try {
			const result = await work(this.#handle());
			this.#checkCancelled(); // some frameworks end an aborted stream without an error
			this.#end("run.finished", {});
			return result;
		} catch (error) {
			if (this.#withdrawal) await this.#withdrawal; // the program may close its client next
			this.#endAfter(error);
			throw this.#cancelled?.error ?? error;
		} finally {
			this.#abort(this.#cancelled?.error ?? ended);
		}
	}

	/** Its end follows once the work has returned, and so shows that the work is over. @param {string} why @param {Json} [link] the attributes that name the Stop */
	stop(why, link = {}) {
		if (this.#cancelled || !this.#session.runs.has(this.id)) return;
		this.#cancel(why, "control", link);
		const keys = [...this.pending].values();
		const withdrawals = [...this.waits].map((wait) => this.#withdrawForGood(wait));
		for (let i = Math.min(this.pending.size, maxWithdrawals); i > 0; i--) withdrawals.push(this.#withdrawEach(keys));
		this.#withdrawal = Promise.all(withdrawals.map((each) => each.catch((error) => this.#session.publisher.relay.report(error))));
	}

	/** Ends the run at once, because its session is over. @param {string} why */
	abandon(why) {
		if (!this.#cancelled) this.#cancel(why, "shutdown", {});
		this.#endAfter(undefined);
	}

	/** @param {string} why @param {string} by @param {Json} link */
	#cancel(why, by, link) {
		const error = new SluiceError("cancelled", `the run was cancelled: ${why}`);
		this.#cancelled = { error, by, link };
		queueMicrotask(() => this.#abort(error)); // the program's listeners must not run while a command is received
	}

	/** @param {SluiceError} reason */
	#abort(reason) {
		this.#over ??= reason;
		this.#life?.abort(this.#over);
	}

	#signal() {
		this.#life ??= new AbortController();
		if (this.#over) this.#life.abort(this.#over);
		return this.#life.signal;
	}

	#checkCancelled() {
		if (this.#cancelled) throw this.#cancelled.error;
	}

	/** @param {string} key */
	async #withdraw(key) {
		await Promise.resolve(); // the token function is the program's code too
		await this.#session.handle.withdraw(key);
	}

	/** Gives up at a failure that the other keys would meet too, such as an outage. @param {Iterable<string>} keys shared with other calls */
	async #withdrawEach(keys) {
		for (const key of keys) {
			await this.#withdraw(key).catch((error) => {
				if (error.kind !== "refused") throw error;
				this.#session.publisher.relay.report(error);
			});
		}
	}

	/** @param {Wait} wait */
	async #withdrawForGood({ key, prompt, options }) {
		try {
			await this.#withdraw(key);
		} catch (/** @type {any} */ error) {
			if (error.reason !== "unknown") throw error;
			// The first request may still arrive, and must find the question withdrawn.
			await this.#session.ask(prompt, { ...options, wait: false, signal: undefined }).catch(() => {}); // the withdrawal tells whether that has worked
			await this.#withdraw(key);
		}
	}

	/** @param {any} error that has left the work */
	#endAfter(error) {
		if (this.#cancelled) return this.#end("run.cancelled", { by: this.#cancelled.by }, this.#cancelled.link);
		if (error instanceof SluiceError && error.kind === "pending") return this.#end("run.finished", { summary: "Waits for an answer." });
		const failure = { type: cut(String(error?.name ?? "Error")), message: cut(describe(error)) };
		this.#end("run.failed", { reason: "error", error: failure }, { severity: "error" });
	}

	/** An end needs no room in the queue. @param {string} type @param {Json} data @param {Json} [attributes] */
	#end(type, data, attributes) {
		if (!this.#session.runs.has(this.id)) return;
		this.#session.prepareFor(type, this.id);
		this.#session.note(type, data, { run: this.id, ...attributes });
	}

	/** @param {string} prompt @param {api.AskOptions} [options] */
	async #ask(prompt, options = {}) {
		checkOptions("ask", options);
		this.#checkCancelled();
		const signal = options.signal ? AbortSignal.any([this.#signal(), options.signal]) : this.#signal();
		const wait = { key: options.key ?? "", prompt, options };
		if (wait.key) this.waits.add(wait);
		try {
			const answer = await this.#session.ask(prompt, { ...options, run: this.id, signal });
			this.waits.delete(wait);
			this.pending.delete(wait.key);
			this.#checkCancelled();
			return answer;
		} catch (error) {
			this.waits.delete(wait);
			if (error instanceof SluiceError && error.kind === "pending") this.#notePending(wait.key);
			// A framework would show this error to the model, and go on.
			if (error instanceof SluiceError && error.reason === "withdrawn") this.stop("its question was withdrawn");
			throw error;
		}
	}

	/** @param {string} key */
	#notePending(key) {
		this.pending.delete(key);
		this.pending.add(key);
		const [oldest = ""] = this.pending;
		if (this.pending.size > maxPending) this.pending.delete(oldest);
	}

	/** @returns {api.Run} */
	#handle() {
		const session = this.#session;
		const { id: run } = this;
		return Object.assign(new Signalled(() => this.#signal()), /** @satisfies {Omit<api.Run, "signal">} */ ({
			id: run,
			emit: (type, data, attributes) => session.emit(type, data, attributes ? { ...attributes, run } : { run }),
			reply: (options) => session.reply({ ...options, attributes: { ...options?.attributes, run } }),
			ask: (prompt, options) => this.#ask(prompt, options),
			usage: (usage) => void session.queue(usageType, reportOf(usage), { run, capture: "metadata" }),
		}));
	}
}
