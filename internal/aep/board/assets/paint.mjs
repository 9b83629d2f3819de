// Collects changes into one redraw, and speaks to screen readers.

import { find, setText } from "./dom.mjs";

let draw = () => {};
let drawHidden = () => {};
let timer = 0;
let due = Infinity;

/** @param {() => void} drawPage @param {() => void} drawHiddenPage takes its place while nobody can see the page */
export function onPaint(drawPage, drawHiddenPage) {
	draw = drawPage;
	drawHidden = drawHiddenPage;
}

/**
 * Redraws within a time. It uses a timer, because a hidden tab gets no animation
 * frames and its title must still count.
 */
export function repaint(within = 0) {
	if (performance.now() + within >= due) return;
	due = performance.now() + within;
	clearTimeout(timer);
	timer = window.setTimeout(paintDue, within);
}

function paintDue() {
	due = Infinity;
	if (document.hidden) drawHidden();
	else draw();
}

/** Redraws before it returns, even in a hidden tab, so that the caller can move the focus. */
export function paintNow() {
	clearTimeout(timer);
	due = Infinity;
	draw();
}

/** @param {string} message */
export const announce = (message) => setText(find("#announcer"), message);
