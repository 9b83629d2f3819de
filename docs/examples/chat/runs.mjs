// The server's half of a transport for the AI SDK: it publishes each UI message stream as a run of a session.
import { connect } from "@sluice-relay/client";
import { Calls } from "./calls.mjs";
import { chunkType } from "./transport.mjs";

/** @import { Options, Session } from "@sluice-relay/client" */
/** @typedef {ReadableStream<import("ai").UIMessageChunk>} Chunks */
/** @typedef {{session: Session, run: string, signal: AbortSignal, calls: Calls}} Turn Stop aborts the signal. */

export class Runs {
	#sluice;
	/** @type {Map<string, AbortController>} The open runs, by session. */
	#open = new Map();

	/** @param {Options} options Its token must be able to publish and observe. */
	constructor(options) {
		this.#sluice = connect({
			...options,
			commands: { "control.cancel": ({ session }) => this.#open.get(session.name)?.abort() },
		});
	}

	/**
	 * Starts a run, which goes on in the background. Returns its ID, or undefined if the session is busy.
	 * @param {string} name @param {Record<string, string>} attributes @param {(turn: Turn) => Promise<Chunks>} generate
	 */
	async start(name, attributes, generate) {
		const { sessions: [row] } = await this.#sluice.sessions({ filter: { session: name } });
		if (this.#open.has(name) || (row?.run && row.connected)) return undefined;

		const session = this.#sluice.session(name, { attributes });
		const stop = new AbortController();
		const run = crypto.randomUUID();
		const turn = { session, run, signal: stop.signal, calls: new Calls(session, run, stop.signal) };
		const release = () => {
			stop.abort();
			this.#open.delete(name);
			session.release(); // any server may take the next turn
		};
		this.#open.set(name, stop);
		try {
			// The server of that run has died.
			if (row?.run) session.emit("run.failed", { reason: "error" }, { run: row.run });
			const chunks = await generate(turn);
			session.emit("run.started", { trigger: "user" }, { run: turn.run });
			publishRun(turn, chunks).finally(release).catch(console.error);
			return turn.run;
		} catch (error) {
			release();
			throw error;
		}
	}
}

/** Publishes the chunks, and then the run's end, which aborts any open writer. @param {Turn} turn @param {Chunks} chunks */
async function publishRun({ session, run, signal, calls }, chunks) {
	/** @type {Map<string, ReturnType<Session["reply"]>>} */
	const writers = new Map();
	let failed = false;
	try {
		for await (const chunk of chunks) {
			switch (chunk.type) {
				case "text-start":
					writers.set(chunk.id, session.reply({ attributes: { run } }));
					break;
				case "text-delta":
					writers.get(chunk.id)?.write(chunk.delta);
					break;
				case "text-end":
					writers.get(chunk.id)?.end();
					break;
				case "tool-input-delta": // the whole input follows
					break;
				case "error": // read on, so that the SDK calls onEnd
					failed = true;
					break;
				default:
					session.emit(chunkType, chunk, { run, severity: "debug" });
					calls.publish(chunk);
			}
		}
	} catch (error) {
		console.error(error);
		failed = true;
	}
	if (signal.aborted) session.emit("run.cancelled", {}, { run });
	else if (failed) session.emit("run.failed", { reason: "error" }, { run });
	else session.emit("run.finished", {}, { run });
}
