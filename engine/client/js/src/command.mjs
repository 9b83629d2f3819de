// Sending a command (R2762).

import { Connection } from "./connection.mjs";
import { digest } from "./digest.mjs";
import { demand, SluiceError } from "./errors.mjs";
import { envelope, isCommand } from "./events.mjs";
import { isTemporary } from "./failures.mjs";
import { Retry } from "./retry.mjs";
import { later } from "./time.mjs";
import { bytesOf, isName, isPositive, MiB, newID, parse, stringify } from "./values.mjs";

/** @import * as api from "../client.mjs" */
/** @import { Relay } from "./relay.mjs" */
/** @import { Timer } from "./time.mjs" */
/** @import { Json } from "./values.mjs" */

/** One command. It counts the copies that may have arrived, because a refusal speaks for one copy only (R1743). */
export class Order {
	/** @type {Set<string>} the steps that have completed */
	#steps = new Set();
	/** When the latest of them did. */
	#startedAt = 0;
	/** A caller's own timeout is for the whole call. */
	#isTimedPerStep;
	/** @type {Timer} */
	#deadline;
	#giveUp = () => {};
	/** The command as it was at the call. Its last member is its data. */
	#text;
	#needsCeiling;
	#copies = 0;
	#rejections = 0;
	#isSubscribed = false;
	/** @type {SluiceError | undefined} */
	#refusal;
	/** @type {Timer} */
	#timer;

	/** @param {Relay} relay @param {string} session @param {string} type @param {unknown} data @param {api.CommandOptions} options */
	constructor(relay, session, type, data, { question, id = newID(), attributes = {}, timeout }) {
		demand(isName(session) && isName(id), "a command's session and id must be names");
		demand(isName(type) && isCommand(type), `${type} is not a command's type`);
		demand(timeout === undefined || isPositive(timeout), "timeout must be a positive number of milliseconds");
		const about = question && { subject: question.id, cause: question.id };
		/** @type {Json} */
		const event = envelope(type, { id, source: relay.source, agent: relay.agent, session }, data, { ...attributes, ...about });
		// The digest binds an answer to the question that the caller has seen.
		if (question?.data) event.data = { ...event.data, sluicedigests: [digest(question.data)], sluiceceiling: undefined };
		this.#text = stringify(event);
		demand(bytesOf(this.#text) <= MiB, "the command is over 1 MiB");
		demand(!question || isName(question.id), "the question must be an event");
		demand(!question || question.data || event.data?.answer?.option === "deny", "a question without data can only be denied");
		if (!relay.hasToken) throw new SluiceError("unauthorized", "a command needs a token");
		this.relay = relay;
		this.event = { id, type, session };
		this.#needsCeiling = Boolean(question?.data);
		this.timeout = timeout ?? 10_000;
		this.#isTimedPerStep = timeout === undefined;
	}

	/** @param {AbortController} call @returns {Promise<api.Event>} */
	async run(call) {
		const { relay, event } = this;
		const { signal } = call;
		const retry = new Retry(relay);
		this.#giveUp = () => call.abort(this.#refusal ?? retry.failure());
		this.#noteStep("start");
		try {
			if (this.#needsCeiling) await retry.run(signal, () => this.#stateCeiling(signal));
			return await retry.run(signal, async () => {
				const connection = await Connection.open(relay, "token", "control", signal);
				this.#noteStep("socket's token");
				connection.onOpen = () => this.#noteStep("handshake");
				return connection.converse({}, signal, (message) => this.#receive(message, connection)).finally(() => clearTimeout(this.#timer));
			});
		} catch (error) {
			const isRejected = error instanceof SluiceError && error.kind === "rejected";
			if (isRejected || this.#copies === 0) throw error;
			throw new SluiceError("unanswered", `the agent has not acknowledged ${event.type}, which may have been applied`);
		} finally {
			clearTimeout(this.#deadline);
		}
	}

	/** Starts the default timeout again (R4613). A step counts once, or retries would never end. @param {string} step */
	#noteStep(step) {
		if (this.#steps.has(step) || (step !== "start" && !this.#isTimedPerStep)) return;
		this.#steps.add(step);
		this.#startedAt = performance.now();
		clearTimeout(this.#deadline);
		this.#deadline = later(this.timeout, this.#giveUp);
	}

	/** Tells the asker how much of the question this token can read. @param {AbortSignal} signal */
	async #stateCeiling(signal) {
		const token = await this.relay.token("token", signal);
		this.#noteStep("request's token");
		// With check, the relay reads no session (R3201).
		const list = parse(await this.relay.read("/sessions?check=1", token, signal));
		if (!list) throw new Error("the server answers with a page that is not the relay's");
		if (list.ceiling !== undefined) this.#text = `${this.#text.slice(0, -2)},"sluiceceiling":${stringify(list.ceiling)}}}`;
		this.#noteStep("ceiling");
	}

	/** @param {Json} message @param {Connection} connection @returns {api.Event | void} */
	#receive(message, connection) {
		const { session, id } = this.event;
		const sendIn = (/** @type {number} */ ms) => {
			clearTimeout(this.#timer);
			this.#timer = later(ms, send);
		};
		const send = () => {
			connection.send(this.#text);
			this.#copies++;
			sendIn(this.timeout / 4);
		};
		if (message.type === "hello") {
			this.#noteStep("hello");
			this.#isSubscribed = false;
			this.#rejections = 0; // the replay repeats them
			// No filter can name a value with a star (R216).
			const filter = Object.fromEntries(Object.entries({ session, cause: id }).filter(([, value]) => !value.includes("*")));
			connection.send(JSON.stringify({ type: "subscribe", id: "ack", filter, from: [{ session }], delay: "0" }));
		} else if (message.type === "subscribed") {
			this.#noteStep("subscription");
			this.#isSubscribed = true;
			send();
		} else if (message.type === "error" && !this.#isSubscribed) {
			const why = `the relay does not show the agent's acknowledgement: ${message.detail}`;
			throw isTemporary(message) ? new Error(why) : new SluiceError(message.code === "unauthorized" ? "unauthorized" : "refused", why, message.code);
		} else if (message.type === "error" && message.cause === id) {
			if (this.#noteRefusal(message)) sendIn(500);
		} else if (message.session === session && message.cause === id) {
			if (message.type === "control.accepted") return /** @type {api.Event} */ (message);
			if (message.type === "control.rejected") this.#noteRejection(message);
		}
	}

	/** Reports whether to retry soon, or throws if the refusal is the result. @param {Json} frame */
	#noteRefusal(frame) {
		const { code, detail = code } = frame;
		if (code !== "unconfirmed") this.#copies--;
		this.#refusal = new SluiceError("refused", `the relay refuses ${this.event.type}: ${detail}`, code);
		// An agent that is reconnecting has no claim for a moment.
		const mayReturn = code === "no-route" && (this.#copies > 0 || performance.now() - this.#startedAt < 3000);
		const mayPass = mayReturn || isTemporary(frame) || code === "unconfirmed" || code === "ambiguous";
		// A copy whose refusal comes after the timeout would turn "refused" into "unanswered".
		const hasTime = this.#startedAt + this.timeout - performance.now() > 1500;
		if (mayPass && hasTime) return true;
		if (this.#copies === 0) throw this.#refusal;
		return false;
	}

	/** @param {Json} event */
	#noteRejection({ sluicereason, data }) {
		const reason = [sluicereason, data?.reason].find(isName) ?? "";
		this.#rejections++;
		// An agent that has restarted may reject the copy of a command that it has applied.
		const isVague = reason === "" || reason === "invalid";
		if (isVague && this.#rejections < this.#copies) return;
		throw new SluiceError("rejected", `the agent rejects ${this.event.type}: ${data?.detail ?? (reason || "it gives no reason")}`, reason);
	}
}
