// How a session's last run ended, or who has paused it. A row has no room for
// that, so this module fetches the events, a few at a time (R2162).

import { verified } from "./actor.mjs";
import { sessionEvents } from "./api.mjs";
import { keptOf } from "./kept.mjs";
import { repaint } from "./paint.mjs";
import { Temporary, waitAfter } from "./retry.mjs";
import { relay } from "./rows.mjs";
import { isKept, keyOf, remember, text } from "./wire.mjs";
import { capital, causeOf, reasonWords, replyOf, replyTypes } from "./words.mjs";

/** @import {AgentEvent, Row} from "./wire.mjs" */

/**
 * @typedef {object} Account What a run's end has to say.
 * @property {string} [reply] the reply, or the cause of the failure or the stop
 * @property {string} [by] "by NAME", if a teammate has stopped or paused it
 * @property {string} [time] of a pause, or of the stop of `sluice ask`
 * @property {string} [key] of the kept question that was stopped
 * @property {"withheld" | "empty" | "gone" | "unread"} [lack] why there is none
 */

/** @typedef {{tries: number, dueAt: number, failures?: number, account?: Account}} Lookup */
/** @typedef {{ask: () => Promise<Account>, drawWithin: number}} Task drawWithin is how long its answer may wait for those of others. */

const maxRequests = 2; // lookups in flight at a time
const maxLookups = 100;
const maxTries = 3; // a temporary failure does not count
const retryAfter = 5000;
const runDelay = 1000; // a busy fleet ends dozens of runs a second, which share a redraw
const eventsRead = 8; // a subagent's run may have ended after its parent's

/** The size of a lookup's first read, which mostly has what it needs. */
export const glanceBytes = 24_000;

/** @type {Map<string, Lookup>} by runKey or pauseKey */
const lookups = new Map();
/** @type {Map<Lookup, Task>} those that the last redraw found due and that have not started, in its order */
const waiting = new Map();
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
export const accountOf = (row) => lookUp(runKey(row), async () => {
	const outcome = row.last_run?.outcome;
	const type = [`run.${outcome}`, ...(outcome === "finished" ? replyTypes : [])];
	const query = { filter: JSON.stringify({ type }), last: String(eventsRead) };
	const { events, next } = await sessionEvents(row, { ...query, bytes: String(glanceBytes) });
	const account = read(row, events);
	const mayBeFurtherUp = account.lack && next && events.length < eventsRead;
	return mayBeFurtherUp ? read(row, (await sessionEvents(row, query)).events) : account;
});

/** @param {Row} row */
export const pauseKey = ({ fleet, session }) => `paused${keyOf(fleet, session)}`;

/** Is accountOf for a paused session. @param {Row} row */
export const pauseOf = (row) => lookUp(pauseKey(row), () => readPhase(row, "paused"));

/** Returns when a session was paused, if pauseOf has read that. A row's `since` is older than its pause. @param {Row} row */
export const knownPauseTime = (row) => lookups.get(pauseKey(row))?.account?.time ?? "";

/** Reports whether a row is a call of `sluice ask` that has ended. It has no run to say how (R2250). @param {Row} row */
export const isEndedAsk = (row) => row.agent === "ask" && row.state === "ended" && !row.last_run;

/** Is accountOf for such a call. @param {Row} row */
export function stopOf(row) {
	const [kept] = isKept(row.session) ? [row] : keptOf(row); // each key has its own asking session (R5060)
	return lookUp(runKey(row), () => (kept ? readWithdrawal(kept) : readPhase(row, "stopped")));
}

/** Reads who has stopped a kept question, and when. A worker's withdrawal names nobody. @param {Row} row @returns {Promise<Account>} */
async function readWithdrawal(row) {
	const { events: [end] } = await sessionEvents(row, { filter: JSON.stringify({ type: "attention.resolved" }), last: "1", fresh: "1" });
	return end?.sluicereason === "withdrawn" ? { by: teammateOf(row, end), time: end.time, key: text(end.sluicekey) } : {};
}

/** Reads who has last brought a session into a phase, and when. @param {Row} row @param {string} subject @returns {Promise<Account>} */
async function readPhase(row, subject) {
	const { events: [status] } = await sessionEvents(row, { filter: JSON.stringify({ type: "progress.status", subject }), last: "1" });
	return status ? { by: teammateOf(row, status), time: status.time } : {};
}

/** Forgets who has paused a session, or any: a row does not tell one pause from the next. @param {Row} [row] */
export function forgetPause(row) {
	if (row) lookups.delete(pauseKey(row));
	else for (const key of lookups.keys()) if (key.startsWith("paused")) lookups.delete(key);
}

/** Names who has caused an event, unless that is the session's own person or the user. @param {Row} row @param {AgentEvent} event */
function teammateOf(row, event) {
	return [row.owner ?? row.person, relay.name || "(plain)"].includes(text(event.sluiceby)) ? "" : verified(event);
}

/** @param {string} key @param {() => Promise<Account>} ask */
function lookUp(key, ask) {
	const lookup = lookups.get(key) ?? { tries: 0, dueAt: 0 };
	lookups.delete(key); // so that the least recently used one goes first
	remember(lookups, key, lookup, maxLookups);
	return advance(lookup, { ask, drawWithin: runDelay });
}

/** Returns what a lookup has found, and asks if that is due. @param {Lookup} lookup @param {Task} task */
export function advance(lookup, task) {
	const isDue = lookup.tries < maxTries && performance.now() >= lookup.dueAt;
	if (isDue) waiting.set(lookup, task);
	startWaiting();
	return lookup.account;
}

/** Call it before each redraw, which asks again for what it still shows. */
export const dropWaitingLookups = () => waiting.clear();

function startWaiting() {
	for (const [lookup, task] of waiting) {
		if (requests >= maxRequests || !relay.live) return;
		waiting.delete(lookup);
		void fetchAccount(lookup, task);
	}
}

/** @param {Lookup} lookup @param {Task} task */
async function fetchAccount(lookup, { ask, drawWithin }) {
	requests++;
	lookup.dueAt = Infinity;
	try {
		lookup.account = await ask();
		lookup.failures = 0;
	} catch (error) {
		lookup.account ??= { lack: "unread" };
		lookup.failures = (lookup.failures ?? 0) + 1;
		const isTemporary = error instanceof Temporary;
		if (!isTemporary) lookup.tries++;
		lookup.dueAt = performance.now() + (isTemporary ? waitAfter(error, lookup.failures) : retryAfter * lookup.tries);
	}
	requests--;
	startWaiting();
	repaint(requests > 0 ? drawWithin : 0);
}

/** @param {Row} row @param {AgentEvent[]} events @returns {Account} */
function read(row, events) {
	const run = row.last_run;
	const end = events.find(({ epoch = 0, seq }) => epoch === (run?.epoch ?? 0) && seq === (run?.seq ?? 0));
	if (!end) return { lack: "gone" };
	if (end.type === "run.cancelled") return { by: teammateOf(row, end), reply: text(end.data?.reason) };
	const said = events.findLast((event) => replyTypes.includes(event.type) && end.run && event.run === end.run);
	const reply = end.type === "run.failed" ? capital(causeOf(end)) : replyOf(end) || (said && replyOf(said));
	if (reply) return { reply };
	return { lack: end.capture === "redacted" || end.capture === "full" ? "empty" : "withheld" };
}
