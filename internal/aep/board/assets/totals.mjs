// Keeps the relay's totals of the last 30 days (R2381). A past day changes only
// when usage arrives late, so the page mostly asks only for today.

import { Declined, usageTotals } from "./api.mjs";
import { repaint } from "./paint.mjs";
import { waitAfter } from "./retry.mjs";

/** @import {Totals} from "./wire.mjs" */
/** @typedef {"project" | "person"} Dimension */

const firstInterval = 2000; // a new user waits for the first figure
const busyInterval = 30_000; // after a row's usage has changed
const idleInterval = 300_000; // otherwise; the earlier days are also read again after this time

/** @type {(Totals & {dimension: Dimension}) | undefined} */
export let totals;
/** Whether the latest request has failed, so that the totals may be old. */
export let hasFailed = false;

let failures = 0;
let retryInterval = 0;
let isDeclined = false;
let isAsking = false;
let askedAt = -Infinity;
let readAllAt = -Infinity;
/** @type {Dimension | undefined} */
let askedFor;
let hasNews = false;
let needsAllDays = true;

/** Takes note that a session has used more. */
export function noteUsage() {
	hasNews = true;
}

/** Takes note of a snapshot: the relay may be another one, or have other settings. */
export function renewTotals() {
	isDeclined = false;
	hasNews = true;
	needsAllDays = true;
}

/** Asks the relay if that is due. Call it only while the totals could be seen. @param {Dimension} dimension */
export function refreshTotals(dimension) {
	const isDue = dimension !== askedFor || performance.now() - askedAt >= interval();
	if (isDue && !isAsking && !isDeclined) void ask(dimension);
}

function interval() {
	if (hasFailed) return retryInterval;
	if (!hasNews) return idleInterval;
	return totals?.rows.length ? busyInterval : firstInterval;
}

/** @param {Dimension} dimension */
async function ask(dimension) {
	const isPastFresh = !needsAllDays && performance.now() - readAllAt < idleInterval;
	const held = isPastFresh && totals?.dimension === dimension && totals.rows.length ? totals : undefined;
	isAsking = true;
	askedAt = performance.now();
	askedFor = dimension;
	hasNews = false;
	needsAllDays = false;
	try {
		totals = { ...(await read(`day,fleet,${dimension}`, held)), dimension };
		hasFailed = false;
		failures = 0;
	} catch (error) {
		failures++;
		const wait = waitAfter(error, failures);
		retryInterval = wait === Infinity ? busyInterval : performance.now() - askedAt + wait;
		hasFailed = true;
		needsAllDays = true;
		isDeclined = error instanceof Declined;
		if (isDeclined) totals = undefined;
	}
	isAsking = false;
	repaint();
}

/** @param {string} by @param {Totals | undefined} held @returns {Promise<Totals>} */
async function read(by, held) {
	if (held) {
		const today = await usageTotals("1d", by);
		const isEarlier = (/** @type {{day: string}} */ { day }) => day !== today.until;
		if (today.until === held.until && today.tz === held.tz) {
			const rows = [...held.rows.filter(isEarlier), ...today.rows];
			const approximate = [...(held.approximate ?? []).filter(isEarlier), ...(today.approximate ?? [])];
			return { ...held, outdated: today.outdated, rows, approximate };
		}
	}
	readAllAt = askedAt;
	return usageTotals("30d", by);
}
