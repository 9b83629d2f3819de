// The events of the session on show. It subscribes first and then reads the
// latest page, so that nothing falls between the two.

import { sessionEvents } from "./api.mjs";
import { send } from "./link.mjs";
import { repaint } from "./paint.mjs";
import { hasNamesake } from "./rows.mjs";
import { eventKey, placeKey } from "./wire.mjs";

/** @import {AgentEvent, Place} from "./wire.mjs" */

/**
 * @typedef {object} History
 * @property {Place} place
 * @property {Map<string, AgentEvent>} events
 * @property {AgentEvent[]} [sorted] the same, oldest first, until they change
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
const liveDelay = 150;

/** @type {History | undefined} */
export let past;

/** Follows a session, or none. @param {Place | undefined} place */
export function follow(place) {
	if ((place && placeKey(place)) === (past && placeKey(past.place))) return;
	past = place && { place, events: new Map(), loading: true, error: "" };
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
		if (!page && !joinsUp && next) for (const key of before) h.events.delete(key); // or a gap would go unnoticed
		if (page || !joinsUp) Object.assign(h, { next, incomplete, full: false });
		add(h, events);
	} catch (error) {
		h.error = error instanceof Error ? error.message : String(error);
	}
	h.loading = false;
	repaint();
	if (h.stale && h === past) void load();
}

/** @param {History} h @param {AgentEvent[]} events */
function add(h, events) {
	for (const event of events) h.events.set(eventKey(event), event);
	h.sorted = undefined;
	if (h.events.size > maxEvents) {
		for (const event of inOrder(h).splice(0, h.events.size - maxEvents + pageSize)) h.events.delete(eventKey(event));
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
