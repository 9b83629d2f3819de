// One reply on its worker: it reads the model's chunks, saves them, publishes them, and ends the run.
//
// The transcript, not the relay, says whose turn it is. A worker that is cut off from the relay may still reach
// the database, so each save first checks that no later turn has begun (R4333).
import { SluiceError } from "../client.mjs";
import { Encoder, fragmentsOf } from "./encoder.mjs";
import { abortable, backOff, Serial } from "./signals.mjs";
import { aliveType, checkOptions, copyOf, failedText, interruptedText } from "./wire.mjs";

/** @import { Answer, AskOptions, Client, Session } from "../client.mjs" */
/** @import { JoinOf, Reply } from "./format.mjs" */
/** @import { Json } from "./wire.mjs" */
/** @typedef {Omit<AskOptions, "run" | "cause" | "signal" | "key" | "wait" | "repeatable"> & {toolCallId?: string}} TurnAskOptions */
/** @typedef {{usage: {inputTokens?: number, outputTokens?: number}, response?: {modelId?: string}, cost?: {total: number, currency: string}}} Usage */
/** @typedef {{signal: AbortSignal, run: string, emit: Session["emit"], ask: (prompt: string, options?: TurnAskOptions) => Promise<Answer>, reportUsage: (step: Usage) => void}} Turn What a run gives to the code that generates its reply. */
/** @typedef {(turn: Turn) => ReadableStream<Json> | PromiseLike<ReadableStream<Json>>} Generate */
/** @typedef {{sluice: Client, interval: number, publishPrompts: boolean, update: (session: string, change: (stored: any) => any) => unknown, joinOf: JoinOf, report: (error: unknown) => void}} Shared What all runs of a worker use. */
/** @typedef {"stopped" | "interrupted" | "lost"} Cause */

/** How long an aborted stream may go on. A tool may be about to return, and its result should be saved. */
const windDownTime = 2000;
const saveAttempts = 3;
const unsavedText = "The reply could not be saved.";

/** Returns the data of a run.failed. @param {string} message */
export function failureOf(message) {
	return { reason: "error", error: { type: message === interruptedText ? "interrupted" : undefined, message } };
}

/** Returns as much of a text as surely fits into an event. @param {string} text */
export function headOf(text) {
	const [head = ""] = fragmentsOf(text);
	return head;
}

export class Run {
	#shared;
	#session;
	#reply;
	#encoder;
	#saves = new Serial();
	/** The application's signal. */
	#turn = new AbortController();
	/** Ends the reading of the stream. */
	#reading = new AbortController();
	/** Ends the wait for room in the client's queue. */
	#publishing = new AbortController();
	/** @type {Cause | undefined} */
	#cause;
	/** @type {string | undefined} */
	#errorText;
	#isEnding = false;
	#isEndedByOther = false;
	/** @type {ReturnType<typeof setTimeout> | undefined} */
	#windDown;

	/** @param {Shared} shared @param {Session} session @param {string} id @param {Reply} reply */
	constructor(shared, session, id, reply) {
		this.id = id;
		/** Resolves when the reply has ended or is aborted. Its last save and its end may still be under way. */
		this.over = new Promise((resolve) => this.#turn.signal.addEventListener("abort", resolve));
		this.#shared = shared;
		this.#session = session;
		this.#reply = reply;
		this.#encoder = new Encoder(shared.sluice, session, id, this.#publishing.signal, shared.joinOf);
	}

	/** Writes the whole reply, and releases the session. It never rejects. @param {Generate} generate */
	async perform(generate) {
		const heartbeat = setInterval(() => this.#sendHeartbeat(), this.#shared.interval);
		try {
			await this.#begin();
			await this.#read(generate);
		} catch (error) {
			if (!this.#cause) this.#fail(error, failedText);
		}
		await this.#end().catch((error) => this.#isLost() || this.#shared.report(error));
		clearInterval(heartbeat);
		clearTimeout(this.#windDown);
		this.#encoder.close();
		this.#session.release(); // any worker may take the next turn
	}

	/** @param {Cause} cause */
	abort(cause) {
		if (cause === "lost" || !this.#cause) this.#cause = cause;
		this.#turn.abort();
		if (cause === "lost") this.#giveUp();
		else this.#windDown ??= setTimeout(() => this.#giveUp(), windDownTime);
	}

	/** Notes that another worker has published this run's end. */
	noteEnded() {
		this.#isEndedByOther = true;
		this.abort("lost");
	}

	/** Saves the reply so far, and aborts the run if it turns out to be lost. The next save makes up for one that fails. */
	async checkpoint() {
		if (this.#isEnding) return;
		await this.#save("open").catch((error) => this.#isLost() || this.#shared.report(error));
	}

	#giveUp() {
		this.#reading.abort();
		// A stopped run still needs its end, however long the relay is away.
		if (this.#cause !== "stopped") this.#publishing.abort();
	}

	/** @param {unknown} error only for the server's log @param {string} errorText */
	#fail(error, errorText) {
		this.#shared.report(error);
		this.#errorText ??= errorText;
	}

	#sendHeartbeat() {
		try {
			this.#session.emit(aliveType, undefined, { run: this.id, severity: "debug" });
		} catch {
			// The queue is full, and its events will show as well that the worker is alive.
		}
	}

	async #begin() {
		const { title } = this.#reply;
		const outlet = this.#outlet();
		if (title && outlet.publishPrompts) await this.#encoder.emit("x.sluice.session.titled", { title });
		await this.#reply.begin(outlet);
	}

	#outlet() {
		return { encoder: this.#encoder, session: this.#session, checkpoint: () => this.checkpoint(), publishPrompts: this.#shared.publishPrompts };
	}

	/** @param {Generate} generate */
	async #read(generate) {
		const { signal } = this.#reading;
		this.#turn.signal.throwIfAborted();
		const reader = (await abortable(generate(this.#makeTurn()), signal)).getReader();
		try {
			for (;;) {
				const { done, value } = await abortable(reader.read(), signal);
				if (done) return;
				await this.#add(JSON.parse(JSON.stringify(value))); // the transcript gets what the tabs get
			}
		} finally {
			reader.cancel().catch(() => {}); // its failure is the one that read has thrown
		}
	}

	/** @param {Json} chunk */
	async #add(chunk) {
		// A model may report its abort as an error.
		if (chunk.type === "error" && !this.#cause) this.#errorText ??= headOf(chunk.errorText);
		if (chunk.type === "abort") this.#cause ??= "stopped";
		// Both are published at the end. An abort's reason is the text of an error that onError has not seen.
		if (chunk.type === "error" || chunk.type === "abort") return;
		if (this.#reply.add(chunk)) await this.checkpoint();
		if (!this.#isLost()) await this.#encoder.add(chunk);
	}

	async #end() {
		// No save may follow the last, which alone can leave calls open.
		this.#isEnding = true;
		this.#turn.abort();
		const isOrderly = !this.#cause && this.#errorText === undefined && this.#reply.isWhole();
		await this.#saveLast(isOrderly ? "whole" : "cut-off");
		if (this.#isEndedByOther) return;
		const encoder = this.#encoder;
		const isInterrupted = this.#cause === "interrupted" || this.#cause === "lost";
		const errorText = isInterrupted ? interruptedText : this.#errorText;
		const endings = isOrderly && errorText === undefined ? [] : this.#reply.endings();
		await encoder.abortTexts();
		for (const chunk of endings) await encoder.add(chunk);
		if (errorText !== undefined) {
			await encoder.add({ type: "error", errorText });
			return encoder.end("run.failed", failureOf(errorText));
		}
		if (isOrderly) await this.#reply.finish?.(this.#outlet());
		// A Stop during the last save is too late: the transcript has the reply whole, with its open calls.
		if (isOrderly || !this.#cause) return encoder.end("run.finished", {});
		await encoder.add({ type: "abort" });
		// Or sendAutomaticallyWhen would take the calls that have just been ended for results to post.
		await encoder.add({ type: "finish", finishReason: "interrupted" });
		return encoder.end("run.cancelled", {});
	}

	/** @param {"whole" | "cut-off"} stage */
	async #saveLast(stage) {
		for (let attempt = 1; !this.#isLost(); attempt++) {
			try {
				return await this.#save(stage);
			} catch (error) {
				if (this.#isLost()) return;
				if (attempt === saveAttempts) return this.#fail(error, unsavedText);
				await backOff(attempt);
			}
		}
	}

	#isLost() {
		return this.#cause === "lost";
	}

	/** Saves the reply, or throws if the run is lost. @param {Parameters<Reply["snapshot"]>[0]} stage */
	#save(stage) {
		return this.#saves.run(async () => {
			const snapshot = this.#reply.snapshot(stage);
			await this.#shared.update(this.#session.name, (stored) => {
				const saved = this.#reply.place(stored, snapshot);
				if (!saved) this.abort("lost");
				if (this.#isLost()) throw new SluiceError("cancelled", "this worker has lost the run");
				return saved;
			});
		});
	}

	/** @returns {Turn} */
	#makeTurn() {
		const session = this.#session;
		return {
			signal: this.#turn.signal,
			run: this.id,
			emit: session.emit,
			ask: (prompt, options) => this.#ask(prompt, options),
			reportUsage: (step) => this.#reportUsage(step),
		};
	}

	/** @type {Turn["ask"]} */
	async #ask(prompt, { toolCallId, ...options } = {}) {
		checkOptions("a turn's ask", options, (name) => !["run", "cause", "signal", "key", "wait", "repeatable"].includes(name)); // the session checks the others
		const copies = Object.fromEntries(Object.entries(options).map(([name, value]) => [name, Array.isArray(value) ? value.map(copyOf) : copyOf(value)]));
		const { signal } = this.#turn;
		const cause = toolCallId === undefined ? undefined : await this.#encoder.calls.causeOf(toolCallId, signal);
		const goOn = toolCallId === undefined ? undefined : this.#reply.noteQuestion(toolCallId);
		if (goOn) await this.checkpoint(); // now, because the worker may be killed while it waits
		const answer = await this.#session.ask(prompt, { ...copies, run: this.id, cause, signal }).catch(async (error) => {
			// A Stop withdraws the question just before it aborts the signal.
			const isStopped = signal.aborted || error?.kind === "cancelled";
			if (isStopped || !goOn) throw error;
			goOn("unanswered"); // a tool may catch a timeout, and act without an answer
			await this.checkpoint();
			throw error;
		});
		goOn?.("answered");
		if (answer.allowed) this.#reply.noteAllow?.();
		// A worker that was frozen or cut off may get an answer before it hears that its run has ended (R4334).
		signal.throwIfAborted();
		await this.#save("open");
		signal.throwIfAborted();
		return answer;
	}

	/** @param {Usage} step */
	#reportUsage({ usage, response, cost }) {
		const hasTokens = Number.isFinite(usage.inputTokens) || Number.isFinite(usage.outputTokens);
		if (!hasTokens && !cost) return; // some models report nothing
		const data = { "gen_ai.usage.input_tokens": usage.inputTokens, "gen_ai.usage.output_tokens": usage.outputTokens, "gen_ai.response.model": response?.modelId, cost };
		this.#encoder.emit("x.sluice.usage.reported", data, { capture: "metadata" }).catch(this.#shared.report);
	}
}
