// Reading one stream of server-sent events.

import { SluiceError } from "./errors.mjs";
import { boundedWait, Disconnect, patienceFor } from "./failures.mjs";
import { Deadline, onAbort, onWake } from "./time.mjs";
import { MiB } from "./values.mjs";

/** @import { Block, Feed } from "./feed.mjs" */
/** @import { Relay } from "./relay.mjs" */

/** Reads the blocks of a response. It reads only when asked, so TCP holds the relay back. */
class BlockReader {
	#reader;
	#patience;
	#signal;
	#silence;
	/** @type {(error: unknown) => void} fails the latest read */
	#interrupt = () => {};
	#decoder = new TextDecoder();
	#rest = ""; // of the last line
	/** @type {Block} */
	#block = {};

	/** @param {Response} response @param {AbortSignal} signal must abort in the end */
	constructor({ body, headers }, signal) {
		this.#reader = /** @type {ReadableStream<Uint8Array>} */ (body).getReader();
		this.#patience = patienceFor(headers.get("Sluice-Heartbeat-Ms")) || 75_000;
		this.#signal = signal;
		// A read often has one event, so all reads share the time limit and the listener.
		this.#silence = new Deadline(this.#patience, () => this.#interrupt(new Error(`the relay's heartbeat took over ${this.#patience} ms`)));
		onAbort(signal, () => {
			this.#silence.clear();
			this.#interrupt(signal.reason);
		});
	}

	/** Returns the blocks that one read completes, or undefined at the end. */
	async read() {
		this.#signal.throwIfAborted();
		this.#silence.reset(this.#patience);
		/** @type {{value?: Uint8Array, done: boolean}} */
		const { value, done } = await new Promise((resolve, reject) => {
			this.#interrupt = reject;
			this.#reader.read().then(resolve, reject);
		});
		this.#silence.clear();
		return done ? undefined : this.#split(this.#decoder.decode(value, { stream: true }));
	}

	/** @param {string} text */
	#split(text) {
		const lines = text.split("\n");
		lines[0] = this.#rest + lines[0];
		this.#rest = lines.pop() ?? "";
		if (this.#rest.length > 16 * MiB) throw new SluiceError("refused", "the stream has an event over 16 MiB");
		const blocks = [this.#block];
		for (const line of lines) {
			if (line === "") blocks.push({});
			else addField(blocks[blocks.length - 1], line);
		}
		this.#block = blocks.pop() ?? {};
		return blocks;
	}
}

/** @param {Block} block @param {string} line */
function addField(block, line) {
	if (line === ": replay-complete") block.endsReplay = true;
	const colon = line.indexOf(":");
	const value = line.slice(line[colon + 1] === " " ? colon + 2 : colon + 1);
	const name = line.slice(0, Math.max(colon, 0));
	if (name === "data" || name === "id" || name === "event" || name === "retry") block[name] = value;
}

/**
 * Yields for each read the blocks that have data or a cursor, or end a replay.
 * After an orderly end, as at a token's expiry, it returns the wait that the relay asks for. If the client itself has hung up, it returns nothing.
 * @param {Relay} relay @param {Pick<Feed, "path" | "lackOf">} feed @param {AbortSignal} signal
 */
export async function* streamOf(relay, feed, signal) {
	const request = new AbortController();
	let hasOpened = false;
	let wait = 0;
	const forgetWake = onWake(() => hasOpened && request.abort());
	onAbort(request.signal, forgetWake); // a caller that has stopped asking never reaches the finally
	const forgetAbort = onAbort(signal, () => request.abort(signal.reason));
	try {
		const response = await relay.get(feed.path(relay.heartbeat), await relay.token("token", signal), request.signal, "text/event-stream");
		const lack = feed.lackOf(response.headers);
		const isStream = response.headers.get("Content-Type")?.startsWith("text/event-stream");
		if (!isStream) throw lack ?? new Error("the server answers with a page that is not the relay's");
		const reader = new BlockReader(response, request.signal);
		for (let read = await reader.read(); read; read = await reader.read()) {
			const blocks = [];
			for (const block of read) {
				if (block.retry) wait = boundedWait(block.retry);
				if (!block.id && block.data === undefined && !block.endsReplay) continue;
				if (lack) throw lack;
				if (!hasOpened) wait = 0; // the opening's retry is for EventSource
				hasOpened = true;
				blocks.push(block);
			}
			if (blocks.length > 0) yield blocks;
		}
	} catch (error) {
		if (request.signal.aborted && !signal.aborted) return undefined; // it has woken
		throw error;
	} finally {
		forgetAbort();
		request.abort();
	}
	// A busy relay, or a proxy that has lost it, sends an empty stream.
	if (!hasOpened) throw new Disconnect("it is busy or away", wait);
	return wait;
}
