// The runs that this browser has cleared from the inbox. It stores a number for
// each, so the storage is bounded and names no session (R2163).

import { repaint } from "./paint.mjs";
import { stored } from "./token.mjs";
import { list } from "./wire.mjs";

const key = `sluice-board-cleared:${location.pathname}`;
const maxCleared = 1000;

const read = () => new Set(list(stored(() => JSON.parse(localStorage.getItem(key) ?? "[]"))));

let cleared = read();

/** Is FNV-1a. @param {string} run */
function hash(run) {
	let sum = 0x811c9dc5;
	for (let i = 0; i < run.length; i++) sum = Math.imul(sum ^ run.charCodeAt(i), 0x01000193);
	return sum >>> 0;
}

/** @param {string} run its runKey */
export const isCleared = (run) => cleared.has(hash(run));

/** @param {string[]} runs their runKeys, oldest first */
export function clear(runs) {
	cleared = new Set([...cleared, ...runs.map(hash)].slice(-maxCleared));
	stored(() => localStorage.setItem(key, JSON.stringify([...cleared])));
}

addEventListener("storage", (event) => {
	if (event.key !== key) return;
	cleared = read();
	repaint();
});
