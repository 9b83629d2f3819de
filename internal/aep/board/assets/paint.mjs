// Collects changes into one redraw, and speaks to screen readers.

import { find, setText } from "./dom.mjs";

let draw = () => {};
let timer = 0;
let due = Infinity;

/** @param {() => void} drawPage */
export function onPaint(drawPage) {
	draw = drawPage;
}

/**
 * Redraws within a time. It uses a timer, because a hidden tab gets no animation
 * frames and its title must still count.
 */
export function repaint(within = 0) {
	if (performance.now() + within >= due) return;
	due = performance.now() + within;
	clearTimeout(timer);
	timer = window.setTimeout(paintNow, within);
}

/** Redraws before it returns, so that the caller can move the focus. */
export function paintNow() {
	clearTimeout(timer);
	due = Infinity;
	draw();
}

/** @param {string} message */
export const announce = (message) => setText(find("#announcer"), message);
