// The questions of the inbox, in the order in which the page first saw them.
// Rows say whether a question is open. Events say how it ended.

import { isMereHandover, namesOnlyOthers } from "./addressees.mjs";
import { sessionEvents } from "./api.mjs";
import { noteEffect } from "./commands.mjs";
import { differ, headingOf, inConflict } from "./consent.mjs";
import { announce, repaint } from "./paint.mjs";
import { readPrompt } from "./prompt.mjs";
import { persistently } from "./retry.mjs";
import { askingRows, awaited, ceiling, hasNamesake, isForOthers, now, rows } from "./rows.mjs";
import { eventKey, isKept, keyOf, placeKey, remember, text } from "./wire.mjs";
import { count } from "./words.mjs";

/** @import {Command} from "./commands.mjs" */
/** @import {Heading} from "./consent.mjs" */
/** @import {AgentEvent, Row} from "./wire.mjs" */

/**
 * @typedef {object} Question
 * @property {string} key
 * @property {AgentEvent} event
 * @property {Row} row its session, as last seen
 * @property {Heading} heading as the page first saw it
 * @property {string} [ceiling] at which its row last listed it
 * @property {number} closedAt by performance.now(); 0 while it is open
 * @property {boolean} [stale] as its row last listed it
 * @property {boolean} [superseded] likewise: it is stale because its program has started again
 * @property {boolean} [disputed] another text has come under its ID
 * @property {boolean} [replaced] its row lists such a text in its place
 * @property {Command[]} attempts this page's latest answers
 * @property {Ending} [ending] what a request has found, if live events could be another fleet's
 * @property {"reading" | "done"} [lookup] of its ending, once that has been requested
 * @property {number} [readAt] when that request ended, by performance.now()
 */

/** @typedef {Partial<Record<string, AgentEvent>>} Ending The events that end a question, by type. */

export const endingTypes = ["attention.answered", "attention.resolved", "attention.timeout"];
const maxEndings = 2000;
const maxPromptLength = 65_536;
// A row can close a question before the events that end it arrive. After this many
// milliseconds, the page requests those events (R4034).
const endingWithin = 1500;
const expiresSoon = 600_000;

/** @type {Map<string, Question>} */
export const questions = new Map();
/** @type {Map<string, Ending>} */
const endings = new Map();
/** @type {WeakMap<AgentEvent, string>} */
const keys = new WeakMap();

/** Leaves out earlier epochs, in which a restarted agent may have used the same ID (R3060). @param {Question} question @returns {Ending} */
export function endingOf({ ending, event }) {
	const found = ending ?? endings.get(keyOf(event.session, event.id)) ?? {};
	return Object.fromEntries(Object.entries(found).filter(([, end]) => (end?.epoch ?? 0) >= (event.epoch ?? 0)));
}

/** Returns when a question expires if that is soon or past, and otherwise Infinity (R2869). @param {Question} question */
export function deadlineOf({ event }) {
	const deadline = Date.parse(text(event.data?.expires_at));
	return deadline - now() < expiresSoon ? deadline : Infinity;
}

/** Reports whether a question is addressed to other people. In a conflict, the names may be the forged part. @param {Question} question */
export const isAddressedToOthers = (question) => namesOnlyOthers(question.event) && !inConflict(question);

/** Reports whether a question is for others, by its session's owner or by its own names (R1755, R4361). @param {Question} question */
export const awaitsOthers = (question) => isForOthers(question.row) || isAddressedToOthers(question);

/** Returns how many of a row's questions wait for this token's holder. @param {Row | undefined} row */
function awaitedIn(row) {
	if (!row || isForOthers(row)) return 0;
	const others = (row.questions ?? []).filter((event) => {
		const question = event && questions.get(questionKey(row, event));
		return question && !row.stale?.includes(event.id) && isAddressedToOthers(question);
	});
	return Math.max(awaited(row) - others.length, 0);
}

/** Returns how many questions wait for this token's holder. @param {(Row | undefined)[]} sessions */
export const awaitedHere = (sessions) => sessions.reduce((sum, row) => sum + awaitedIn(row), 0);

/** Takes any event, and keeps it if it ends a question. @param {AgentEvent} event */
export function noteEnding(event) {
	if (!endingTypes.includes(event.type)) return;
	const key = keyOf(event.session, event.subject);
	remember(endings, key, { ...endings.get(key), [event.type]: event }, maxEndings);
	repaint();
}

/** Brings the questions up to date with the rows. */
export function syncQuestions() {
	const listed = new Set();
	/** @type {Question[]} */
	const fresh = [];
	for (const row of askingRows()) {
		for (const event of row.questions ?? []) {
			if (!event) continue;
			const key = questionKey(row, event);
			if (!questions.has(key) && !listed.has(key)) fresh.push(newQuestion(key, row, event));
			listed.add(key);
		}
	}
	markDisputed(fresh);
	for (const question of questions.values()) update(question, listed.has(question.key));
	fresh.sort((a, b) => Date.parse(a.event.time) - Date.parse(b.event.time) || 0);
	for (const question of fresh) {
		questions.set(question.key, question);
		if (!question.event.data) void fetchText(question);
	}
	const news = fresh.filter((question) => !question.stale && !awaitsOthers(question) && !isMereHandover(question.event));
	if (news.length > 1) announce(count(news.length, "new question"));
	else if (news.length) announce(`New question from ${news[0].heading.title}: ${readPrompt(news[0].event).ask.slice(0, 200)}`);
}

/** @param {string} key @param {Row} row @param {AgentEvent} event @returns {Question} */
function newQuestion(key, row, event) {
	const [stale, disputed] = [row.stale?.includes(event.id), row.conflicts?.includes(event.id)];
	const superseded = row.superseded?.includes(event.id);
	return { key, event, row, heading: headingOf(row, event), ceiling, closedAt: 0, attempts: [], stale, superseded, disputed };
}

/** A card never changes its text: another text or position under the same ID gets its own (R1751). @param {Row} row @param {AgentEvent} event */
function questionKey(row, event) {
	const key = keys.get(event) ?? keyOf(row.fleet, row.session, eventKey(event), `${event.epoch}:${event.seq}`);
	keys.set(event, key);
	return key;
}

/** Marks the questions that share an ID but not a text, even if one has ended: its ending may be forged too. @param {Question[]} fresh */
function markDisputed(fresh) {
	if (fresh.length === 0) return;
	/** @type {Map<string, Question>} */
	const byID = new Map();
	for (const question of [...questions.values(), ...fresh]) {
		const id = keyOf(question.row.fleet, question.row.session, question.event.id);
		const earlier = byID.get(id);
		byID.set(id, question);
		if (!earlier || !fresh.includes(question)) continue;
		earlier.disputed ||= differ(earlier.event, question.event);
		question.disputed ||= earlier.disputed;
	}
}

/** Returns how many open questions a row has no room for. @param {Row | undefined} row */
export const unlisted = (row) => (row?.open_questions ?? 0) - (row?.questions?.filter(Boolean).length ?? 0);

/** @param {Question} question @param {boolean} isListed */
function update(question, isListed) {
	const row = rows.get(placeKey(question.row));
	const hasEnded = Object.keys(endingOf(question)).length > 0;
	question.row = row ?? question.row;
	question.disputed ||= row?.conflicts?.includes(question.event.id);
	if (isListed) question.ceiling = ceiling;
	if (isListed) question.superseded = row?.superseded?.includes(question.event.id);
	if (isListed || row?.connected) question.stale = question.superseded || row?.stale?.includes(question.event.id);
	if (isListed || (unlisted(row) > 0 && !hasEnded)) question.closedAt = 0;
	else if (!question.closedAt) Object.assign(question, { closedAt: performance.now(), ending: hasNamesake(question.row) ? {} : undefined });
	const hasSuccessor = question.closedAt > 0 && row?.questions?.some((event) => event?.id === question.event.id);
	question.replaced = question.closedAt > 0 && (question.replaced || (question.disputed && hasSuccessor));
	// If only its wait has changed, it must not look closed.
	if (hasSuccessor && !question.disputed && !question.attempts.length) questions.delete(question.key);
	// A round's card makes way for the next one's, unless it has to say what became of an answer that crossed the handover.
	const hasNextRound = question.closedAt > 0 && isKept(question.row.session) && row?.open_questions;
	if (hasNextRound && (!question.attempts.length || endingOf(question)["attention.answered"])) questions.delete(question.key);
	const isOverdue = question.closedAt && performance.now() - question.closedAt > endingWithin;
	if (isOverdue && lacksEnding(question)) void fetchEnding(question);
}

/** Reports whether the page lacks an event that says how a question has ended. @param {Question} question */
function lacksEnding(question) {
	const { "attention.answered": answered, "attention.resolved": resolved, "attention.timeout": timeout } = endingOf(question);
	if (resolved) return resolved.data?.resolution === "answered" && !answered;
	return !timeout || question.attempts.length > 0;
}

/** Reads a question that is too large for its row (R60). @param {Question} question */
async function fetchText(question) {
	const { events } = await matching(question, { id: question.event.id });
	const { source, epoch = 0, seq } = question.event;
	const listed = events.filter((event) => event.source === source && (event.epoch ?? 0) === epoch && event.seq === seq);
	const whole = listed.find((event) => event.data && JSON.stringify(event.data.prompt ?? "").length <= maxPromptLength);
	if (whole) question.event = whole;
	repaint();
}

/** Reads an ending that the page has missed, or could not tell from another fleet's. @param {Question} question */
async function fetchEnding(question) {
	if (question.lookup) return;
	question.lookup = "reading";
	for (const event of (await matching(question, { subject: question.event.id })).events) {
		noteEffect(event);
		if (question.ending) question.ending[event.type] = event;
		else noteEnding(event);
	}
	question.lookup = "done";
	question.readAt = performance.now();
	repaint();
}

/** Finds no events if the request fails for good. The card then says what it lacks. @param {Question} question @param {object} filter */
function matching(question, filter) {
	const read = () => sessionEvents(question.row, { filter: JSON.stringify(filter) });
	const isWanted = () => questions.get(question.key) === question;
	return persistently(read, isWanted).catch(() => ({ events: /** @type {AgentEvent[]} */ ([]) }));
}
