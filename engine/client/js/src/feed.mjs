// What follow and watch share: reading across disconnects, with either transport (R2763).

import { SluiceError } from "./errors.mjs";
import { Unsupported } from "./failures.mjs";
import { requestLimit } from "./host.mjs";
import { socketOf } from "./inbox.mjs";
import { parseMessage } from "./integers.mjs";
import { Retry } from "./retry.mjs";
import { streamOf } from "./stream.mjs";
import { Deadline, onAbort } from "./time.mjs";

/** @import { Connection } from "./connection.mjs" */
/** @import { Relay } from "./relay.mjs" */
/** @import { Json } from "./values.mjs" */

/** A block of server-sent events, or a WebSocket's message in that form, whose data is parsed already. @typedef {{event?: string, data?: string | Json, id?: string, retry?: string, precedesCursor?: boolean, endsReplay?: boolean}} Block */

/**
 * @template [T=unknown]
 * @typedef {object} Feed What a reader asks the relay for, and what it makes of the answer.
 * @property {boolean} [hasOpened] whether any stream has, also for an earlier call of readsOf
 * @property {(heartbeat: number) => string} path of the next stream
 * @property {(headers: Headers) => Unsupported | undefined} lackOf what a response shows that the relay cannot do
 * @property {(connection: Connection) => (message: Json) => Block | void} listen returns the receiver of a new socket's messages
 * @property {(blocks: Block[], onConnected: () => void) => Iterable<T>} take returns what the caller gets for one read
 * @property {{takeAtPause(next: Promise<unknown>): Promise<T[]>, takeAtEnd(isOwn: boolean): T[]}} [table] holds back what many reads have brought
 */

/** @param {string | Json} data of a block */
export function messageOf(data) {
	const message = typeof data === "string" ? parseMessage(data) : data;
	if (!message) throw new SluiceError("refused", "the stream has a message that is not a JSON object");
	return message;
}

/**
 * Yields what the feed makes of each read. The caller must take all of that before it asks again, and abort the call in the end.
 * An asynchronous step costs more than parsing an event, so the steps here are for whole reads.
 * @template T @param {Relay} relay @param {Feed<T>} feed @param {unknown} transport @param {AbortController} call
 */
export async function* readsOf(relay, feed, transport, call) {
	const retry = new Retry(relay);
	const awaitsResponse = () => transport === "sse" && retry.cause === "";
	const contact = new Deadline(relay.timeout, () => call.abort(retry.failure(awaitsResponse() ? requestLimit : "")));
	onAbort(call.signal, () => contact.clear());
	if (feed.hasOpened) contact.clear();
	const onConnected = () => {
		feed.hasOpened = true;
		contact.clear();
		retry.succeeded();
		relay.hasAnswered = true;
	};
	for (;;) {
		const reads = transport === "sse" ? streamOf(relay, feed, call.signal) : socketOf(relay, feed, retry, call.signal);
		let wait; // stays undefined if the client itself has hung up
		try {
			for (let read; !read?.done;) {
				const next = reads.next();
				if (feed.table) yield await feed.table.takeAtPause(next);
				read = await next;
				call.signal.throwIfAborted();
				if (read.done) wait = read.value;
				else yield feed.take(read.value, onConnected);
			}
		} catch (error) {
			// Once a stream has opened, this is an outage: an upgrade may not have reached every node.
			if (error instanceof Unsupported && !feed.hasOpened) throw new SluiceError("refused", error.message, "unsupported");
			wait = retry.note(error, call.signal);
		}
		if (feed.table) yield feed.table.takeAtEnd(wait === undefined);
		if (wait !== undefined) await retry.pause(wait, call.signal);
	}
}
