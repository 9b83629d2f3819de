// Puts what an agent said before it asked on the question's card (R2836).

import { sessionEvents } from "./api.mjs";
import { element } from "./content.mjs";
import { find } from "./dom.mjs";
import { byPosition } from "./history.mjs";
import { repaint } from "./paint.mjs";
import { showReply } from "./reply.mjs";
import { now, relay } from "./rows.mjs";
import { unsettle } from "./steady.mjs";
import { replyOf, replyTypes } from "./words.mjs";

/** @import {Question} from "./questions.mjs" */
/** @typedef {{tries: number, dueAt: number, words: string}} Lookup */

const maxRequests = 2;
const maxTries = 6;
const firstPause = 1000; // doubles with each try
const lateWithin = 60_000;
const eventsRead = 8;

/** @type {WeakMap<Question, Lookup>} */
const lookups = new WeakMap();
/** @type {WeakMap<HTMLElement, string>} */
const shown = new WeakMap();
let requests = 0;

/** @param {HTMLElement} card @param {Question} question */
export function showLastWords(card, question) {
	if (!question.event.run || question.closedAt || question.attempts.length) return; // an answered card keeps its height
	const lookup = lookups.get(question) ?? { tries: 0, dueAt: 0, words: "" };
	lookups.set(question, lookup);
	const isDue = lookup.tries < maxTries && performance.now() >= lookup.dueAt;
	if (isDue && requests < maxRequests && relay.live) void fetchWords(question, lookup);
	if (!lookup.words || shown.get(card) === lookup.words) return;
	shown.set(card, lookup.words);
	const label = element("i", "soft", ["The agent’s own words, not verified:"]);
	const words = element("div", "last-words said", [label, element("div", "said-text"), element("button", "plain")]);
	words.onclick = ({ target }) => target instanceof HTMLButtonElement && unsettle(card); // unfolding moves the buttons
	showReply(words, lookup.words);
	card.querySelector(".last-words")?.remove();
	find(".ask", card).before(words);
}

/** @param {Question} question @param {Lookup} lookup */
async function fetchWords({ row, event: asked }, lookup) {
	const pause = firstPause * 2 ** lookup.tries;
	requests++;
	lookup.tries++;
	lookup.dueAt = Infinity;
	// Claude Code may deliver the words seconds after the question about a call.
	let mayChange = !!asked.cause && now() - Date.parse(asked.time) < lateWithin;
	try {
		const { events } = await sessionEvents(row, { filter: JSON.stringify({ type: replyTypes, run: asked.run }), last: String(eventsRead) });
		const earlier = events.filter((event) => event.source === asked.source && (byPosition(event, asked) < 0 || event.data?.before));
		lookup.words = earlier.map(replyOf).findLast(Boolean) ?? "";
	} catch {
		mayChange = true;
	}
	if (mayChange) lookup.dueAt = performance.now() + pause;
	requests--;
	repaint();
}
