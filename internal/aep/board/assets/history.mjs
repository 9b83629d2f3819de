// The events of the session on show. It subscribes first and then reads the
// latest page, so that nothing falls between the two.

import { sessionEvents } from "./api.mjs";
import { send } from "./link.mjs";
import { repaint } from "./paint.mjs";
import { isPiece } from "./pieces.mjs";
import { hasNamesake } from "./rows.mjs";
import { eventKey, placeKey } from "./wire.mjs";

/** @import {AgentEvent, Place} from "./wire.mjs" */

/**
 * @typedef {object} History
 * @property {Place} place
 * @property {Map<string, AgentEvent>} events
 * @property {AgentEvent[]} [sorted] the same, oldest first, until they change
 * @property {number} laterPieces how many of them are pieces that continue a reply
 * @property {string} [next] names the page before the earliest event
 * @property {boolean} loading
 * @property {boolean} [stale] an event has come during the request
 * @property {boolean} [full] earlier events do not fit
 * @property {boolean} [incomplete] earlier events are gone (R1241)
 * @property {string} error
 */

export const subscription = "session";
const pageSize = 200;
const maxEvents = 5000;
const maxPieces = 20_000;
const piecesPageSize = 1000;
const maxPiecesPages = 10;
const liveDelay = 150;

/** @type {History | undefined} */
export let past;

/** Follows a session, or none. @param {Place | undefined} place */
export function follow(place) {
	if ((place && placeKey(place)) === (past && placeKey(past.place))) return;
	past = place && { place, events: new Map(), laterPieces: 0, loading: true, error: "" };
	subscribe();
}

export function subscribe() {
	send(past ? { type: "subscribe", id: subscription, filter: { session: past.place.session } } : { type: "unsubscribe", id: subscription });
}

/** Takes any event, and keeps it if it belongs to the session. @param {AgentEvent} event */
export function noteEvent(event) {
	if (!past || event.session !== past.place.session || event.seq === undefined) return;
	if (!hasNamesake(past.place)) add(past, [event]);
	else if (past.loading) past.stale = true;
	else void load(); // only a request can name the fleet
}

/** Reads the latest page, or the one that page names. @param {string} [page] */
export async function load(page) {
	const h = past;
	if (!h) return;
	Object.assign(h, { loading: true, stale: false, error: "" });
	const before = new Set(h.events.keys());
	try {
		const { events, next, incomplete } = await sessionEvents(h.place, { last: String(pageSize), ...(page && { page }) });
		const joinsUp = events.length > 0 && before.has(eventKey(events[0]));
		if (!page && !joinsUp && next) for (const key of before) remove(h, key); // or a gap would go unnoticed
		if (page || !joinsUp) Object.assign(h, { next, incomplete, full: false });
		add(h, events);
		if ((page || !joinsUp) && events.some(isPiece)) await readPastPieces(h, events);
	} catch (error) {
		h.error = error instanceof Error ? error.message : String(error);
	}
	h.loading = false;
	repaint();
	if (h.stale && h === past) void load();
}

/** Reads earlier pages until the events that are not pieces would fill one (R3422). @param {History} h @param {AgentEvent[]} first */
async function readPastPieces(h, first) {
	let others = first.filter((event) => !isPiece(event)).length;
	for (let pages = 0; pages < maxPiecesPages && others < pageSize; pages++) {
		if (!h.next || h.full || h !== past) return;
		const { events, next, incomplete } = await sessionEvents(h.place, { last: String(piecesPageSize), page: h.next });
		Object.assign(h, { next, incomplete });
		add(h, events);
		others += events.filter((event) => !isPiece(event)).length;
	}
}

/** A reply's first piece counts as an ordinary event, because it holds the reply's place. @param {AgentEvent} event */
const isLaterPiece = (event) => isPiece(event) && event.data?.index !== 0;

/** @param {History} h @param {string} key */
function remove(h, key) {
	const event = h.events.get(key);
	if (event && isLaterPiece(event)) h.laterPieces--;
	h.events.delete(key);
	h.sorted = undefined;
}

/** @param {History} h @param {AgentEvent[]} events */
function add(h, events) {
	for (const event of events) {
		const key = eventKey(event);
		const known = h.events.get(key);
		if (known && isLaterPiece(known)) h.laterPieces--;
		h.events.set(key, event);
		if (isLaterPiece(event)) h.laterPieces++;
	}
	h.sorted = undefined;
	if (h.laterPieces > maxPieces) {
		const oldest = inOrder(h).filter(isLaterPiece).slice(0, h.laterPieces - maxPieces + piecesPageSize);
		for (const event of oldest) remove(h, eventKey(event));
	}
	if (h.events.size - h.laterPieces > maxEvents) {
		for (const event of inOrder(h)) {
			if (h.events.size - h.laterPieces <= maxEvents - pageSize) break;
			remove(h, eventKey(event));
		}
		h.full = true;
	}
	repaint(liveDelay);
}

/** Orders a session's events (R162). @param {AgentEvent} a @param {AgentEvent} b */
export const byPosition = (a, b) => (a.epoch ?? 0) - (b.epoch ?? 0) || (a.seq ?? 0) - (b.seq ?? 0);

/** Returns the events, oldest first. @param {History} h */
export function inOrder(h) {
	return (h.sorted ??= [...h.events.values()].sort(byPosition));
}
