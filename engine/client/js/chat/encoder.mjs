// Publishes the chunks of one run as events (R4340 to R4345). decoder.mjs turns them back into chunks.
import { Calls } from "./calls.mjs";
import { abortable, backOff, Serial } from "./signals.mjs";
import { boundaryType, chunkType, fragmentType } from "./wire.mjs";

/** @import { Attributes, Client, Session, SluiceError, Writer } from "../client.mjs" */
/** @import { JoinOf } from "./format.mjs" */
/** @import { Json } from "./wire.mjs" */

/** An event has at most 1 MiB, with its attributes. */
const maxChunkBytes = 960 << 10;
/** A UTF-16 unit of JSON takes at most three bytes when it is quoted again. */
const fragmentLength = 64 << 10;
/** As long as the client joins text. */
const joinTime = 100;
const tooLargeText = "This is too large to show here.";

/** @param {string} json */
function fits(json) {
	return 3 * json.length <= maxChunkBytes || new TextEncoder().encode(json).length <= maxChunkBytes;
}

/** Splits a text between characters. @param {string} text */
export function* fragmentsOf(text) {
	for (let at = 0; at < text.length;) {
		const endsInPair = /[\ud800-\udbff]/.test(text.charAt(at + fragmentLength - 1));
		const end = at + fragmentLength + (endsInPair ? 1 : 0);
		yield text.slice(at, end);
		at = end;
	}
}

/** Returns what the board gets in place of a large chunk: it needs a call's start and end, and can do without the rest. @param {Json} chunk */
function standInFor({ type, toolCallId, toolName, dynamic, providerExecuted, preliminary }) {
	const call = { type, toolCallId, toolName, dynamic, providerExecuted, preliminary };
	if (type === "tool-input-available") return { ...call, input: {} };
	if (type === "tool-output-available") return { ...call, output: tooLargeText };
	if (type === "tool-input-error" || type === "tool-output-error") return { ...call, errorText: tooLargeText };
	return undefined;
}

export class Encoder {
	#sluice;
	#session;
	#run;
	#abandoned;
	#joinOf;
	#order = new Serial();
	#index = 0;
	/** @type {Map<string, {writer: Writer, providerMetadata?: unknown}>} the open texts, by the format's ID */
	#texts = new Map();
	/** @type {Map<string, Json>} the deltas that wait for more, by type and ID */
	#joining = new Map();
	/** @type {ReturnType<typeof setTimeout> | undefined} */
	#timer;
	calls = new Calls((type, data, attributes) => this.#emit(type, data, attributes));

	/** @param {Client} sluice @param {Session} session @param {string} run @param {AbortSignal} abandoned ends any wait for room in the queue @param {JoinOf} joinOf */
	constructor(sluice, session, run, abandoned, joinOf) {
		this.#sluice = sluice;
		this.#session = session;
		this.#run = run;
		this.#abandoned = abandoned;
		this.#joinOf = joinOf;
	}

	/** @param {Json} chunk */
	add(chunk) {
		return this.#order.run(async () => {
			const join = this.#joinOf(chunk);
			if (join) return this.#join(chunk, join);
			await this.#sendJoined();
			if (chunk.type.startsWith("text-")) return this.#addText(chunk);
			if (chunk.type === "reset-step") this.#abortTexts();
			const shown = await this.#send(chunkType, chunk);
			if (shown) await this.calls.publish(shown);
		});
	}

	/** Publishes a chunk that repeats an earlier run's. @param {Json} chunk */
	repeat(chunk) {
		return this.#order.run(() => this.#send(chunkType, chunk, { chatearlier: true }));
	}

	/** Publishes another event of the run, after the chunks so far. @param {string} type @param {Json} data @param {Attributes} [attributes] */
	emit(type, data, attributes) {
		return this.#order.run(async () => {
			await this.#sendJoined();
			return this.#emit(type, data, attributes);
		});
	}

	/** Publishes the run's end, with the number of events that a reader must have had. @param {string} type @param {Json} data */
	end(type, data) {
		return this.#order.run(async () => {
			await this.#sendJoined();
			await this.#emit(type, data, { chatindex: this.#index });
		});
	}

	/** Drops what is waiting. */
	close() {
		clearTimeout(this.#timer);
		this.#joining.clear();
	}

	/** @param {Json} chunk */
	async #addText(chunk) {
		if (chunk.type === "text-start") {
			const writer = await this.#withRoom(() => this.#session.reply({ attributes: { run: this.#run } }));
			this.#texts.get(chunk.id)?.writer.abort();
			this.#texts.set(chunk.id, { writer });
			await this.#send(boundaryType, { ...chunk, id: writer.id });
			return;
		}
		const text = this.#texts.get(chunk.id);
		if (!text) return;
		const { writer } = text;
		text.providerMetadata = chunk.providerMetadata ?? text.providerMetadata;
		if (chunk.type === "text-delta") {
			for (const piece of fragmentsOf(chunk.delta)) await this.#withRoom(() => writer.write(piece));
			return;
		}
		this.#texts.delete(chunk.id);
		const { citations } = chunk;
		const { providerMetadata } = text;
		if (citations || providerMetadata) await this.#send(boundaryType, { type: "text-end", id: writer.id, citations, providerMetadata });
		writer.end();
	}

	/** Marks the open texts as cut off. Their text-end is then not published. */
	abortTexts() {
		return this.#order.run(() => this.#abortTexts());
	}

	#abortTexts() {
		for (const { writer } of this.#texts.values()) writer.abort();
		this.#texts.clear();
	}

	/** The first delta goes at once, and those of the next 100 ms go together. @param {Json} chunk @param {{id: string, member: string}} join */
	async #join(chunk, { id, member }) {
		const key = `${chunk.type} ${id}`;
		const waiting = this.#joining.get(key);
		const joined = { ...waiting, ...chunk, [member]: (waiting?.[member] ?? "") + chunk[member] };
		this.#joining.set(key, joined);
		if (this.#timer === undefined || joined[member].length >= fragmentLength) await this.#sendAndWait();
	}

	async #sendAndWait() {
		const hasDeltas = this.#joining.size > 0;
		await this.#sendJoined();
		// A failure here is the client's or the run's end, which the next chunk meets too.
		if (hasDeltas) this.#timer = setTimeout(() => this.#order.run(() => this.#sendAndWait()).catch(() => {}), joinTime);
	}

	async #sendJoined() {
		const chunks = [...this.#joining.values()];
		this.close();
		this.#timer = undefined;
		for (const chunk of chunks) await this.#send(chunkType, chunk);
	}

	/** Returns the chunk, or its stand-in. @param {string} type @param {Json} chunk @param {Attributes} [attributes] */
	async #send(type, chunk, attributes) {
		const json = JSON.stringify(chunk);
		if (fits(json)) {
			await this.#emitNumbered(type, chunk, attributes);
			return chunk;
		}
		let left = json.length;
		for (const text of fragmentsOf(json)) {
			left -= text.length;
			await this.#emitNumbered(fragmentType, { text, of: left === 0 ? type : undefined }, attributes);
		}
		const standIn = standInFor(chunk);
		if (standIn) await this.#emit(chunkType, standIn, { severity: "debug", chatstandin: true });
		return standIn;
	}

	/** @param {string} type @param {Json} data @param {Attributes} [attributes] */
	async #emitNumbered(type, data, attributes) {
		await this.#emit(type, data, { ...attributes, severity: "debug", chatindex: this.#index });
		this.#index++;
	}

	/** @param {string} type @param {Json} data @param {Attributes} [attributes] */
	#emit(type, data, attributes) {
		return this.#withRoom(() => this.#session.emit(type, data, { run: this.#run, ...attributes }));
	}

	/** Waits while the client's queue is full, as it is in a long outage or behind a large chunk. @template T @param {() => T} publish */
	async #withRoom(publish) {
		for (let failures = 0; ; failures++) {
			try {
				return publish();
			} catch (error) {
				if (/** @type {SluiceError} */ (error).kind !== "full") throw error;
			}
			if (failures > 0) await backOff(failures, this.#abandoned);
			await abortable(this.#sluice.flush().catch(() => {}), this.#abandoned); // the client reports its own problems
		}
	}
}
