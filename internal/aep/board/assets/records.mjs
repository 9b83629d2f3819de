// Reads the records of kept questions that a query selects, and keeps them current (R5050).
// The relay lists records in the order of their last changes, so whatever changes later
// comes at the end: to catch up, it is enough to read on from the last page.

import { questionPage } from "./api.mjs";
import { repaint } from "./paint.mjs";
import { waitAfter } from "./retry.mjs";
import { keyOf } from "./wire.mjs";

/**
 * @typedef {object} Approval A record, as in /openapi.json.
 * @property {string} fleet @property {string} session @property {string} key @property {string} question_session
 * @property {string} state @property {string} [prompt] @property {string[]} [from]
 * @property {string} [option] @property {string} [text] @property {object} [values] @property {string} [by]
 * @property {boolean} [stopped] @property {string} [ended_by]
 * @property {string} asked_at @property {string} [answered_at] @property {string} [taken_at] @property {string} [ended_at] @property {string} expires_at
 * @property {number} [rounds] @property {Round[]} [earlier]
 */
/** @typedef {{why: string, ended_at: string, by?: string, answered_at?: string}} Round */

/**
 * @typedef {object} Listing
 * @property {Record<string, string>} query
 * @property {Approval[]} records newest first. Any change replaces it.
 * @property {string} page names the page to read next
 * @property {boolean} isBehind there is, or may be, more to read
 * @property {number} dueAt when the next page may be read
 * @property {number} failures in a row
 * @property {boolean} [isReading]
 * @property {boolean} [isWhole] the last page has been read
 * @property {boolean} [isCut] it has dropped the oldest records
 * @property {boolean} [hasUnreadable]
 * @property {string} [error]
 */

export const maxRecords = 10_000;
const firstLimit = 1000;
const laterLimit = 100; // each change reads the last page again, so that must be short
const leastRest = 250; // in milliseconds

/** @param {Record<string, string>} query @returns {Listing} */
export const newListing = (query) => ({ query, records: [], page: "", isBehind: true, dueAt: 0, failures: 0 });

/** @param {Listing} listing @param {Approval[]} found */
function add(listing, found) {
	if (found.length === 0) return;
	const byKey = new Map([...listing.records, ...found].map((one) => [keyOf(one.fleet, one.question_session), one]));
	const sorted = [...byKey.values()].map((one) => ({ one, time: Date.parse(one.asked_at) }))
		.sort((a, b) => b.time - a.time || (a.one.question_session < b.one.question_session ? -1 : 1));
	listing.isCut ||= sorted.length > maxRecords;
	listing.records = sorted.slice(0, maxRecords).map(({ one }) => one);
}

/** Reads a page if one is due, and redraws after it. @param {Listing} listing */
export async function readOn(listing) {
	const began = performance.now();
	if (!listing.isBehind || listing.isReading || listing.dueAt === Infinity) return;
	if (began < listing.dueAt) return repaint(listing.dueAt - began);
	listing.isReading = true;
	listing.isBehind = false;
	try {
		const limit = String(listing.isWhole ? laterLimit : firstLimit);
		const { questions, next, unreadable } = await questionPage({ ...listing.query, limit, ...(listing.page && { page: listing.page }) });
		add(listing, questions);
		listing.hasUnreadable ||= !!unreadable;
		listing.error = "";
		listing.failures = 0;
		if (next) {
			listing.page = next;
			listing.isBehind = true;
		} else {
			listing.isWhole = true;
			// A page that takes the relay long to find is asked for less often.
			listing.dueAt = performance.now() + Math.max(leastRest, 2 * (performance.now() - began));
		}
	} catch (error) {
		listing.isBehind = true;
		listing.failures++;
		listing.dueAt = performance.now() + waitAfter(error, listing.failures);
		listing.error = error instanceof Error ? String(error.cause ?? error.message) : String(error);
	}
	listing.isReading = false;
	repaint();
}
