// Puts what an agent said before it asked on the question's card (R2836).

import { sessionEvents } from "./api.mjs";
import { element } from "./content.mjs";
import { find } from "./dom.mjs";
import { byPosition } from "./history.mjs";
import { advance, glanceBytes } from "./lastrun.mjs";
import { showReply } from "./reply.mjs";
import { now } from "./rows.mjs";
import { unsettle } from "./steady.mjs";
import { keyOf } from "./wire.mjs";
import { replyOf, replyTypes } from "./words.mjs";

/** @import {Lookup} from "./lastrun.mjs" */
/** @import {Question} from "./questions.mjs" */
/** @import {AgentEvent, Row} from "./wire.mjs" */

// In milliseconds. A message can arrive after its question. So the page looks again at
// doubling intervals, from minPause, until the question is lateWithin old (R2836).
const minPause = 1000;
const lateWithin = 60_000;
const eventsRead = 24; // other calls may follow the question
const spokenTypes = [...replyTypes, "attention.requested"];
const typesRead = [...spokenTypes, "tool.*"];

/** @type {WeakMap<Question, Lookup>} */
const lookups = new WeakMap();

/** Returns what is known of the words, and reads them when that is due. An answered card keeps its height, so it gets nothing. @param {Question} question */
export function lookUpLastWords(question) {
	if (!question.event.run || question.closedAt || question.attempts.length) return undefined;
	const lookup = lookups.get(question) ?? { tries: 0, dueAt: 0 };
	lookups.set(question, lookup);
	return advance(lookup, { ask: () => fetchWords(question, lookup), drawWithin: 0 }) ?? {};
}

/** @param {HTMLElement} card @param {Question} question */
export function showLastWords(card, question) {
	const known = lookUpLastWords(question);
	if (!known) return;
	const { reply, lack } = known;
	markUnread(card, lack === "unread");
	if (!reply || card.dataset.words === reply) return;
	card.dataset.words = reply;
	const label = element("i", "soft", ["The agent’s own words, not verified:"]);
	const words = element("div", "last-words said", [label, element("div", "said-text"), element("button", "plain")]);
	words.onclick = ({ target }) => target instanceof HTMLButtonElement && unsettle(card); // unfolding moves the buttons
	showReply(words, reply);
	card.querySelector(".last-words")?.remove();
	find(".ask", card).before(words);
}

/** Keeps words that could not be read from passing for silence (R3700). @param {HTMLElement} card @param {boolean} isUnread */
function markUnread(card, isUnread) {
	const mark = card.querySelector(".unread-words");
	if (!isUnread) mark?.remove();
	else if (!mark) find(".ask", card).before(element("p", "soft unread-words", ["The agent’s last words could not be read."]));
}

/** @param {Question} question @param {Lookup} lookup */
async function fetchWords({ row, event: asked }, lookup) {
	const wordsIn = (/** @type {AgentEvent[]} */ events) => wordsAbout(asked, events.filter((event) => event.source === asked.source));
	const { events, next } = await sessionEvents(row, { ...latestOf(asked, typesRead, eventsRead), bytes: String(glanceBytes) });
	let reply = wordsIn(events);
	if (!reply && next && events.length < eventsRead) reply = wordsIn(await readWithoutOutputs(row, asked));
	// Claude Code may deliver the words seconds after the question about a call.
	const waited = Math.abs(now() - Date.parse(asked.time));
	if (asked.cause && waited < lateWithin) Object.assign(lookup, { tries: 0, dueAt: performance.now() + Math.max(waited, minPause) });
	return { reply };
}

/** Returns the query for the latest events of a question's run. @param {AgentEvent} asked @param {string[]} type @param {number} count */
const latestOf = ({ run }, type, count) => ({ filter: JSON.stringify({ type, run }), last: String(count) });

/** Reads the latest events of a question's run. Of the calls, which may be large, only the attributes count. @param {Row} row @param {AgentEvent} asked */
async function readWithoutOutputs(row, asked) {
	const { events: outline } = await sessionEvents(row, { ...latestOf(asked, typesRead, eventsRead), capture: "none" });
	if (!outline.some(isMessage)) return outline;
	const count = outline.filter(({ type }) => spokenTypes.includes(type)).length;
	const { events: spoken } = await sessionEvents(row, latestOf(asked, spokenTypes, count));
	const keyAt = (/** @type {AgentEvent} */ { source, id, epoch = 0, seq }) => keyOf(source, id, `${epoch}:${seq}`);
	const whole = new Map(spoken.map((event) => [keyAt(event), event]));
	return outline.map((event) => whole.get(keyAt(event)) ?? event);
}

/**
 * Returns the last message before a question, unless it may be about another call or question.
 * @param {AgentEvent} asked @param {AgentEvent[]} events the latest of its run, oldest first
 */
function wordsAbout(asked, events) {
	const earlier = inSpokenOrder(events).filter(({ place }) => byPosition(place, asked) < 0).map(({ event }) => event);
	const requests = new Set(events.filter(isRequest).map(({ id }) => id));
	const askings = askingsOf(asked, events);
	/** @param {AgentEvent} event */
	function isOther(event) {
		if (isRequest(event)) return event.id !== askings[0].cause;
		if (event.type.startsWith("tool.")) return !requests.has(event.cause ?? ""); // a call that reports only its end
		const isSame = askings.some(({ id, cause }) => event.id === id || (!!cause && event.cause === cause));
		return event.type === "attention.requested" && !isSame;
	}
	const since = earlier.slice(earlier.findLastIndex(isOther) + 1);
	return since.filter(isMessage).map(replyOf).findLast(Boolean);
}

/**
 * Returns a question and the earlier ones that it repeats, oldest first.
 * @param {AgentEvent} asked @param {AgentEvent[]} events oldest first
 */
function askingsOf(asked, events) {
	const askings = [asked];
	for (const event of events.toReversed()) {
		const asksTheSame = event.type === asked.type && event.data?.prompt === asked.data?.prompt;
		if (asksTheSame && event.id === askings[0].cause) askings.unshift(event);
	}
	return askings;
}

/** @param {AgentEvent} event */
const isRequest = ({ type }) => type === "tool.requested";

/** @param {AgentEvent} event */
const isMessage = ({ type }) => replyTypes.includes(type);

/**
 * Puts each message that came late in front of the call that it names (R2831), or drops it if that call was not read.
 * @param {AgentEvent[]} events oldest first
 * @returns {{event: AgentEvent, place: AgentEvent}[]} place is the event whose position counts
 */
function inSpokenOrder(events) {
	const late = events.filter((event) => isMessage(event) && event.data?.before);
	return events.filter((event) => !late.includes(event)).flatMap((place) => {
		const inFront = late.filter((message) => message.data?.before === place.id);
		return [...inFront, place].map((event) => ({ event, place }));
	});
}
