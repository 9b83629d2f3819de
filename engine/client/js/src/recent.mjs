// A bounded memory of events, to drop duplicates.

import { sha256 } from "./digest.mjs";
import { encoder, hex } from "./values.mjs";

/** @import { Json } from "./values.mjs" */

/** A follow drops the repeats of so many events (R4871). */
export const maxRepeatDistance = 16_384;

/** Remembers the last `limit` events by source and id. @template T */
export class Recent {
	/** @type {Map<string, T>} */
	#values = new Map();
	/** @type {string[]} a ring, because a Map finds its oldest key only by skipping the deleted ones */
	#keys = [];
	#oldest = 0;

	/** @param {number} limit */
	constructor(limit) {
		this.limit = limit;
	}

	/** @param {Json} event */
	get(event) {
		return this.#values.get(keyOf(event));
	}

	/** Remembers an event, and reports whether it is new. A known one keeps its value. @param {Json} event @param {T} value */
	add(event, value) {
		const key = keyOf(event);
		if (this.#values.has(key)) return false;
		this.#values.delete(this.#keys[this.#oldest]);
		this.#values.set(key, value);
		this.#keys[this.#oldest] = key;
		this.#oldest = (this.#oldest + 1) % this.limit;
		return true;
	}
}

/** Returns a short name for an event. A publisher chooses the length of source and id. @param {Json} event */
export function keyOf({ source, id }) {
	const key = JSON.stringify([source, id]);
	return key.length > 512 ? hex(sha256(encoder.encode(key))) : key;
}
