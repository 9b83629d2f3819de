// The sessions that no longer have a row, by day (R2871). They are read from the
// relay's history, a page at a time, until enough of them match the search.

import { newPace, sessionPage } from "./api.mjs";
import { find, setText } from "./dom.mjs";
import { underAskers } from "./kept.mjs";
import { paintNow, repaint } from "./paint.mjs";
import { persistently, waitAfter } from "./retry.mjs";
import { relay, rows } from "./rows.mjs";
import { listed, paired } from "./pairs.mjs";
import { placeKey, reportedSuffix } from "./wire.mjs";
import { dayOf, number } from "./words.mjs";

/** @import {Pace} from "./api.mjs" */
/** @import {AgentEvent, Place, Row} from "./wire.mjs" */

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

/** Whether the user has asked for the list. */
export let isEarlierOpen = false;
/** @type {number | undefined} how many rows there were when the search began */
let rowsAtSearch;
/** @type {Reading | undefined} It is dropped with the list, so that the next one is up to date. */
let reading;
/** @type {{place: Place, row?: Row} | undefined} the session on show, while it has no row */
let opened;

/** @param {Row & {last_event?: AgentEvent | null}} element @returns {Row} */
const asRow = ({ last_event: last, ...row }) => ({ ...row, since: row.since ?? last?.time ?? "", questions: undefined });

/** Asks the relay for one session. No filter can name one with a star (R216). @param {{place: Place, row?: Row}} wanted */
async function lookUp(wanted) {
	const { session } = wanted.place;
	if (session.includes("*")) return;
	const read = () => sessionPage("", newPace(), { session: [session, session + reportedSuffix] });
	const page = await persistently(read, () => opened === wanted).catch(() => undefined); // the conversation shows such a failure
	const found = new Map(page?.sessions.map((row) => [placeKey(row), asRow(row)]));
	wanted.row = rowIn(found, wanted.place);
	repaint();
}

/** @param {Map<string, Row>} found @param {Place} place */
const rowIn = (found, place) => paired(found).get(placeKey(place)) ?? found.get(placeKey(place));

/** Returns what the relay remembers of the session on show, if that has no row. @param {Place} place the same object while it is on show */
export function earlierRow(place) {
	if (rows.has(placeKey(place))) {
		opened = undefined;
	} else if (opened?.place !== place) {
		opened = { place, row: reading && rowIn(reading.found, place) };
		if (!opened.row) void lookUp(opened);
	}
	return opened?.row;
}

/** @param {Reading} into */
async function readOn(into) {
	into.isLoading = true;
	try {
		const { sessions, next, incomplete } = await sessionPage(into.next ?? "", into.pace);
		for (const row of sessions) {
			if (!rows.has(placeKey(row))) into.found.set(placeKey(row), asRow(row));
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

	const found = [...underAskers(paired(reading.found))].filter(([key, row]) => !rows.has(key) && !listed().has(key) && matches(row)).map(([, row]) => row);
	const mayRead = relay.live && !reading.isLoading && performance.now() >= reading.dueAt && reading.next !== undefined && reading.found.size < maxSessions;
	if (mayRead && found.length <= reading.wanted) void readOn(reading);
	setText(find("#past-note"), noteOf(reading, found.length));
	find("#past-more").hidden = !reading.error && found.length <= reading.wanted;
	setText(find("#past-more"), reading.error ? "Try again" : "Show more");
	for (const row of found.slice(0, reading.wanted)) {
		const day = dayOf(row.since);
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
