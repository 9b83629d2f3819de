// A follow of named sessions, which may begin with recent events and change while it runs (R4900 to R4903).

import { demand } from "./errors.mjs";
import { readsOf } from "./feed.mjs";
import { Pane } from "./pane.mjs";
import { deferred, onAbort, sleep } from "./time.mjs";
import { isID, stringify } from "./values.mjs";

/** @import * as api from "../client.mjs" */
/** @import { EventFeed } from "./follow.mjs" */
/** @import { Arrival } from "./pane.mjs" */
/** @import { Relay } from "./relay.mjs" */
/** @import { Json } from "./values.mjs" */

/** While a session holds so many events back, the stream is not read. */
const maxHeld = 1000;
/** Of a filter in a URL. A longer one would make the relay refuse the stream of all sessions. */
const maxFilterLength = 64 * 1024;

/** @param {unknown} last */
export function checkLast(last) {
	demand(last === undefined || (Number.isInteger(last) && Number(last) >= 0 && Number(last) <= 10_000), "last must be a whole number from 0 to 10,000");
}

/** Returns the fleet that a call names, or "" for any. @param {{fleet?: string}} options @param {boolean} showFleet the follow's */
export function fleetOf(options, showFleet) {
	if (!("fleet" in options)) return "";
	// Taken as any fleet, a row's missing one would show other customers' sessions.
	demand(isID(options.fleet), 'fleet must be a name; a row without one is in the fleet "default"');
	demand(showFleet, "fleet needs a follow with showFleet");
	return options.fleet;
}

/** @param {unknown} session @param {string} fleet "" for any */
const keyOf = (session, fleet) => `${fleet.length} ${fleet}${session}`;

/**
 * The stream reconnects from its cursor at once after a change, while the pages are read. Only an added session's own
 * events wait for its page. That page is fresh and requested later, so it ends at that cursor or beyond.
 */
export class Panes {
	#relay;
	#feed;
	#signal;
	#filter;
	/** @type {Map<string, Pane>} by fleet and session */
	#panes = new Map();
	/** @type {Set<unknown>} the names of their sessions */
	#names;
	/** @type {Set<Pane>} those that hold events back */
	#waiting = new Set();
	#openings = 0;
	/** @type {{item: api.Item | api.RecentItem, pane?: Pane}[]} what the caller has not taken */
	#queue = [];
	/** @type {Promise<unknown> | undefined} set while a page is read whose cursor the stream will start from */
	#anchor;
	/** @type {{call: AbortController, reads: AsyncGenerator<Iterable<unknown>>, isReading: boolean} | undefined} */
	#stream;
	#hasChanged = false;
	/** @type {{error: unknown} | undefined} */
	#failure;
	#change = deferred();

	/**
	 * @param {Relay} relay @param {EventFeed} feed
	 * @param {{sessions: string[], fleet: string, last: number}} list fleet and last are for the only session @param {AbortSignal} signal must abort in the end
	 */
	constructor(relay, feed, { sessions, fleet, last }, signal) {
		this.#relay = relay;
		this.#feed = feed;
		this.#signal = signal;
		this.#filter = feed.filter ?? {};
		this.#names = new Set(sessions);
		feed.openingOf = (...place) => this.#paneOf(...place)?.opening ?? 0;
		for (const session of sessions) this.#panes.set(keyOf(session, fleet), new Pane(relay, session, fleet, this.#filter, 0));
		if (last > 0) this.#load([...this.#panes.values()][0], last).catch((error) => this.#fail(error));
		onAbort(signal, () => {
			this.#panes.forEach((pane) => pane.life.abort());
			this.#hangUp();
		});
	}

	/** @param {string} session @param {string} fleet "" for any @param {number} last */
	async add(session, fleet, last) {
		demand(isID(session), "session must be a name of at most 1,024 bytes");
		demand(!session.includes("*"), "no filter can name a session with a star"); // the relay would refuse the stream of all (R216)
		const open = this.#panes.get(keyOf(session, fleet));
		if (open) return open.added;
		const overlaps = fleet === "" ? this.#names.has(session) : this.#panes.has(keyOf(session, ""));
		demand(!overlaps, "a session cannot be in the list both with a fleet and without one");
		const filter = stringify({ ...this.#filter, session: [...new Set(this.#names).add(session)] });
		demand(String(new URLSearchParams({ filter })).length <= maxFilterLength, "this follow has no room for another session's name");
		const pane = new Pane(this.#relay, session, fleet, this.#filter, ++this.#openings);
		this.#panes.set(keyOf(session, fleet), pane);
		this.#noteChange();
		pane.added = this.#load(pane, last).catch((error) => {
			this.remove(session, fleet);
			throw error;
		});
		return pane.added;
	}

	/** @param {string} session @param {string} fleet as it was added */
	remove(session, fleet) {
		const pane = this.#panes.get(keyOf(session, fleet));
		if (!pane) return;
		pane.life.abort();
		this.#panes.delete(keyOf(session, fleet));
		this.#waiting.delete(pane);
		if (this.#panes.size === 0) this.#feed.cursor = "now"; // nobody needs what comes until the next add
		this.#noteChange();
	}

	/** Does what readsOf does. @param {unknown} transport */
	async *reads(transport) {
		for (;;) {
			this.#signal.throwIfAborted();
			if (this.#queue.length > 0) {
				yield this.#drain();
			} else if (this.#failure) {
				throw this.#failure.error;
			} else if (this.#hasChanged) {
				await sleep(0, this.#signal); // the changes of one tick share a reconnect
				this.#hasChanged = false;
			} else {
				this.#change = deferred();
				this.#read(transport);
				await this.#change.promise;
			}
		}
	}

	*#drain() {
		for (const { item, pane } of this.#queue.splice(0)) {
			if (!pane?.life.signal.aborted) yield item;
		}
	}

	/** Returns the pane that gets an event. @param {unknown} session @param {string} fleet "" unless the relay has named it */
	#paneOf(session, fleet) {
		return this.#panes.get(keyOf(session, "")) ?? this.#panes.get(keyOf(session, fleet));
	}

	#noteChange() {
		this.#names = new Set([...this.#panes.values()].map(({ session }) => session));
		this.#feed.filter = { ...this.#filter, session: [...this.#names] };
		this.#hasChanged = true;
		this.#hangUp();
	}

	#hangUp() {
		this.#stream?.call.abort();
		this.#stream = undefined;
		this.#change.resolve();
	}

	/** @param {unknown} error */
	#fail(error) {
		this.#failure ??= { error };
		this.#change.resolve();
	}

	/** Starts the stream's next read, if one is due. @param {unknown} transport */
	#read(transport) {
		const isFull = [...this.#waiting].some(({ held = [] }) => held.length >= maxHeld);
		const lacksCursor = this.#feed.cursor === "now" && this.#waiting.size > 0;
		if (this.#panes.size === 0 || lacksCursor || isFull || this.#stream?.isReading) return;
		if (!this.#stream) {
			const call = new AbortController();
			this.#stream = { call, reads: readsOf(this.#relay, this.#feed, transport, call), isReading: false };
		}
		const stream = this.#stream;
		stream.isReading = true;
		stream.reads.next().then(({ value }) => {
			if (stream !== this.#stream) return;
			stream.isReading = false;
			for (const item of value) this.#route(item);
			this.#change.resolve();
		}).catch((error) => stream === this.#stream && this.#fail(error));
	}

	/** @param {api.Item} item the feed's latest */
	#route(item) {
		if (!item.event) this.#panes.forEach((pane) => pane.passPage());
		if (item.gap === "restored") this.#panes.forEach((pane) => pane.forgetLog());
		if (!item.event || !this.#names.has(item.event.session)) return this.#push(item);
		const pane = this.#paneOf(item.event.session, this.#feed.fleet);
		if (!pane) return; // it is another fleet's
		const arrival = { event: item.event, fleet: this.#feed.fleet };
		if (pane.held) return void pane.held.push(arrival);
		const verdict = pane.judge(arrival);
		if (verdict === "new") this.#push(item, pane);
		if (verdict === "new" || verdict === "old") return;
		this.#hold(pane, [arrival]);
		this.#release(pane).catch((error) => this.#fail(error));
	}

	/** A cursor would pass the events that are held back. @param {api.Item | api.RecentItem} item @param {Pane} [pane] */
	#push(item, pane) {
		if (this.#waiting.size > 0) delete item.cursor;
		this.#queue.push({ item, pane });
		this.#change.resolve();
	}

	/** @param {Pane} pane @param {Arrival[]} arrivals */
	#hold(pane, arrivals) {
		pane.held = arrivals;
		this.#waiting.add(pane);
	}

	/** Judges the events that a pane has held back. @param {Pane} pane */
	async #release(pane) {
		const held = pane.held ?? [];
		let asked = 0; // so many had arrived when the relay was last asked
		for (let i = 0; i < held.length && !pane.life.signal.aborted; i++) {
			if (i >= asked && pane.judge(held[i]) === "unknown") {
				asked = held.length;
				await pane.findFirstLater();
			}
			while (pane.judge(held[i]) === "late") await pane.readEarlierPage();
			if (pane.judge(held[i]) === "new") this.#push(this.#feed.itemOf(held[i].event, held[i].fleet), pane);
		}
		pane.held = undefined;
		this.#waiting.delete(pane);
		this.#change.resolve();
	}

	/** Reads and queues a pane's page. It fails only while the pane is wanted. @param {Pane} pane @param {number} last */
	async #load(pane, last) {
		this.#hold(pane, []);
		// Without a running cursor, one page provides it. Another that was read at the same time might end before it.
		while (this.#feed.cursor === "now" && this.#anchor) await this.#anchor;
		const isAnchor = this.#feed.cursor === "now";
		const anchor = deferred();
		if (isAnchor) this.#anchor = anchor.promise;
		try {
			const page = await pane.readPage(Math.max(last, 1));
			pane.life.signal.throwIfAborted();
			const items = last > 0 ? this.#itemsOf(page, pane) : [];
			if (isAnchor) {
				this.#feed.cursor = page.cursor;
				this.#waiting.delete(pane);
				pane.passPage();
				Object.assign(items.at(-1) ?? {}, { cursor: page.cursor });
			}
			for (const item of items) this.#push(item, pane);
			this.#release(pane).catch((error) => this.#fail(error));
		} catch (error) {
			if (!pane.life.signal.aborted) throw error;
		} finally {
			if (isAnchor) this.#anchor = undefined;
			anchor.resolve();
		}
	}

	/** @param {Json} page @param {Pane} pane @returns {api.RecentItem[]} */
	#itemsOf(page, { session, fleet }) {
		const items = page.events.map((/** @type {Json} */ event) => this.#feed.itemOf(event, fleet));
		return page.other_fleets ? [{ gap: "other-fleets", session }, ...items] : items;
	}
}
