// One session's events, runs, questions and replies (R2753).

import { entryOf } from "./entries.mjs";
import { demand } from "./errors.mjs";
import { envelope, pieceType } from "./events.mjs";
import { askKept, withdrawKept } from "./kept.mjs";
import { checkOptions } from "./options.mjs";
import { Question } from "./question.mjs";
import { Run } from "./run.mjs";
import { isName } from "./values.mjs";
import { maxPieceBytes, Writer } from "./writer.mjs";

/** @import * as api from "../client.mjs" */
/** @import { Entry } from "./entries.mjs" */
/** @import { Publisher } from "./publisher.mjs" */
/** @import { Json } from "./values.mjs" */

/** One turn of a session in this client. It numbers the events, and holds the open runs, questions and writers. */
export class Session {
	/** @type {Map<string, Question>} by ID */
	questions = new Map();
	/** @type {Set<Writer>} */
	writers = new Set();
	/** @type {Map<string, Run>} by ID */
	runs = new Map();
	/** Whether the program uses run. One that emits its own starts has runs that the client does not know. */
	hasRun = false;
	/** @type {Json} of all its events */
	attributes = {};
	/** @type {"open" | "ended" | "released"} Only an open one keeps its claim. The program may open an ended one again. */
	state = "open";
	hasClaim = false;
	isShared = true;
	/** @type {number | undefined} unset while the session is known only from send */
	epoch;
	isOnClock = false;
	seq = 0;
	/** @type {{epoch: number, seq: number} | undefined} the last position from send, where another emitter numbers the events */
	sent;

	/** @param {Publisher} publisher @param {string} name @param {number} lastEpoch the name's highest so far, or -1 */
	constructor(publisher, name, lastEpoch) {
		this.publisher = publisher;
		this.name = name;
		this.lastEpoch = lastEpoch;
		this.source = `${publisher.relay.source}/session/${encodeURIComponent(name)}`;
		/** @type {api.Session} */
		this.handle = Object.freeze({
			name, emit: this.emit.bind(this), run: this.run.bind(this), ask: this.ask.bind(this), reply: this.reply.bind(this), release: this.release.bind(this),
			withdraw: (/** @type {string} */ key) => publisher.track(undefined, (call) => withdrawKept(this, key, call)),
		});
	}

	/** Returns the other emitter's position, which this one repeats until it has numbered an event itself (R2759). */
	#borrowed() {
		return this.seq === 0 ? this.sent : undefined;
	}

	/** @param {string} type @param {unknown} data @param {Json} attributes @param {Session["sent"]} borrowed */
	#draft(type, data, attributes, borrowed) {
		const { source, name: session } = this;
		const { epoch, seq } = borrowed ?? this;
		const isExclusive = !this.isShared && !borrowed; // only a session's first event can ask for that
		const own = { source, agent: this.publisher.relay.agent, session, epoch, seq, sluiceexclusive: isExclusive || undefined };
		const event = envelope(type, own, data, attributes);
		for (const [name, value] of Object.entries(this.attributes)) {
			const given = Object.hasOwn(attributes, name) ? attributes[name] : undefined;
			demand(given === undefined || given === value, `the session has another value for the attribute "${name}"`);
		}
		return entryOf(Object.assign(event, this.attributes));
	}

	/** @param {Entry} entry @param {Session["sent"]} borrowed */
	#commit(entry, borrowed) {
		if (!borrowed) this.seq++;
		this.publisher.sessions.publish(entry, this);
		return entry;
	}

	/** Publishes an acknowledgement, an outcome or a writer's text, also if the queue is full. @param {string} type @param {unknown} data @param {Json} attributes */
	note(type, data, attributes) {
		this.publisher.sendWaitingText(this.name);
		const borrowed = this.#borrowed();
		return this.#commit(this.#draft(type, data, attributes, borrowed), borrowed);
	}

	/** @param {string} type @param {object} [data] @param {api.Attributes} [attributes] */
	emit(type, data, attributes = {}) {
		const id = this.queue(type, data, attributes);
		this.publisher.checkUsage(type, data);
		return id;
	}

	/** Publishes an event of the program, if the queue has room. @param {string} type @param {object | undefined} data @param {api.Attributes} attributes */
	queue(type, data, attributes) {
		const { sessions } = this.publisher;
		const borrowed = this.epoch === undefined ? this.sent : undefined;
		let entry = this.#draft(type, data, attributes, borrowed);
		this.publisher.admit(entry);
		if (!type.startsWith("control.")) sessions.reopen(this);
		const { seq } = this;
		this.prepareFor(type, attributes.run);
		if (this.seq !== seq) entry = this.#draft(type, data, attributes, borrowed);
		this.#commit(entry, borrowed);
		if (type === "session.ended") sessions.end(this);
		return entry.id;
	}

	/** @template T @param {string} prompt @param {(run: api.Run) => T} work @returns {Promise<Awaited<T>>} */
	async run(prompt, work) {
		demand(typeof prompt === "string" && typeof work === "function", "run takes a prompt, which may be empty, and a function");
		demand(this.state !== "released", "the session is released: call session() again");
		const latest = this.publisher.sessions.get(this.name) ?? this; // it gets the Stop
		return await (latest === this ? new Run(this).perform(prompt, work) : latest.run(prompt, work));
	}

	/** @param {string} prompt @param {api.AskOptions} [options] @returns {Promise<api.Answer>} */
	async ask(prompt, options = {}) {
		checkOptions("ask", options);
		const { sessions } = this.publisher;
		options.signal?.throwIfAborted();
		if ("key" in options) return this.publisher.track(options.signal, (call) => askKept(this, prompt, options, call));
		demand(this.state !== "released", "the session is released: call session() again");
		const latest = sessions.get(this.name) ?? this;
		if (latest !== this) return latest.ask(prompt, options); // it gets the answers
		demand(this.questions.size < 32, "a session can have at most 32 open questions");
		const question = new Question(this, prompt, options);
		this.publisher.checkAnswerable();
		this.publisher.sendWaitingText(this.name);
		// A question at the position of session.ended would never be listed.
		const borrowed = this.state === "open" ? this.#borrowed() : undefined;
		if (!borrowed && this.epoch === undefined) sessions.number(this);
		const entry = this.#draft("attention.requested", question.data, { ...question.origin, severity: "notice", capture: question.capture }, borrowed);
		this.publisher.admit(entry);
		sessions.reopen(this);
		return question.open(this.#commit(entry, borrowed), options.signal);
	}

	/** @param {api.ReplyOptions} [options] @returns {api.Writer} */
	reply(options = {}) {
		checkOptions("reply", options);
		const { sessions, outbox } = this.publisher;
		demand(!this.publisher.isClosed, "the client is closed");
		demand(this.state !== "released", "the session is released: call session() again");
		const latest = sessions.get(this.name) ?? this;
		if (latest !== this) return latest.reply(options);
		demand(this.writers.size < 32, "a session can have at most 32 open replies");
		const writer = new Writer(this, options);
		demand([...this.writers].every(({ id }) => id !== writer.id), "the session has an open reply with this id");
		const empty = this.#draft(pieceType, { text: "", chars: 0, index: 0 }, writer.attributes, undefined);
		demand(empty.size <= maxPieceBytes, "a reply's attributes are over 32 KiB");
		if (!outbox.hasReserve()) outbox.checkRoom(empty); // its whole text will not ask for room
		writer.envelopeBytes = empty.size;
		sessions.reopen(this);
		sessions.file(this);
		this.writers.add(writer);
		return writer.handle;
	}

	release() {
		if (this.publisher.isClosed) return;
		this.withdraw("its session was released");
		this.publisher.sessions.end(this);
		this.state = "released";
	}

	/** Publishes what must come before an event. @param {string} type @param {unknown} run */
	prepareFor(type, run) {
		this.publisher.sendWaitingText(this.name);
		if (type === "session.ended") this.withdraw("its session has ended");
		if (!isName(run) || !/^run\.(finished|failed|cancelled)$/.test(type)) return;
		this.withdraw("its run has ended", run);
		this.runs.delete(run); // so an end that the program emits is the only one
	}

	/** Aborts the open replies, withdraws the open questions and cancels the runs. @param {string} why @param {string} [run] limits it to the replies and questions of one run */
	withdraw(why, run) {
		for (const writer of this.writers) {
			if (run === undefined || writer.attributes.run === run) writer.abort(why);
		}
		for (const question of this.questions.values()) {
			if (run === undefined || question.origin.run === run) question.withdraw(why);
		}
		if (run !== undefined) return;
		for (const each of this.runs.values()) each.abandon(why);
	}

	/** Returns the questions and runs that a control.cancel ends (R3401, R5100). @param {Json} command */
	stoppedBy({ run, data }) {
		const isForOneRun = data?.scope === "run" && isName(run);
		const isMeant = (/** @type {string | undefined} */ id) => !isForOneRun || id === undefined || id === run;
		return {
			questions: [...this.questions.values()].filter(({ origin }) => isMeant(origin.run)),
			runs: [...this.runs.values()].filter(({ id }) => isMeant(id)),
			isForOneRun,
		};
	}
}
