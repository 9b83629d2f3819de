// The list of questions: all of them, or those of one session. Those that the token may
// answer come first, then other people's, then the stale ones. A new one joins the end
// of its part unless it expires soon, and a closed one stays for a while to show its outcome.
// If answered cards push the next question off the screen, they step behind the open ones (R2155).

import { showCard } from "./card.mjs";
import { children, find, renderList, setText } from "./dom.mjs";
import { keptOf, shownUnder } from "./kept.mjs";
import { isLinked } from "./keptentries.mjs";
import { outcomeOf } from "./outcome.mjs";
import { paintNow, repaint } from "./paint.mjs";
import { awaitedHere, awaitsOthers, deadlineOf, questions, unlisted } from "./questions.mjs";
import { askingRows, awaited, rows } from "./rows.mjs";
import { bringIntoView, isAtRest, isHeld, isInReach, isOnScreen } from "./steady.mjs";
import { placeKey } from "./wire.mjs";
import { count, joined, number } from "./words.mjs";

/** @import {Question} from "./questions.mjs" */
/** @import {Place} from "./wire.mjs" */

const pageSize = 50; // open questions
const fewOthers = 3; // of those that the user cannot answer; more would bury her own runs
// How long a closed card stays, in milliseconds.
const othersStay = 4000;
const ownStays = 8000;
const unclearStays = 30_000;
// How long an outcome keeps its place while a question waits below the screen.
const glance = 1000;
const warningGlance = 5000;
const lookAgain = 200;

const list = find("#questions");
let extra = 0; // how many more the user has asked for
/** @type {WeakSet<Question>} those that have made way for open ones */
const behindOpen = new WeakSet();
/** @type {WeakMap<Question, {outcome: string, since: number}>} what each answered card says, and since when */
const said = new WeakMap();

/** Reports whether a question is closed, or this page's answer is on its way. @param {Question} question */
const isDone = (question) => question.closedAt > 0 || outcomeOf(question)?.tone === "pending";

/** @param {Question} question */
const hasMadeWay = (question) => behindOpen.has(question) && isDone(question);

/** @param {Question} question */
function staysFor(question) {
	if (!question.attempts.length) return question.lookup === "reading" ? unclearStays : othersStay;
	return outcomeOf(question)?.tone === "good" ? ownStays : unclearStays;
}

/** @param {Question} question */
const rank = (question) => (question.stale ? 2 : Number(awaitsOthers(question)));

/** Reports whether a card has shown its outcome for long enough to be read. @param {Question} question */
function wasReadable(question) {
	const { text = "", tone } = outcomeOf(question) ?? {};
	const shown = said.get(question);
	if (shown?.outcome === text) return performance.now() - shown.since >= (tone === "warn" ? warningGlance : glance);
	said.set(question, { outcome: text, since: performance.now() });
	return false;
}

/**
 * Puts answered cards behind the open ones if they leave none within reach. No
 * button is then on the screen for a finger to aim at, and the cards that come
 * up ignore taps for a moment (R2156).
 * @returns {HTMLElement | undefined} the card that takes their place
 */
function makeWay() {
	const cards = children(list).flatMap((card) => {
		const question = questions.get(card.dataset.key ?? "");
		return question ? [{ card, question }] : [];
	});
	const unread = cards.filter(({ question }) => isDone(question) && !wasReadable(question));
	const open = cards.filter(({ question }) => !isDone(question) && rank(question) === 0);
	const next = open.find(({ card }) => card.getBoundingClientRect().top > 0);
	if (!next || open.some(({ card }) => isInReach(card))) return undefined;
	const above = cards.slice(0, cards.indexOf(next)).filter(({ question }) => isDone(question));
	if (!above.some(({ card }) => isOnScreen(card))) return undefined;
	if (!isAtRest() || above.some((one) => unread.includes(one))) {
		repaint(lookAgain);
		return undefined;
	}
	for (const { question } of above) behindOpen.add(question);
	if (above.some(({ card }) => card.contains(document.activeElement))) next.card.focus({ preventScroll: true });
	return next.card;
}

/** Forgets the closed questions that nobody looks at or aims near. @param {boolean} ignoresAim */
function sweep(ignoresAim) {
	const cards = new Map(children(list).map((card) => [card.dataset.key, card]));
	for (const question of questions.values()) {
		if (!question.closedAt) continue;
		const card = cards.get(question.key);
		const isWatched = question.attempts.length > 0 || (card && isOnScreen(card));
		const shownAt = Math.max(question.closedAt, question.readAt ?? 0);
		if (isWatched && performance.now() - shownAt < staysFor(question)) continue;
		if (card && !ignoresAim && isHeld(card)) continue;
		questions.delete(question.key);
		if (card?.contains(document.activeElement)) {
			/** @type {HTMLElement} */ (card.nextElementSibling ?? find("#inbox-title")).focus({ preventScroll: true });
		}
	}
}

/** Keeps closed questions from piling up in a hidden tab. */
export const forgetClosed = () => sweep(true);

/** @param {(Place & {question?: string}) | undefined} only */
export function showInbox(only) {
	sweep(!!only); // on a session's page, a closed card covers the conversation
	const next = makeWay();
	const key = only && placeKey(only);
	const all = [...questions.values()].filter(({ row }) => !key || placeKey(row) === key || placeKey(shownUnder(row)) === key);
	all.sort((a, b) => rank(a) - rank(b) || Number(hasMadeWay(a)) - Number(hasMadeWay(b)) || deadlineOf(a) - deadlineOf(b) || 0);
	const named = all.filter(({ event }) => only?.question && isLinked(event, only.session, only.question));
	const linked = named.find(({ closedAt }) => !closedAt) ?? named[0];
	const ordered = linked && !hasMadeWay(linked) ? [linked, ...all.filter((question) => question !== linked)] : all;
	const waiting = ordered.filter((question) => !isDone(question));
	const answerable = waiting.filter((question) => rank(question) === 0).length;
	const room = only ? pageSize : Math.min(answerable + fewOthers, pageSize);
	const later = new Set(waiting.slice(room + extra));
	const end = ordered.findIndex((question) => later.has(question));
	const shown = ordered.filter((question, i) => end < 0 || i < end || (isDone(question) && question.attempts.length > 0));
	renderList(list, "question", shown, (question) => question.key, (card, question) => {
		showCard(card, question, !only);
		card.classList.toggle("linked", question === linked);
	});
	if (next) bringIntoView(next);

	const sessions = only ? [rows.get(placeKey(only)), ...keptOf(only)] : askingRows();
	const open = sessions.reduce((sum, row) => sum + (row?.open_questions ?? 0), 0);
	const behind = open - all.filter(({ closedAt }) => !closedAt).length;
	const live = sessions.reduce((sum, row) => sum + awaited(row), 0);
	const own = awaitedHere(sessions);
	setText(find("#inbox-count"), joined(own && count(own, "open question"), live > own && `${number(live - own)} for others`, open > live && `${number(open - live)} stale`));
	find("#inbox-clear").hidden = awaitedHere(askingRows()) > 0 || all.some((question) => rank(question) === 0);
	find("#inbox-more").hidden = later.size === 0;
	setText(find("#inbox-more"), `Show more (${number(later.size)})`);
	const hasBacklog = behind > 0 && sessions.some(unlisted);
	setText(find("#inbox-unlisted"), hasBacklog ? `Not listed: ${count(behind, "earlier question")}. They appear as their sessions’ later ones are answered.` : "");
	return linked;
}

find("#inbox-more").onclick = () => {
	const drawn = new Set(children(list));
	extra += pageSize;
	paintNow();
	children(list).find((card) => !drawn.has(card))?.focus();
};
