// Puts what an agent said before it asked on the question's card (R2836).

import { sessionEvents } from "./api.mjs";
import { element } from "./content.mjs";
import { find } from "./dom.mjs";
import { byPosition } from "./history.mjs";
import { advance } from "./lastrun.mjs";
import { showReply } from "./reply.mjs";
import { now } from "./rows.mjs";
import { unsettle } from "./steady.mjs";
import { replyOf, replyTypes } from "./words.mjs";

/** @import {Lookup} from "./lastrun.mjs" */
/** @import {Question} from "./questions.mjs" */

const minPause = 1000;
const lateWithin = 60_000;

/** @type {WeakMap<Question, Lookup>} */
const lookups = new WeakMap();

/** @param {HTMLElement} card @param {Question} question */
export function showLastWords(card, question) {
	if (!question.event.run || question.closedAt || question.attempts.length) return; // an answered card keeps its height
	const lookup = lookups.get(question) ?? { tries: 0, dueAt: 0 };
	lookups.set(question, lookup);
	const reply = advance(lookup, () => fetchWords(question, lookup))?.reply;
	if (!reply || card.dataset.words === reply) return;
	card.dataset.words = reply;
	const label = element("i", "soft", ["The agent’s own words, not verified:"]);
	const words = element("div", "last-words said", [label, element("div", "said-text"), element("button", "plain")]);
	words.onclick = ({ target }) => target instanceof HTMLButtonElement && unsettle(card); // unfolding moves the buttons
	showReply(words, reply);
	card.querySelector(".last-words")?.remove();
	find(".ask", card).before(words);
}

/** @param {Question} question @param {Lookup} lookup */
async function fetchWords({ row, event: asked }, lookup) {
	const { events } = await sessionEvents(row, { filter: JSON.stringify({ type: replyTypes, run: asked.run }), last: "8" });
	// Claude Code may deliver the words seconds after the question about a call.
	const waited = Math.abs(now() - Date.parse(asked.time));
	if (asked.cause && waited < lateWithin) Object.assign(lookup, { tries: 0, dueAt: performance.now() + Math.max(waited, minPause) });
	const earlier = events.filter((event) => event.source === asked.source && (byPosition(event, asked) < 0 || event.data?.before));
	return { reply: earlier.map(replyOf).findLast(Boolean) };
}
