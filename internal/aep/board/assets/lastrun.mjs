// How a session's last run ended. A row names the event that ended it, and this
// module fetches that event, a few at a time (R2162).

import { sessionEvents } from "./api.mjs";
import { repaint } from "./paint.mjs";
import { relay } from "./rows.mjs";
import { keyOf, remember } from "./wire.mjs";
import { capital, causeOf, reasonWords, replyOf } from "./words.mjs";

/** @import {AgentEvent, Row} from "./wire.mjs" */

/**
 * @typedef {object} Account What a run's end has to say.
 * @property {string} [reply] the reply, or the cause of the failure
 * @property {"withheld" | "empty" | "gone" | "unread"} [lack] why there is none
 */

/** @typedef {{tries: number, dueAt: number, account?: Account}} Lookup */

const maxRequests = 2;
const maxLookups = 100;
const maxTries = 3;
const retryAfter = 5000;
const eventsRead = 8; // a subagent's run may have ended after its parent's

/** @type {Map<string, Lookup>} by runKey */
const lookups = new Map();
let requests = 0;

/** Returns a row's last run, unless its agent has gone on. @param {Row} row */
export const lastRun = (row) => (row.state === "idle" || row.state === "ended" ? row.last_run : undefined);

/** @param {Row} row */
export const hasFailed = (row) => lastRun(row)?.outcome === "failed";

/** Tells one last run from any other. @param {Row} row */
export const runKey = ({ fleet, session, last_run: run }) => keyOf(fleet, session, run?.time, `${run?.epoch ?? 0}:${run?.seq ?? 0}`);

/** Says that a row's last run failed, and why as far as the row knows. @param {Row} row @param {string} [cause] */
export function failureOf(row, cause = reasonWords(row.last_run?.reason)) {
	return hasFailed(row) ? `Last run failed${cause && `: ${cause}`}` : "";
}

/** Returns the account of a row's last run. Without one, it fetches it and redraws. @param {Row} row */
export function accountOf(row) {
	const key = runKey(row);
	const lookup = lookups.get(key) ?? { tries: 0, dueAt: 0 };
	lookups.delete(key); // so that the least recently used one goes first
	remember(lookups, key, lookup, maxLookups);
	const isDue = lookup.tries < maxTries && performance.now() >= lookup.dueAt;
	if (isDue && requests < maxRequests && relay.live) void fetchAccount(row, lookup);
	return lookup.account;
}

/** @param {Row} row @param {Lookup} lookup */
async function fetchAccount(row, lookup) {
	requests++;
	lookup.tries++;
	lookup.dueAt = Infinity;
	try {
		const type = [`run.${row.last_run?.outcome}`, "message.agent.replied"];
		const { events } = await sessionEvents(row, { filter: JSON.stringify({ type }), last: String(eventsRead) });
		lookup.account = read(row, events);
	} catch {
		lookup.account ??= { lack: "unread" };
		lookup.dueAt = performance.now() + retryAfter * lookup.tries;
	}
	requests--;
	repaint();
}

/** @param {Row} row @param {AgentEvent[]} events @returns {Account} */
function read({ last_run: run }, events) {
	const end = events.find(({ epoch = 0, seq }) => epoch === (run?.epoch ?? 0) && seq === (run?.seq ?? 0));
	if (!end) return { lack: "gone" };
	const said = events.findLast((event) => event.type === "message.agent.replied" && end.run && event.run === end.run);
	const reply = end.type === "run.failed" ? capital(causeOf(end)) : replyOf(end) || (said && replyOf(said));
	if (reply) return { reply };
	return { lack: end.capture === "redacted" || end.capture === "full" ? "empty" : "withheld" };
}
