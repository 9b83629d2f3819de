// Keeps a conversation's items in short parts, because a browser lays out and paints
// the whole of a part that has changed (R3704). They are not ol and li elements: for
// each new one of those, Chromium counts through the whole page.

import { element } from "./content.mjs";

const partSize = 50;

/** @param {HTMLElement} parent */
export const itemsIn = (parent) => /** @type {HTMLElement[]} */ ([...parent.children].flatMap((part) => [...part.children]));

/** @param {Element} item */
const itemBefore = (item) => item.previousElementSibling ?? item.parentElement?.previousElementSibling?.lastElementChild ?? undefined;

/** Removes an item, and its part if that is left empty. @param {Element} item */
export function removeItem(item) {
	const part = item.parentElement;
	item.remove();
	if (part && !part.firstElementChild) part.remove();
}

/** Puts an item after another, or first, unless it is there. @param {HTMLElement} parent @param {Element} item @param {Element | undefined} previous */
export function placeItem(parent, item, previous) {
	if (item.isConnected && itemBefore(item) === previous) return;
	removeItem(item);
	const part = previous?.parentElement;
	if (!previous || !part) parent.prepend(element("div", "part", [item]));
	else if (previous.nextElementSibling || part.childElementCount < partSize) previous.after(item);
	else part.after(element("div", "part", [item]));
}
