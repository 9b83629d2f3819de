// Updates the document in place, so that focus and selections survive a refresh.

import { visible } from "./format.mjs";

/** @param {string} selector @param {ParentNode} [parent] @returns {HTMLElement} */
export function find(selector, parent = document) {
	const element = parent.querySelector(selector);
	if (!element) throw new Error(`no element matches ${selector}`);
	return /** @type {HTMLElement} */ (element);
}

/** Sets an element's text. All text from the relay goes through here. @param {Element} element @param {string} text */
export function setText(element, text) {
	const shown = visible(text);
	if (element.textContent !== shown) element.textContent = shown;
}

/** Copies a template, without the wrapper that SVG elements need. @param {string} name */
export function create(name) {
	const { content } = /** @type {HTMLTemplateElement} */ (find(`#${name}-template`));
	return document.importNode(find(":not(.wrapper)", content), true);
}

/** @param {Element} parent */
export const children = (parent) => /** @type {HTMLElement[]} */ ([...parent.children]);

/**
 * Gives parent one child for each item, in order. It reuses children by key,
 * and never moves the focused one, which would blur it.
 * @template T
 * @param {Element} parent @param {string} template @param {T[]} items
 * @param {(item: T, index: number) => string | number} keyOf
 * @param {(child: HTMLElement, item: T, index: number) => void} update
 */
export function renderList(parent, template, items, keyOf, update) {
	const unused = new Map(children(parent).map((child) => [child.dataset.key, child]));
	const wanted = items.map((item, i) => {
		const key = String(keyOf(item, i));
		const child = unused.get(key) ?? create(template);
		if (!unused.delete(key)) child.dataset.key = key;
		update(child, item, i);
		return child;
	});
	const kept = new Set(wanted);
	for (const child of children(parent)) if (!kept.has(child)) child.remove();
	let next = parent.firstElementChild;
	for (const child of wanted) {
		if (child === next || child.contains(document.activeElement)) next = child.nextElementSibling;
		else parent.insertBefore(child, next);
	}
}

/** The key of items that never change places. @param {unknown} _ @param {number} index */
export const byIndex = (_, index) => index;

/** Runs update, then scrolls so that the card under the pointer stays where it was. @param {() => void} update */
export function keepPlace(update) {
	const card = document.querySelector("section:hover, figure:hover");
	const top = card?.getBoundingClientRect().top ?? 0;
	update();
	const shift = card?.isConnected ? card.getBoundingClientRect().top - top : 0;
	if (shift) scrollBy(0, shift);
}
