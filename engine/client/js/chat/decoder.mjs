// Turns the events of one run back into chunks (R4340 to R4344, R4352).
import { Replies } from "../client.mjs";
import { boundaryType, chunkType, errorTextOf, fragmentType, runEnds } from "./wire.mjs";

/** @import { Event, Item, Reply } from "../client.mjs" */
/** @import { Json } from "./wire.mjs" */
/** @typedef {{add(chunk: Json): void, endings(): Json[]}} Draft Knows what the chunks so far have left open, and which chunks would end that. */

export const missingText = "A part of the reply may be missing. Reload the page.";
const maxChunkLength = 64 << 20;

export class Decoder {
	#hasEarlier;
	#replies = new Replies();
	#draft;
	/** @type {Map<string, Json>} the end of each open text, with its citations once they are known */
	#texts = new Map();
	#next = 0;
	#fragments = "";
	#hasStarted = false;
	/** After a loss nothing more is passed on, because a page throws at a chunk whose start it has not had. */
	hasLoss = false;
	hasEnded = false;
	/** @type {Event | undefined} the run's end, if that has come */
	end;

	/** @param {Draft} draft @param {boolean} hasEarlier whether the page has the message that this run continues */
	constructor(draft, hasEarlier) {
		this.#draft = draft;
		this.#hasEarlier = hasEarlier;
	}

	/** @param {Item} item @returns {Json[]} */
	add(item) {
		const { event } = item;
		if (event && runEnds.includes(event.type)) return this.#end(event);
		if (!event || this.hasLoss) return []; // the next event shows what a gap has cost
		if (event.type === "run.started") this.#hasStarted = true;
		const isNumbered = [chunkType, boundaryType, fragmentType].includes(event.type) && !event.chatstandin;
		try {
			const chunks = isNumbered ? this.#addNumbered(event) : this.#replies.add(item).flatMap((reply) => this.#addText(reply));
			if (chunks.length > 0 && !this.#hasStarted) throw new Error("the run's start is missing");
			for (const chunk of chunks) this.#draft.add(chunk);
			return event.chatearlier && this.#hasEarlier ? [] : chunks;
		} catch {
			this.hasLoss = true;
			return [];
		}
	}

	/** Returns the chunks that end the reply with an error, so that nothing looks as if it were still working. @param {string} errorText */
	fail(errorText) {
		this.hasEnded = true;
		return [...this.#draft.endings(), { type: "error", errorText }];
	}

	/** @param {Event} event */
	#end(event) {
		const { type, chatindex: count = this.#next } = event;
		this.end = event;
		this.hasEnded = true;
		this.hasLoss ||= !this.#hasStarted || count !== this.#next;
		// The worker that ends a dead one's run cannot end its texts.
		this.hasLoss ||= this.#texts.size > 0 && type !== "run.failed";
		if (type === "run.failed") return this.fail(errorTextOf(event));
		if (this.hasLoss) return this.fail(missingText);
		return type === "run.cancelled" ? this.#draft.endings() : [];
	}

	/** @param {Event} event @returns {Json[]} */
	#addNumbered({ type, data = {}, chatindex: index = this.#next }) {
		if (Number(index) < this.#next) return [];
		if (index !== this.#next) throw new Error("an event is missing");
		this.#next++;
		if (type !== fragmentType) return this.#addChunk(type, data);
		this.#fragments += data.text;
		if (this.#fragments.length > maxChunkLength) throw new Error("a chunk is too large");
		if (!data.of) return [];
		const chunk = JSON.parse(this.#fragments);
		this.#fragments = "";
		return this.#addChunk(data.of, chunk);
	}

	/** @param {string} type the event's @param {Json} chunk */
	#addChunk(type, chunk) {
		if (chunk.type === "error") return []; // the SDK would stop reading, and run.failed has the same text
		if (chunk.type === "reset-step") this.#texts.clear();
		if (type !== boundaryType) return [chunk];
		const isStart = chunk.type === "text-start";
		this.#texts.set(chunk.id, isStart ? { type: "text-end", id: chunk.id } : chunk);
		return isStart ? [chunk] : [];
	}

	/** @param {Reply} reply */
	#addText({ id, added, done, gap }) {
		// A stored run may have no boundaries.
		const chunks = this.#texts.has(id) ? [] : this.#addChunk(boundaryType, { type: "text-start", id });
		if (added) chunks.push({ type: "text-delta", id, delta: added });
		if (!done || gap) return chunks;
		chunks.push(/** @type {Json} */ (this.#texts.get(id)));
		this.#texts.delete(id);
		return chunks;
	}
}
