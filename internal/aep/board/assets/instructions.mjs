// A session's next instruction, which its page and its entry in the inbox share. One that
// was sent stays in the tab until it is delivered, and otherwise returns to the box (R2160).

import { sessionEvents } from "./api.mjs";
import { newCommand, noteEffect } from "./commands.mjs";
import { draftOf, setDraft } from "./drafts.mjs";
import { repaint } from "./paint.mjs";
import { persistently } from "./retry.mjs";
import { keyOf, placeKey, remember, text } from "./wire.mjs";

/** @import {AgentEvent, Place} from "./wire.mjs" */
/** @typedef {Place & {id: string, words: string, isAccepted: boolean}} Sent An instruction without an outcome. id is its command's. */

const sentName = keyOf("sent");
const maxSent = 64;

/** @type {Set<string>} the IDs of those that await their acknowledgement in this document */
const sending = new Set();
/** @type {Map<string, object>} each session's running lookup, by placeKey */
const lookups = new Map();
/** @type {Map<string, Sent>} those that are no longer stored, by ID */
const settled = new Map();

/** @param {Place} place */
const typedName = (place) => keyOf("typed", placeKey(place));

/** @param {Place} place */
const noteName = (place) => keyOf("dropped", placeKey(place));

/** @returns {Sent[]} oldest first */
const allSent = () => JSON.parse(draftOf(sentName) || "[]");

/** @param {Place} place */
const sentTo = (place) => allSent().filter((one) => placeKey(one) === placeKey(place));

/** @param {Sent[]} all */
const keep = (all) => setDraft(sentName, all.length ? JSON.stringify(all.slice(-maxSent)) : "");

/** @param {Sent} sent */
function forget(sent) {
	remember(settled, sent.id, sent, maxSent);
	keep(allSent().filter((one) => one.id !== sent.id));
}

/** Returns the words of the instruction that caused an event, if this tab has sent it. No relay stores a command. @param {AgentEvent} event */
export function sentWords({ cause = "", session }) {
	const sent = settled.get(cause) ?? allSent().find(({ id }) => id === cause);
	return sent && sent.session === session ? sent.words : "";
}

/** Returns an instruction to its box, before what has been typed since. @param {Sent} sent */
function putBack(sent) {
	forget(sent);
	setDraft(typedName(sent), [sent.words, draftOf(typedName(sent))].filter(Boolean).join("\n"));
}

/** @param {Place} place @param {string} words */
function setTyped(place, words) {
	setDraft(typedName(place), words);
	if (!words) setDraft(noteName(place), "");
}

/** @param {AgentEvent | undefined} event */
export const isDrop = (event) => event?.type.endsWith(".instruction.dropped") === true;

/** Says that a session's box has a dropped instruction, if so. @param {Place} place */
export const dropNote = (place) => draftOf(noteName(place));

/** Takes any event, after noteEffect, and settles the instruction whose outcome it is. @param {AgentEvent} event */
export function noteInstruction(event) {
	if (!/\.instruction\.(delivered|dropped)$/.test(event.type)) return;
	const sent = allSent().find(({ id, session }) => id === event.cause && session === event.session);
	if (!sent) return;
	if (!isDrop(event)) return forget(sent);
	const reason = text(event.data?.reason) || text(event.subject) || "no reason was given";
	putBack(sent);
	setDraft(noteName(sent), `A message was dropped: ${reason}. It is back in the box.`);
	repaint();
}

/** Reads the outcomes that the page may have missed in a session. @param {Place} place */
export async function lookUpOutcomes(place) {
	const cause = sentTo(place).map(({ id }) => id);
	if (cause.length === 0) return;
	const key = placeKey(place);
	const lookup = {};
	lookups.set(key, lookup);
	const isLatest = () => lookups.get(key) === lookup;
	const read = () => sessionEvents(place, { filter: JSON.stringify({ cause }), last: String(4 * maxSent), fresh: "1" });
	const page = await persistently(read, isLatest).catch(() => undefined); // the next connection asks again
	if (isLatest()) lookups.delete(key);
	for (const event of page?.events ?? []) {
		noteEffect(event);
		noteInstruction(event);
	}
}

/** Is lookUpOutcomes for all sessions. Call it for each new connection. */
export function lookUpAllOutcomes() {
	const places = new Map(allSent().map((sent) => [placeKey(sent), sent]));
	for (const place of places.values()) void lookUpOutcomes(place);
}

/** Makes a box show and change a session's draft. @param {HTMLTextAreaElement} box @param {Place} place */
export function showInstruction(box, place) {
	const cutByReload = sentTo(place).filter(({ id, isAccepted }) => !isAccepted && !sending.has(id));
	cutByReload.reverse().forEach(putBack);
	const typed = draftOf(typedName(place));
	if (box.value !== typed) box.value = typed;
	box.oninput = () => setTyped(place, box.value);
}

/**
 * Empties a box, and returns its text as a command for sendCommand.
 * @param {HTMLTextAreaElement} box @param {Place} place @param {string} type
 */
export function takeInstruction(box, { session, fleet }, type) {
	const words = box.value;
	const command = newCommand(type, { session, capture: "redacted", data: { text: words } });
	const sent = { session, fleet, id: command.event.id, words, isAccepted: false };
	box.value = "";
	setTyped(sent, "");
	sending.add(sent.id);
	keep([...allSent(), sent]);
	let isBack = false;
	command.changed = () => {
		if (command.state === "sending") return;
		sending.delete(sent.id);
		sent.isAccepted = command.state === "accepted";
		if (!sent.isAccepted && !isBack) putBack(sent);
		if (sent.isAccepted && isBack) { // it has arrived after all
			keep([...allSent(), sent]);
			if (draftOf(typedName(sent)) === words) setTyped(sent, "");
		}
		keep(allSent().map((one) => (one.id === sent.id ? sent : one)));
		isBack = !sent.isAccepted;
	};
	return command;
}
