// Keeps a session's page at its end as it grows, unless the reader has scrolled up.
// Then it keeps what she reads in its place (R2834).

import { children, find } from "./dom.mjs";
import { paintNow } from "./paint.mjs";

const slack = 80; // pixels; a phone's toolbar takes less as it comes and goes

const end = find("footer");
const latest = find("#latest");
let isCalledToEnd = false;

/** @param {Element} element */
const topOf = (element) => element.getBoundingClientRect().top;

const isAtEnd = () => topOf(end) < innerHeight + slack;

function offerLatest() {
	latest.hidden = isAtEnd();
}

/** @param {Element[]} elements @param {number} y in the window */
const lastAbove = (elements, y) => elements.findLast((element) => topOf(element) <= y);

/** Returns the entry or the inbox at a height. It is much cheaper than elementFromPoint on a long page. @param {number} y */
function anchorAt(y) {
	const part = lastAbove(children(find("#entries")), y);
	const candidates = [find("#inbox"), part && lastAbove(children(part), y)];
	return candidates.find((element) => element && topOf(element) <= y && y < element.getBoundingClientRect().bottom);
}

/** Changes the entries without moving those on the screen. Safari does not see to that itself. @param {() => void} change */
export function keepingPlace(change) {
	// Several, because an earlier page may merge the first entry into another.
	const anchors = [0.3, 0.6, 0.9].flatMap((share) => anchorAt(innerHeight * share) ?? []);
	const tops = anchors.map(topOf);
	change();
	const kept = anchors.findIndex((anchor) => anchor.isConnected);
	const shift = kept < 0 ? 0 : topOf(anchors[kept]) - tops[kept];
	if (shift) scrollBy(0, shift);
}

/** Call it before a redraw, and its result afterwards, saying whether the session has just been opened. */
export function noteEnd() {
	const was = topOf(end);
	const wasAtEnd = isAtEnd();
	const known = new Set(children(find("#questions")));
	return (/** @type {boolean} */ isOpened) => {
		const isJump = isOpened || isCalledToEnd;
		isCalledToEnd = false;
		if (isJump || (wasAtEnd && topOf(end) !== was)) {
			scrollBy(0, topOf(end) - (isJump ? innerHeight : Math.min(was, innerHeight)));
			// A long question is read from its start, not from its buttons.
			const card = children(find("#questions")).find((one) => isJump || !known.has(one));
			if (card && topOf(card) < find("#session-bar").getBoundingClientRect().bottom) card.scrollIntoView();
		}
		offerLatest();
	};
}

addEventListener("scroll", offerLatest, { passive: true });
latest.onclick = () => {
	isCalledToEnd = true;
	find("#timeline-end").focus({ preventScroll: true });
	paintNow();
};
