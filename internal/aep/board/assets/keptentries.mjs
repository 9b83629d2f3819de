// Reads the kept questions of the session on show, as entries for its conversation (R5081).
// Their events are in their own sessions, which are read again when their rows change.

import { newPace, sessionEvents, sessionPage } from "./api.mjs";
import { fold } from "./entries.mjs";
import { keptOf } from "./kept.mjs";
import { repaint } from "./paint.mjs";
import { persistently } from "./retry.mjs";
import { relay, rows } from "./rows.mjs";
import { isKept, keyOf, placeKey } from "./wire.mjs";

/** @import {Entry} from "./entries.mjs" */
/** @import {AgentEvent, Place, Row} from "./wire.mjs" */

/**
 * @typedef {object} Known One kept question.
 * @property {Row} row as it was first seen
 * @property {string} [version] of its row, when the latest read began
 * @property {boolean} [isReading]
 * @property {boolean} [hasFailed] the latest read has failed for good
 * @property {Entry} [entry] of its present round
 * @property {(string | undefined)[]} [ids] of its rounds' requests
 */

/**
 * @typedef {object} Reading
 * @property {Place} place
 * @property {Map<string, Known>} known by the question's session, oldest first
 * @property {Entry[]} entries oldest first. Any change replaces it.
 * @property {boolean} [hasMore] the session has earlier questions than these
 */

const maxQuestions = 20;

/** @type {Reading | undefined} */
let reading;

/** Returns the entries of a session's latest kept questions. @param {Place} place the same object while it is on show */
export function keptEntries(place) {
	if (reading?.place !== place) {
		reading = { place, known: new Map(), entries: [] };
		void findEarlier(reading);
	}
	learn(reading, keptOf(place));
	for (const question of reading.known.values()) {
		const row = rows.get(placeKey(question.row));
		const version = keyOf(row?.state, row?.since, row?.questions?.[0]?.id);
		if (question.isReading || question.version === version) continue;
		question.version = version;
		void read(reading, question);
	}
	return reading.entries;
}

/** Says what those entries lack, if anything. */
export function keptNote() {
	if (!reading) return "";
	if ([...reading.known.values()].some(({ hasFailed }) => hasFailed)) return "A kept question could not be read.";
	return reading.hasMore ? "Only the latest kept questions are shown here." : "";
}

/**
 * Reports whether an address leads to a request. It may name a kept question by its own session, or by any of its rounds.
 * @param {AgentEvent} event @param {string} session the address's @param {string} question likewise
 */
export function isLinked({ id, session: own = "", cause }, session, question) {
	if (id === question) return true;
	return isKept(own) && (own === session || [own, cause, ...reading?.known.get(own)?.ids ?? []].includes(question));
}

/** Puts each kept question among a session's own entries, by its time. @param {Entry[]} own @param {Entry[]} kept oldest first */
export function interleaved(own, kept) {
	const all = [...own];
	for (const entry of kept) {
		const time = Date.parse(entry.event.time);
		all.splice(all.findLastIndex(({ event }) => Date.parse(event.time) <= time) + 1, 0, entry);
	}
	return all;
}

/** Breaks ties by name, so that the same questions stay at each redraw. @param {Known} a @param {Known} b */
const byAge = ({ row: a }, { row: b }) => Date.parse(a.started ?? "") - Date.parse(b.started ?? "") || (a.session < b.session ? -1 : 1);

/** Adds questions, and keeps the latest. @param {Reading} into @param {Row[]} found */
function learn(into, found) {
	const fresh = found.filter(({ session }) => !into.known.has(session)).map((row) => ({ row }));
	if (fresh.length === 0) return;
	const all = [...into.known.values(), ...fresh].sort(byAge);
	into.hasMore ||= all.length > maxQuestions;
	into.known = new Map(all.slice(-maxQuestions).map((question) => [question.row.session, question]));
}

/** Finds the questions that no longer have a row. No filter can name a session with a star (R216). @param {Reading} into */
async function findEarlier(into) {
	const { session, fleet } = into.place;
	if (session.includes("*") || isKept(session)) return;
	const list = () => sessionPage("", newPace(), { sluiceasker: session });
	const page = await persistently(list, () => reading === into).catch(() => undefined); // the conversation shows such a failure
	if (!page?.sessions.length) return;
	// A grant has one fleet, which an address need not name.
	learn(into, page.sessions.filter((row) => isKept(row.session) && (row.fleet === fleet || !relay.readsAllFleets)));
	into.hasMore ||= page.next !== undefined;
	repaint();
}

/** @param {Reading} into @param {Known} question */
async function read(into, question) {
	question.isReading = true;
	const request = () => sessionEvents(question.row, { filter: JSON.stringify({ type: "attention.*" }), fresh: "1" });
	const page = await persistently(request, () => reading === into).catch(() => undefined);
	question.isReading = false;
	question.hasFailed = !page;
	const rounds = fold(page?.events ?? []).filter(({ kind }) => kind === "asked");
	question.entry = rounds.at(-1);
	question.ids = rounds.flatMap(({ event }) => [event.id, event.cause]);
	into.entries = [...into.known.values()].flatMap(({ entry }) => entry ?? []);
	repaint();
}
