// The runs that this browser has cleared from the inbox. It stores a number for
// each, so the storage is bounded and names no session (R2163).

import { runKey } from "./lastrun.mjs";
import { repaint } from "./paint.mjs";
import { perRow } from "./rows.mjs";
import { stored } from "./token.mjs";
import { list } from "./wire.mjs";

/** @import {Row} from "./wire.mjs" */

const key = `sluice-board-cleared:${location.pathname}`;
const maxStored = 100_000; // at most 1.1 million characters, within every browser's quota
const maxUnlisted = 1000; // they may return with another token, or when the relay has restarted

const read = () => new Set(list(stored(() => JSON.parse(localStorage.getItem(key) ?? "[]"))).map(Number));

let cleared = read();

/** Is FNV-1a. @param {string} run */
function hash(run) {
	let sum = 0x811c9dc5;
	for (let i = 0; i < run.length; i++) sum = Math.imul(sum ^ run.charCodeAt(i), 0x01000193);
	return sum >>> 0;
}

const runHash = perRow((row) => hash(runKey(row)));

/** Reports whether a row's last run is cleared. @param {Row} row */
export const isCleared = (row) => cleared.has(runHash(row));

/**
 * Clears runs, and forgets the oldest of those that are no longer listed.
 * @param {string[]} runs their runKeys, oldest first
 * @param {string[]} listed the runKeys of all rows
 */
export function clear(runs, listed) {
	const current = new Set(listed.map(hash));
	cleared = new Set([...cleared, ...runs.map(hash)]);
	const unlisted = [...cleared].filter((run) => !current.has(run));
	for (const run of unlisted.slice(0, -maxUnlisted)) cleared.delete(run);
	stored(() => localStorage.setItem(key, JSON.stringify([...cleared].slice(-maxStored))));
}

addEventListener("storage", (event) => {
	if (event.key !== key) return;
	cleared = read();
	repaint();
});
