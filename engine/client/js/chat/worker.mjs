// Runs the replies of one process, in any format: it takes a post, finds out whether the chat is free, and hears of Stop.
import { connect, SluiceError } from "../client.mjs";
import { Refusal } from "./format.mjs";
import { failureOf, headOf, Run } from "./run.mjs";
import { atMost } from "./signals.mjs";
import { heartbeatIntervalOf, checkBusy } from "./silence.mjs";
import { checkOptions, copyOf, demand, interruptedText } from "./wire.mjs";

/** @import { Client, Command, ListedSession, Options, Session, SessionOptions } from "../client.mjs" */
/** @import { Format, Reply, Start } from "./format.mjs" */
/** @import { Generate, Shared, Turn } from "./run.mjs" */
/** @typedef {Omit<Options, "commands" | "onProblem"> & Pick<Shared, "update"> & {interruptAfter?: number, publishPrompts?: boolean, onProblem?: (error: unknown) => void}} WorkerOptions */
/** @typedef {{session: string, attributes?: SessionOptions["attributes"], body: unknown, waitUntil?: (promise: Promise<void>) => void}} Post */
/** @typedef {{run?: Run, done?: Promise<unknown>}} Slot A chat that this worker is serving. It has no run while its post is checked. */

const busyText = "This chat is still replying.";
export const closingText = "The server is restarting. Try again.";
const noRelayText = "The server cannot reach the relay. Try again.";
/** How long close lets replies go on. */
export const defaultWait = 20_000;
/** How long close waits for the aborted replies to be saved, and then for the relay to confirm their ends. */
const closingTime = 4000;
/** How long a host is kept waiting for the last save and the relay, once a reply is over. It outlasts the client's default timeout. */
const endingTime = 60_000;

/** @template Posted @template {Reply} R */
export class Worker {
	#format;
	#agent;
	#shared;
	/** @type {Map<string, Slot>} by session */
	#slots = new Map();
	#closing = new AbortController();
	/** @type {Promise<void> | undefined} */
	#closed;
	#isInterrupting = false;
	#isListening = false;

	/** @param {Format<Posted, R>} format @param {WorkerOptions} options */
	constructor(format, options) {
		const { update, interruptAfter, publishPrompts = false, onProblem = console.error, ...clientOptions } = options;
		const report = (/** @type {unknown} */ error) => void Promise.resolve(error).then(onProblem).catch(console.error);
		const interval = heartbeatIntervalOf(interruptAfter);
		const sluice = connect({ ...clientOptions, onProblem: report, commands: { "control.cancel": (command) => this.#stop(command) } });
		this.report = report;
		this.#format = format;
		this.#agent = options.agent ?? "client";
		this.#shared = { sluice, interval, publishPrompts, update, joinOf: format.joinOf, report };
	}

	/**
	 * Starts a reply that goes on in the background, or throws a Refusal.
	 * @param {Post} post @param {(turn: Turn, reply: R) => ReturnType<Generate>} generate
	 */
	async start({ session, attributes, body, waitUntil = () => {} }, generate) {
		demand(typeof waitUntil === "function", "waitUntil must be a function that takes a promise");
		if (this.#closed) throw new Refusal(503, closingText);
		const posted = this.#format.parse(body);
		if (this.#slots.has(session)) throw new Refusal(409, busyText);
		/** @type {(ended: Promise<void>) => void} */
		let settle = () => {};
		waitUntil(new Promise((resolve) => { settle = resolve; })); // first, so that nothing has begun if the host throws
		/** @type {Slot} */
		const slot = {};
		const occupied = this.#occupy(session, copyOf(attributes), posted, generate, slot);
		settle(this.#confirmEnd(slot, occupied));
		return occupied;
	}

	/** Publishes the end of a run whose worker does not answer. @param {ListedSession} row @param {Post["attributes"]} attributes */
	async endRun(row, attributes) {
		const { sluice } = this.#shared;
		const session = openSession(sluice, row.session, attributes, row.position?.epoch ?? 0);
		endDeadRun(session, row);
		await sluice.flush().finally(() => session.release());
	}

	/** @param {{wait?: number}} [options] */
	async close(options = {}) {
		checkOptions("close", options, (name) => name === "wait");
		const { wait = defaultWait } = options;
		demand(wait >= 0 && wait < 2 ** 31, "wait must be a number of milliseconds");
		this.#closed ??= this.#drain(wait);
		return this.#closed;
	}

	/** @param {number} wait */
	async #drain(wait) {
		const { sluice, report } = this.#shared;
		this.#closing.abort();
		const done = Promise.allSettled([...this.#slots.values()].map((slot) => slot.done));
		await atMost(done, wait);
		this.#isInterrupting = true;
		for (const { run } of this.#slots.values()) run?.abort("interrupted");
		await atMost(done, closingTime);
		await atMost(sluice.close().catch(report), closingTime);
	}

	/** Holds the chat's slot until its reply has ended. @param {string} name @param {Post["attributes"]} attributes @param {Posted} posted @param {(turn: Turn, reply: R) => ReturnType<Generate>} generate @param {Slot} slot */
	async #occupy(name, attributes, posted, generate, slot) {
		this.#slots.set(name, slot);
		const opening = this.#open(name, attributes, posted, slot);
		slot.done = opening.then(({ run, reply }) => run.perform((turn) => generate(turn, reply)), () => {}).finally(() => this.#slots.delete(name));
		try {
			const { run, reply } = await opening;
			return { run: run.id, reply };
		} catch (error) {
			await slot.done;
			throw error;
		}
	}

	/** Waits until the relay has all that a post has caused, so that the host may freeze or end the process (R4620). @param {Slot} slot @param {Promise<unknown>} occupied */
	async #confirmEnd(slot, occupied) {
		const { sluice, report } = this.#shared;
		await occupied.then(() => slot.run?.over, () => {}); // start gives the failure to its caller
		const confirmed = Promise.resolve(slot.done).then(() => sluice.flush()).catch((error) => {
			// The client reports a refusal itself, and close reports what it could not deliver.
			if (error?.kind !== "refused" && !this.#closed) report(error);
		});
		await atMost(confirmed, endingTime);
	}

	/** Saves the post, and publishes the run's start. @param {string} name @param {Post["attributes"]} attributes @param {Posted} posted @param {Slot} slot */
	async #open(name, attributes, posted, slot) {
		const { sluice, interval } = this.#shared;
		const { row, cursor, isBusy } = await checkBusy(sluice, name, interval, this.#closing.signal).catch((error) => this.#unavailable(error));
		if (isBusy) throw new Refusal(409, busyText);
		const session = openSession(sluice, name, attributes, row?.position?.epoch ?? 0);
		try {
			const id = crypto.randomUUID();
			const reply = await this.#savePost(name, posted, { run: id, cursor, isNewSession: !row, questions: row?.questions ?? [] });
			slot.run = new Run(this.#shared, session, id, reply);
			if (this.#isInterrupting) slot.run.abort("interrupted");
			void this.#listen(cursor);
			await this.#announce(session, row, id, reply).catch(async (error) => {
				await this.#undo(name, reply).catch(this.report);
				this.#unavailable(error);
			});
			return { run: slot.run, reply };
		} catch (error) {
			session.release();
			throw error;
		}
	}

	/** @param {unknown} error @returns {never} */
	#unavailable(error) {
		if (this.#closed) throw new Refusal(503, closingText);
		if (error instanceof SluiceError && error.kind === "usage") throw error;
		this.#shared.report(error);
		throw new Refusal(503, noRelayText);
	}

	/** @param {string} name @param {Posted} posted @param {Start} start */
	async #savePost(name, posted, start) {
		/** @type {R | undefined} */
		let accepted;
		/** @type {unknown} */
		let refusal;
		try {
			await this.#shared.update(name, (stored) => {
				try {
					accepted = this.#format.accept(posted, stored, start);
				} catch (error) {
					refusal = error;
					throw error;
				}
				return accepted.saved;
			});
		} catch (error) {
			throw refusal ?? error; // a database's library may wrap what a transaction throws
		}
		if (!accepted) throw refusal ?? new SluiceError("usage", "update has returned before it called change");
		return accepted;
	}

	/** @param {string} name @param {Reply} reply whose run has not started */
	async #undo(name, { undo }) {
		if (undo) await this.#shared.update(name, undo);
	}

	/** @param {Session} session @param {ListedSession | undefined} row @param {string} run @param {Reply} reply */
	async #announce(session, row, run, { prompt }) {
		const { sluice } = this.#shared;
		if (row?.run) endDeadRun(session, row);
		const shown = this.#shared.publishPrompts && prompt ? headOf(prompt) : undefined;
		session.emit("run.started", { trigger: "user", prompt: shown }, { run });
		try {
			await sluice.flush();
		} catch (error) {
			// The relay may have refused an event of another chat.
			if (error instanceof SluiceError && error.kind === "refused") {
				const { sessions } = await sluice.sessions({ filter: { session: session.name } });
				if (sessions[0]?.run === run) return;
			}
			session.emit("run.failed", failureOf(interruptedText), { run }); // the start may still arrive
			throw error;
		}
	}

	/** A Stop that names a run is for that run alone (R4325). @param {Command} command */
	#stop({ event, session }) {
		const run = this.#slots.get(session.name)?.run;
		const isForAnother = event.data?.scope === "run" && Boolean(event.run) && event.run !== run?.id;
		if (isForAnother) throw new Error("that run has ended");
		run?.abort("stopped");
	}

	/** Hears of the runs that other workers end. One stream serves all of this worker's chats. @param {string} cursor */
	async #listen(cursor) {
		if (this.#isListening) return;
		this.#isListening = true;
		const { sluice, report } = this.#shared;
		try {
			for await (const { event } of sluice.follow({ filter: { type: "run.failed", agent: this.#agent }, cursor, delay: 0 })) {
				const run = event && this.#slots.get(event.session ?? "")?.run;
				if (run && run.id === event.run) run.noteEnded();
				// After a gap, the transcripts tell.
				if (!event) for (const slot of this.#slots.values()) void slot.run?.checkpoint();
			}
		} catch (error) {
			report(error);
		}
		this.#isListening = false; // the next post tries again
	}
}

/**
 * Opens a session above its last epoch, which comes from the clock of a worker that may be ahead of this one.
 * @param {Client} sluice @param {string} name @param {Post["attributes"]} attributes @param {number} lastEpoch
 */
function openSession(sluice, name, attributes, lastEpoch) {
	try {
		if (lastEpoch >= Date.now()) return sluice.session(name, { attributes, epoch: lastEpoch + 1 });
	} catch {
		// This client has used that epoch for a post that it refused, so its own choice is high enough.
	}
	return sluice.session(name, { attributes });
}

/** @param {Session} session @param {ListedSession} row */
function endDeadRun(session, { run, questions = [] }) {
	for (const { id } of questions.filter((question) => question.run === run)) {
		session.emit("attention.resolved", { resolution: "dismissed" }, { run, subject: id, cause: id });
	}
	session.emit("run.failed", failureOf(interruptedText), { run });
}
