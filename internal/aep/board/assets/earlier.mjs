// The sessions that no longer have a row, by day (R2871). They are read from the
// relay's history, a page at a time, until enough of them match the search.

import { newPace, sessionPage } from "./api.mjs";
import { find, setText } from "./dom.mjs";
import { paintNow, repaint } from "./paint.mjs";
import { waitAfter } from "./retry.mjs";
import { relay, rows } from "./rows.mjs";
import { paired } from "./pairs.mjs";
import { placeKey } from "./wire.mjs";
import { number } from "./words.mjs";

/** @import {Pace} from "./api.mjs" */
/** @import {Row} from "./wire.mjs" */

/**
 * @typedef {object} Reading
 * @property {Map<string, Row>} found by placeKey, the latest first
 * @property {string} [next] names the next page: empty for the first, and missing after the last
 * @property {Pace} pace
 * @property {number} wanted how many sessions to show
 * @property {boolean} [isLoading]
 * @property {boolean} [incomplete]
 * @property {string} [error]
 * @property {number} failures in a row
 * @property {number} dueAt when the next page may be read
 */

const step = 50;
const maxSessions = 5000;
// The relay's list also has every session that has a row, at about 1 KB each.
// With more rows than this, a search reads it only on request.
const maxRowsToSearch = 500;
const dayFormat = new Intl.DateTimeFormat("en", { weekday: "long", month: "short", day: "numeric", year: "numeric" });

/** Whether the user has asked for the list. */
export let isEarlierOpen = false;
/** @type {number | undefined} how many rows there were when the search began */
let rowsAtSearch;
/** @type {Reading | undefined} It is dropped with the list, so that the next one is up to date. */
let reading;

/** @param {Reading} into */
async function readOn(into) {
	into.isLoading = true;
	try {
		const { sessions, next, incomplete } = await sessionPage(into.next ?? "", into.pace);
		for (const { last_event: last, ...row } of sessions) {
			if (!rows.has(placeKey(row))) into.found.set(placeKey(row), { ...row, since: row.since ?? last?.time ?? "", questions: undefined });
		}
		into.next = next;
		into.incomplete ||= incomplete;
		into.error = "";
		into.failures = 0;
	} catch (error) {
		into.failures++;
		into.dueAt = performance.now() + waitAfter(error, into.failures);
		into.error = error instanceof Error ? error.message : String(error);
	}
	into.isLoading = false;
	repaint();
}

/** @param {Reading} of @param {number} matches */
function noteOf({ found, next, wanted, error, dueAt, incomplete }, matches) {
	if (error) return `The earlier sessions could not be read: ${error}.${dueAt === Infinity ? "" : " Trying again…"}`;
	if (matches > wanted) return "";
	if (found.size >= maxSessions) return `The board reads only the latest ${number(maxSessions)}. For more, run sluice sessions --since.`;
	if (next !== undefined) return "Loading…";
	if (incomplete) return "The relay no longer holds all earlier sessions.";
	if (matches) return "";
	return found.size ? "No earlier session matches." : "The relay holds no earlier sessions.";
}

/** Draws all but the sessions, and returns those under the names of their days. @param {(row: Row) => boolean} matches @param {boolean} isSearching */
export function earlierDays(matches, isSearching) {
	rowsAtSearch = isSearching ? rowsAtSearch ?? rows.size : undefined;
	const isSearched = rowsAtSearch !== undefined && rowsAtSearch <= maxRowsToSearch;
	const isShown = isEarlierOpen || isSearched;
	/** @type {Map<string, Row[]>} */
	const days = new Map();
	find("#past").hidden = !isShown;
	find("#past-toggle").hidden = isSearched;
	setText(find("#past-toggle"), isEarlierOpen ? "Hide earlier sessions" : "Show earlier sessions");
	reading = isShown ? reading ?? { found: new Map(), next: "", pace: newPace(), wanted: step, failures: 0, dueAt: 0 } : undefined;
	if (!reading) return days;

	const found = [...paired(reading.found)].filter(([key, row]) => !rows.has(key) && matches(row)).map(([, row]) => row);
	const mayRead = relay.live && !reading.isLoading && performance.now() >= reading.dueAt && reading.next !== undefined && reading.found.size < maxSessions;
	if (mayRead && found.length <= reading.wanted) void readOn(reading);
	setText(find("#past-note"), noteOf(reading, found.length));
	find("#past-more").hidden = !reading.error && found.length <= reading.wanted;
	setText(find("#past-more"), reading.error ? "Try again" : "Show more");
	for (const row of found.slice(0, reading.wanted)) {
		const time = Date.parse(row.since);
		const day = time ? dayFormat.format(time) : "Unknown day";
		days.set(day, [...days.get(day) ?? [], row]);
	}
	return days;
}

function toggle() {
	isEarlierOpen = !isEarlierOpen;
	paintNow();
	if (isEarlierOpen) find("#past-title").focus();
}
find("#past-toggle").onclick = toggle;
find("#empty-past").onclick = toggle;
find("#past-more").onclick = () => {
	if (!reading) return;
	reading.wanted += step;
	reading.error = "";
	reading.dueAt = 0;
	repaint();
};
