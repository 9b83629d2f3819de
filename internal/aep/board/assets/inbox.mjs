// The list of questions: all of them, or those of one session. Those that the token may
// answer come first, then other people's, then the stale ones. A new one joins the end
// of its part, and a closed one stays for a while to show its outcome.

import { showCard } from "./card.mjs";
import { children, find, renderList, setText } from "./dom.mjs";
import { outcomeOf } from "./outcome.mjs";
import { paintNow } from "./paint.mjs";
import { questions, unlisted } from "./questions.mjs";
import { awaited, awaitedHere, isForOthers, rows } from "./rows.mjs";
import { isHeld, isOnScreen } from "./steady.mjs";
import { placeKey } from "./wire.mjs";
import { count, joined, number } from "./words.mjs";

/** @import {Question} from "./questions.mjs" */
/** @import {Place} from "./wire.mjs" */

const pageSize = 20;
// How long a closed card stays, in milliseconds.
const othersStay = 4000;
const ownStays = 8000;
const unclearStays = 30_000;

const list = find("#questions");
let limit = pageSize;

/** @param {Question} question */
function staysFor(question) {
	if (!question.attempts.length) return othersStay;
	return outcomeOf(question)?.tone === "good" ? ownStays : unclearStays;
}

/** @param {Question} question */
const rank = ({ stale, row }) => (stale ? 2 : Number(isForOthers(row)));

/** Forgets the closed questions that nobody looks at or aims near. */
function sweep() {
	const cards = new Map(children(list).map((card) => [card.dataset.key, card]));
	for (const question of questions.values()) {
		if (!question.closedAt) continue;
		const card = cards.get(question.key);
		const isWatched = question.attempts.length > 0 || (card && isOnScreen(card));
		if (isWatched && performance.now() - question.closedAt < staysFor(question)) continue;
		if (card && isHeld(card)) continue;
		questions.delete(question.key);
		if (card?.contains(document.activeElement)) {
			/** @type {HTMLElement} */ (card.nextElementSibling ?? find("#inbox-title")).focus({ preventScroll: true });
		}
	}
}

/** @param {(Place & {question?: string}) | undefined} only */
export function showInbox(only) {
	sweep();
	const key = only && placeKey(only);
	const all = [...questions.values()].filter(({ row }) => !key || placeKey(row) === key);
	all.sort((a, b) => rank(a) - rank(b));
	const linked = all.find(({ event }) => event.id === only?.question);
	const shown = (linked ? [linked, ...all.filter((question) => question !== linked)] : all).slice(0, limit);
	renderList(list, "question", shown, (question) => question.key, (card, question) => {
		showCard(card, question);
		card.classList.toggle("linked", question === linked);
	});

	const sessions = key ? [rows.get(key)] : [...rows.values()];
	const open = sessions.reduce((sum, row) => sum + (row?.open_questions ?? 0), 0);
	const behind = open - all.filter(({ closedAt }) => !closedAt).length;
	const live = sessions.reduce((sum, row) => sum + awaited(row), 0);
	const own = awaitedHere(sessions);
	setText(find("#inbox-count"), joined(own && count(own, "open question"), live > own && `${number(live - own)} for others`, open > live && `${number(open - live)} stale`));
	find("#inbox-clear").hidden = awaitedHere([...rows.values()]) > 0 || all.some((question) => rank(question) === 0);
	find("#inbox-more").hidden = all.length <= limit;
	setText(find("#inbox-more"), `Show more (${number(Math.max(all.length - limit, 0))})`);
	const hasBacklog = behind > 0 && sessions.some(unlisted);
	setText(find("#inbox-unlisted"), hasBacklog ? `Not listed: ${count(behind, "earlier question")}. They appear as their sessions’ later ones are answered.` : "");
	return linked;
}

find("#inbox-more").onclick = () => {
	const first = limit;
	limit += pageSize;
	paintNow();
	children(list)[first]?.focus();
};
