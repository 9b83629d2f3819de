// Reading one WebSocket as if it were a stream (R3406, R3407).

import { Connection } from "./connection.mjs";
import { SluiceError } from "./errors.mjs";
import { Denial, Disconnect, isTemporary } from "./failures.mjs";
import { deferred, later } from "./time.mjs";
import { MiB } from "./values.mjs";

/** @import { Block, Feed } from "./feed.mjs" */
/** @import { Relay } from "./relay.mjs" */
/** @import { Retry } from "./retry.mjs" */
/** @import { Json } from "./values.mjs" */

/** The blocks that a WebSocket has received and the caller has not taken. It cannot hold the relay back, so it closes instead (R3407). */
class Inbox {
	/** @type {Block[]} */
	#blocks = [];
	#length = 0; // of their messages
	#change = deferred();
	#hasEnded = false;
	/** @type {ReturnType<typeof later> | undefined} */
	#timer;

	/** @param {Block} block @param {string} text its message @returns {"full" | void} */
	add(block, text) {
		this.#blocks.push(block);
		this.#length += text.length;
		// Waking the caller costs as much as receiving an event, so a batch wakes it once. The timer is for a batch that stalls.
		if (!block.precedesCursor) this.#change.resolve();
		else if (this.#blocks.length === 1) this.#timer = later(4, this.#change.resolve);
		// Closing at a cursor makes progress even if one batch fills the queue.
		if (this.#length > (block.id ? 4 * MiB : 32 * MiB)) return "full";
	}

	end() {
		this.#hasEnded = true;
		this.#change.resolve();
	}

	/** Yields all blocks that have arrived, also those that are left at the end. */
	async *reads() {
		while (this.#blocks.length > 0 || !this.#hasEnded) {
			await this.#change.promise;
			clearTimeout(this.#timer);
			this.#change = deferred();
			const taken = this.#length;
			yield this.#blocks.splice(0);
			this.#length -= taken;
		}
	}
}

/** Returns the error for an error frame that answers a feed's request. @param {Json} frame @param {string} what */
export function refusalOf(frame, what) {
	const { code, detail = code } = frame;
	const why = `the relay refuses ${what}: ${detail}`;
	if (code === "unauthorized") return new Denial(why, code);
	return isTemporary(frame) ? new Error(why) : new SluiceError("refused", why, code);
}

/**
 * Does what streamOf does, over one WebSocket.
 * @param {Relay} relay @param {Feed} feed @param {Retry} retry @param {AbortSignal} signal
 */
export async function* socketOf(relay, feed, retry, signal) {
	const connection = await Connection.open(relay, "token", "observe", signal, retry.stretch);
	const inbox = new Inbox();
	const blockOf = feed.listen(connection);
	let isClosing = false; // the relay has announced the end, as at a token's expiry
	let hasOpened = false;
	const conversation = connection.converse({}, signal, (message, text) => {
		if (message.type === "closing" && hasOpened) isClosing = true;
		const block = blockOf(message);
		if (!block) return;
		hasOpened = true;
		return inbox.add(block, text);
	});
	const ending = conversation.catch((error) => error).finally(() => inbox.end());
	yield* inbox.reads();
	const why = await ending;
	retry.stretch = Math.min(connection.stretch * (why instanceof Disconnect && why.wasSilent ? 2 : 1), 256);
	if (why instanceof Disconnect && isClosing) return why.wait;
	if (why !== "full") throw why;
}
