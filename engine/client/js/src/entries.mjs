// The entries of the outbox, and their order (R4090).

import { demand } from "./errors.mjs";
import { isCommand } from "./events.mjs";
import { bytesOf, isName, MiB, stringify } from "./values.mjs";

/** @import { SluiceError } from "./errors.mjs" */
/** @import { Json } from "./values.mjs" */

/**
 * @typedef {object} Entry The text of an event or a release, and its place in the queue.
 * @property {string} id
 * @property {string} type
 * @property {string} text
 * @property {number} size
 * @property {unknown} session
 * @property {boolean} goesAhead a person or a command waits for it (R4090)
 * @property {number} ticket counts the entries in the order in which they were queued
 * @property {number} queuedAt
 * @property {boolean} [isQueued]
 * @property {number} [oversized] how often a socket was closed with 1009 while it alone was under way
 * @property {(refusal?: SluiceError) => void} [settled]
 */

/** @param {Json} event @returns {Entry} */
export function entryOf(event, text = stringify(event)) {
	const { id, type, session } = event;
	demand(isName(id) && isName(type) && type.includes("."), "an event needs an id, and a type with a dot");
	demand(!isCommand(type), `${type} is a command: send it with command()`);
	const size = Math.max(bytesOf(text), 256);
	demand(size <= MiB, `the event ${type} has ${size} bytes, and the limit is 1 MiB`);
	const goesAhead = /^(attention\.(requested|answered|resolved|timeout)|control\.(accepted|rejected))$/.test(type);
	return { id, type, text, size, session, goesAhead, ticket: 0, queuedAt: 0 };
}

/** @param {string} session @returns {Entry} */
export function releaseOf(session, goesAhead = false) {
	const text = JSON.stringify({ type: "release", session });
	return { id: "", type: "release", text, size: text.length, session, goesAhead, ticket: 0, queuedAt: 0 };
}

/** @param {Entry} entry */
export const isEvent = ({ type }) => type !== "release";

/**
 * Returns entries in the order in which to write them (R4090). One that goes ahead takes its session's earlier entries along.
 * The fewer bytes those are, the sooner it goes, so that no question waits for the backlog of another.
 * @param {Entry[]} entries
 */
export function prioritized(entries) {
	/** @type {Map<unknown, {bytes: number, before: Entry[]}>} by session */
	const backlogs = new Map();
	/** @type {Map<Entry, number>} */
	const ranks = new Map();
	/** @type {Entry[]} */
	const freeReleases = [];
	let overtaking = 0;
	for (const entry of entries) {
		const backlog = backlogs.get(entry.session) ?? { bytes: 0, before: [] };
		backlogs.set(entry.session, backlog);
		if (!isEvent(entry) && backlog.bytes === 0) freeReleases.push(entry);
		backlog.bytes += entry.size;
		backlog.before.push(entry);
		if (!entry.goesAhead) continue;
		overtaking++;
		for (const each of backlog.before.splice(0)) ranks.set(each, backlog.bytes);
	}
	// A session that goes ahead may need the claim that a release frees (R3354).
	for (const release of freeReleases.slice(0, overtaking)) ranks.set(release, 0);
	const ahead = [...ranks].sort(([, a], [, b]) => a - b).map(([entry]) => entry);
	return ahead.concat(entries.filter((entry) => !ranks.has(entry)));
}

/** A question's claim must outlast twice as many newer ones: those that it passes, and those until it is repeated. */
export const claimsPerRepeat = 4000;
