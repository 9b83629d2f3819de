// Following events, over server-sent events or a WebSocket (R2763).

import { Connection } from "./connection.mjs";
import { demand, SluiceError } from "./errors.mjs";
import { boundedWait, Denial, Disconnect, isTemporary, patienceFor } from "./failures.mjs";
import { Recent } from "./recent.mjs";
import { Retry } from "./retry.mjs";
import { Deadline, deferred, onAbort, onWake, within } from "./time.mjs";
import { isName, isPositive, MiB, parse, stringify } from "./values.mjs";

/** @import * as api from "../client.mjs" */
/** @import { Relay } from "./relay.mjs" */
/** @import { Json } from "./values.mjs" */

/** The relay has not confirmed that it names fleets, so it would pass on what publishers claim (R2808). */
class NoFleets extends Error {
	message = "the relay is too old to name each event's fleet";
}

/** @typedef {{event?: string, data?: string, id?: string, retry?: string}} Block */

/**
 * Yields the complete blocks of server-sent events. It reads only when asked, so TCP holds the relay back.
 * @param {Response} response @param {AbortSignal} signal
 */
async function* blocksOf({ body, headers }, signal) {
	const patience = patienceFor(headers.get("Sluice-Heartbeat-Ms")) || 75_000;
	const reader = /** @type {ReadableStream<Uint8Array>} */ (body).getReader();
	const decoder = new TextDecoder();
	/** @type {Block} */
	let block = {};
	for (let rest = ""; ;) {
		const { value, done } = await within(reader.read(), patience, signal, "the relay's heartbeat");
		if (done) return;
		const lines = decoder.decode(value, { stream: true }).split("\n");
		lines[0] = rest + lines[0];
		rest = lines.pop() ?? "";
		if (rest.length > 16 * MiB) throw new SluiceError("refused", "the stream has an event over 16 MiB");
		for (const line of lines) {
			const [prefix, name] = /^(event|data|id|retry): ?/.exec(line) ?? [];
			if (prefix) Object.assign(block, { [name]: line.slice(prefix.length) });
			if (line !== "") continue;
			yield block;
			block = {};
		}
	}
}

/** @param {Json} subscription the members of a subscribe frame, and compress @param {number} heartbeat */
function queryOf({ cursor, filter, delay, show_fleet: showFleet, compress }, heartbeat) {
	const query = new URLSearchParams({ cursor, heartbeat_ms: String(heartbeat) });
	if (filter !== undefined) query.set("filter", stringify(filter));
	if (delay !== undefined) query.set("delay", delay);
	if (showFleet) query.set("show_fleet", "1");
	if (compress) query.set("compress", "1"); // fetch inflates
	return query;
}

/**
 * Yields the blocks of one stream that have data or a cursor. After an orderly end, as at a token's expiry, it waits until the next is due.
 * @param {Relay} relay @param {Json} subscription @param {Retry} retry @param {AbortSignal} signal
 */
async function* streamOf(relay, subscription, retry, signal) {
	const query = queryOf(subscription, relay.heartbeat);
	const request = new AbortController();
	let hasOpened = false;
	let wait = 0;
	const forgetWake = onWake(() => hasOpened && request.abort());
	onAbort(request.signal, forgetWake); // a caller that has stopped asking never reaches the finally
	const forgetAbort = onAbort(signal, () => request.abort(signal.reason));
	try {
		const response = await relay.get(`/stream?${query}`, await relay.token("token", signal), request.signal, "text/event-stream");
		const { headers } = response;
		if (!headers.get("Content-Type")?.startsWith("text/event-stream")) throw new Error("the server answers with a page that is not the relay's");
		const lacksFleets = query.has("show_fleet") && headers.get("Sluice-Show-Fleet") !== "1";
		for await (const block of blocksOf(response, request.signal)) {
			signal.throwIfAborted();
			if (block.retry) wait = boundedWait(block.retry);
			if (!block.id && block.data === undefined) continue;
			if (lacksFleets) throw new NoFleets();
			if (!hasOpened) wait = 0; // the opening's retry is for EventSource
			hasOpened = true;
			yield block;
		}
	} catch (error) {
		const hasWoken = request.signal.aborted && !signal.aborted;
		if (!hasWoken) throw error;
	} finally {
		forgetAbort();
		request.abort();
	}
	// A busy relay, or a proxy that has lost it, sends an empty stream.
	if (!hasOpened) throw new Disconnect("it is busy or away", wait);
	await retry.pause(wait, signal);
}

/** The blocks that a WebSocket has received and the caller has not taken. It cannot hold the relay back, so it closes instead (R3407). */
class Inbox {
	/** @type {Block[]} */
	#blocks = [];
	#length = 0; // of their messages
	#change = deferred();
	#hasEnded = false;
	#isSubscribed = false;
	/** The relay has announced the end, as at a token's expiry. */
	isClosing = false;

	/** @param {Connection} connection @param {Json} subscription */
	constructor(connection, subscription) {
		this.connection = connection;
		this.subscription = subscription;
	}

	/** @param {Json} message @param {string} text @returns {"full" | void} */
	receive(message, text) {
		const { type, cursor } = message;
		if (!this.#isSubscribed) return this.#subscribe(message);
		if (type === "closing") this.isClosing = true;
		if (type === "cursor") return this.#add({ id: cursor }, text);
		if (type === "gap") return this.#add({ event: "gap", data: text, id: cursor }, text);
		if (type?.includes(".")) return this.#add({ data: text }, text);
	}

	/** @param {Json} message */
	#subscribe(message) {
		const { type, code, detail = code } = message;
		if (type === "hello") this.connection.send(JSON.stringify({ type: "subscribe", id: "follow", ...this.subscription }));
		if (type === "error") {
			const why = `the relay refuses the subscription: ${detail}`;
			if (code === "unauthorized") throw new Denial(why, code);
			throw isTemporary(message) ? new Error(why) : new SluiceError("refused", why, code);
		}
		if (type !== "subscribed") return;
		if (this.subscription.show_fleet && message.show_fleet !== true) throw new NoFleets();
		this.#isSubscribed = true;
	}

	/** @param {Block} block @param {string} text @returns {"full" | void} */
	#add(block, text) {
		this.#blocks.push(block);
		this.#length += text.length;
		this.#change.resolve();
		// Closing at a cursor makes progress even if one batch fills the queue.
		if (this.#length > (block.id ? 4 * MiB : 32 * MiB)) return "full";
	}

	end() {
		this.#hasEnded = true;
		this.#change.resolve();
	}

	/** Yields all blocks, also those that are left at the end. */
	async *blocks() {
		while (this.#blocks.length > 0 || !this.#hasEnded) {
			await this.#change.promise;
			this.#change = deferred();
			const taken = this.#length;
			yield* this.#blocks.splice(0);
			this.#length -= taken;
		}
	}
}

/**
 * Does what streamOf does, over one WebSocket. Only gaps and the ends of batches have a cursor (R3406).
 * @param {Relay} relay @param {Json} subscription @param {Retry} retry @param {AbortSignal} signal
 */
async function* socketOf(relay, subscription, retry, signal) {
	const connection = await Connection.open(relay, "token", "observe", signal, retry.stretch);
	const inbox = new Inbox(connection, subscription);
	const conversation = connection.converse({}, signal, (message, text) => inbox.receive(message, text));
	const ending = conversation.catch((error) => error).finally(() => inbox.end());
	for await (const block of inbox.blocks()) {
		signal.throwIfAborted();
		yield block;
	}
	const why = await ending;
	retry.stretch = Math.min(connection.stretch * (why instanceof Disconnect && why.wasSilent ? 2 : 1), 256);
	if (why instanceof Disconnect && inbox.isClosing) await retry.pause(why.wait, signal);
	else if (why !== "full") throw why;
}

/** @param {Relay} relay @param {api.FollowOptions} options @param {AbortController} call @returns {AsyncGenerator<api.Item, void, void>} */
export async function* itemsOf(relay, { filter, cursor = "now", delay, showFleet, compress, transport = "sse" }, call) {
	demand(isName(cursor), 'cursor must be "now", "start" or an item\'s cursor');
	demand(delay === undefined || delay === 0 || isPositive(delay), "delay must be a number of milliseconds");
	demand(transport === "sse" || transport === "websocket", 'transport must be "sse" or "websocket"');
	const open = transport === "sse" ? streamOf : socketOf;
	const subscription = {
		filter: filter && JSON.parse(stringify(filter)), // the caller may change its own
		delay: delay === undefined ? undefined : `${Math.floor(delay)}ms`,
		show_fleet: showFleet ? true : undefined,
		compress: transport === "sse" ? compress : undefined, // a WebSocket negotiates that by itself
	};
	const retry = new Retry(relay);
	const seen = new Recent(16_384);
	let hasOpened = false;
	const contact = new Deadline(relay.timeout, () => call.abort(retry.failure()));
	onAbort(call.signal, () => contact.clear());
	for (;;) {
		try {
			for await (const { event: name, data, id } of open(relay, { ...subscription, cursor }, retry, call.signal)) {
				if (id) {
					cursor = id;
					hasOpened = true;
					contact.clear();
					retry.succeeded();
					relay.hasAnswered = true;
				}
				if (data === undefined) continue;
				const event = parse(data);
				if (!event) throw new SluiceError("refused", "the stream has a message that is not a JSON object");
				if (name === "gap") yield { gap: event.reason, cursor };
				const fleet = showFleet ? event.sluicefleet : undefined;
				const identity = { source: [fleet, event.source], id: event.id };
				if (name !== undefined || seen.get(identity)) continue;
				seen.set(identity, true);
				yield { event: /** @type {api.Event} */ (event), ...(showFleet && { fleet }), cursor };
			}
		} catch (error) {
			// Once a stream has opened, this is an outage: an upgrade may not have reached every node.
			if (error instanceof NoFleets && !hasOpened) throw new SluiceError("refused", error.message, "unsupported");
			await retry.after(error, call.signal);
		}
	}
}
