// Following events (R2763).

import { demand } from "./errors.mjs";
import { Unsupported } from "./failures.mjs";
import { messageOf } from "./feed.mjs";
import { refusalOf } from "./inbox.mjs";
import { filterOf } from "./options.mjs";
import { maxRepeatDistance, Recent } from "./recent.mjs";
import { isName, isPositive, stringify } from "./values.mjs";

/** @import * as api from "../client.mjs" */
/** @import { Connection } from "./connection.mjs" */
/** @import { Block } from "./feed.mjs" */
/** @import { Json } from "./values.mjs" */

/** The relay has not confirmed that it names fleets, so it would pass on what publishers claim (R2808). */
const noFleets = () => new Unsupported("this relay cannot name each event's fleet");

/** The Feed of follow. */
export class EventFeed {
	/** Where the next stream starts. */
	cursor;
	filter;
	/** Of the latest event that take has yielded, or "" unless the relay has named it. */
	fleet = "";
	hasOpened = false;
	/** Tells the times apart that a session was added, so that its events are no repeats the next time. @type {(session: unknown, fleet: string) => number} */
	openingOf = () => 0;
	#delay;
	#showFleet;
	/** Whether the relay names fleets on this connection. */
	#hasFleets = false;
	#compress;
	/** @type {Recent<boolean>} */
	#seen = new Recent(maxRepeatDistance);

	/** @param {api.FollowOptions} options */
	constructor({ filter, cursor = "now", delay, showFleet, compress }) {
		demand(isName(cursor), 'cursor must be "now", "start" or an item\'s cursor');
		demand(delay === undefined || delay === 0 || isPositive(delay), "delay must be a number of milliseconds");
		this.cursor = cursor;
		this.filter = filterOf(filter);
		this.#delay = delay === undefined ? undefined : `${Math.floor(delay)}ms`;
		this.#showFleet = Boolean(showFleet);
		this.#compress = compress; // a WebSocket negotiates that by itself
	}

	/** @param {number} heartbeat */
	path(heartbeat) {
		const query = new URLSearchParams({ cursor: this.cursor, heartbeat_ms: String(heartbeat) });
		if (this.filter !== undefined) query.set("filter", stringify(this.filter));
		if (this.#delay !== undefined) query.set("delay", this.#delay);
		query.set("show_fleet", this.#showFleet ? "1" : "auto");
		if (this.#compress) query.set("compress", "1"); // fetch inflates
		return `/stream?${query}`;
	}

	/** @param {Headers} headers */
	lackOf(headers) {
		const isStream = headers.get("Content-Type")?.startsWith("text/event-stream");
		this.#hasFleets = headers.get("Sluice-Show-Fleet") === "1";
		return isStream && this.#showFleet && !this.#hasFleets ? noFleets() : undefined;
	}

	/**
	 * Only gaps and the ends of batches have a cursor (R3406).
	 * @param {Connection} connection @returns {(message: Json) => Block | void}
	 */
	listen(connection) {
		let isSubscribed = false;
		return (message) => {
			const { type, cursor } = message;
			if (!isSubscribed) isSubscribed = this.#subscribe(connection, message);
			else if (type === "cursor") return { id: cursor };
			else if (type === "gap") return { event: "gap", data: message, id: cursor };
			else if (type?.includes(".")) return { data: message, precedesCursor: true };
		};
	}

	/** Reports whether the message confirms the subscription. @param {Connection} connection @param {Json} message */
	#subscribe(connection, message) {
		const request = { type: "subscribe", id: "follow", filter: this.filter, delay: this.#delay, show_fleet: this.#showFleet || "auto", cursor: this.cursor };
		if (message.type === "hello") connection.send(JSON.stringify(request));
		if (message.type === "error") throw refusalOf(message, "the subscription");
		if (message.type !== "subscribed") return false;
		this.#hasFleets = message.show_fleet === true;
		if (this.#showFleet && !this.#hasFleets) throw noFleets();
		return true;
	}

	/** @param {Block[]} blocks @param {() => void} onConnected @returns {Generator<api.Item, void, void>} */
	*take(blocks, onConnected) {
		if (blocks.some(({ id }) => id)) onConnected();
		for (const { event: name, data, id } of blocks) {
			if (id) this.cursor = id;
			if (data === undefined) continue;
			const cursor = this.cursor;
			const event = /** @type {api.Event & Json} */ (messageOf(data));
			if (name === "gap") yield { gap: /** @type {string} */ (event.reason), cursor };
			if (name !== undefined) continue;
			const fleet = this.#hasFleets ? /** @type {string} */ (event.sluicefleet) : "";
			if (this.#hasFleets && !this.#showFleet) delete event.sluicefleet;
			if (this.#isRepeat(event, fleet)) continue;
			this.fleet = fleet;
			yield this.#showFleet ? { event, fleet, cursor } : { event, cursor };
		}
	}

	/** Returns an item without a cursor. @param {Json} given @param {string} fleet @returns {api.RecentItem} */
	itemOf(given, fleet) {
		const event = /** @type {api.Event} */ (given);
		return this.#showFleet ? { event: Object.assign(event, { sluicefleet: fleet }), fleet } : { event };
	}

	/** Remembers an event, and reports whether it has come before (R4871). @param {Json} event @param {string} fleet "" unless the relay has named it */
	#isRepeat({ session, source, id }, fleet) {
		const opening = this.openingOf(session, fleet);
		const cameUnnamed = fleet !== "" && this.#seen.get({ source: ["", session, opening, source], id });
		return cameUnnamed || !this.#seen.add({ source: [fleet, session, opening, source], id }, true);
	}
}
