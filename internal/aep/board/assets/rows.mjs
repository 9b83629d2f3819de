// The fleet as the relay last described it. A snapshot takes effect only when
// it is complete, so the page never shows half a fleet.

import { isKept, onlyReports, placeKey } from "./wire.mjs";

/** @import {Place, Row, Snapshot} from "./wire.mjs" */

/** @type {Map<string, Row>} by placeKey */
export let rows = new Map();
/** @type {Map<string, Row> | undefined} */
let arriving;
let changeCount = 0; // of rows
let arrivingOutdated = "";
/** @type {string | undefined} the capture ceiling at which the rows were sent (R2504) */
export let ceiling;
/** @type {string | undefined} */
let arrivingCeiling;
let clockOffset = 0;
/** @type {string[] | undefined} the owners whom the token answers for, if its fleet has owners */
let answersFor;

/** What this page knows of its relay. outdated is its reason why the rows may be old; then it is not live. name is the token's. */
export const relay = { loaded: false, live: false, outdated: "", name: "", open: false, mayControl: false, readsAllFleets: false };

/** Returns the relay's time, because a device's clock may be wrong. */
export const now = () => Date.now() + clockOffset;

/** @param {Snapshot} snapshot */
export function beginSnapshot(snapshot) {
	arriving = new Map();
	arrivingOutdated = snapshot.outdated ?? "";
	arrivingCeiling = snapshot.ceiling;
	clockOffset = Date.parse(snapshot.now) - Date.now() || 0;
	relay.name = snapshot.name ?? "";
	relay.open = snapshot.open === true;
	relay.mayControl = snapshot.may?.includes("control") ?? false;
	answersFor = snapshot.answers_for;
}

export function endSnapshot() {
	rows = arriving ?? rows;
	changeCount++;
	arriving = undefined;
	ceiling = arrivingCeiling;
	relay.loaded = true;
	relay.outdated = arrivingOutdated;
	relay.live = !relay.outdated;
}

/** @param {Row} row */
export function putRow(row) {
	(arriving ?? rows).set(placeKey(row), isKept(row.session) ? { ...row, host: undefined } : row); // "relay" is no machine
	changeCount++;
}

/** @param {Place} place */
export function removeRow(place) {
	(arriving ?? rows).delete(placeKey(place));
	changeCount++;
}

/**
 * Returns a function that keeps its result until a row changes.
 * @template T @param {() => T} compute depends only on the rows @returns {() => T}
 */
export function perChange(compute) {
	/** @type {{at: number, value: T} | undefined} */
	let kept;
	return () => {
		if (kept?.at !== changeCount) kept = { at: changeCount, value: compute() };
		return kept.value;
	};
}

/**
 * Returns a function that computes its result once for each row. A change replaces a row, and never modifies it.
 * @template T @param {(row: Row) => T} compute depends only on the row @returns {(row: Row) => T}
 */
export function perRow(compute) {
	/** @type {WeakMap<Row, T>} */
	const kept = new WeakMap();
	return (row) => {
		let value = kept.get(row);
		if (value === undefined) {
			value = compute(row);
			kept.set(row, value);
		}
		return value;
	};
}

/** Returns the rows that have open questions. */
export const askingRows = perChange(() => [...rows.values()].filter((row) => row.open_questions));

/** Reports whether another fleet has a session of this name. Events do not name their fleet. @param {Place} place */
export const hasNamesake = ({ session, fleet }) => [...rows.values()].some((row) => row.session === session && row.fleet !== fleet);

/** Returns how many of a row's open questions are not stale. @param {Row | undefined} row */
export const awaited = (row) => (row?.open_questions ?? 0) - (row?.stale_questions ?? 0);

/** @param {string} pattern @param {string} owner */
const covers = (pattern, owner) => (/(^|[:/])\*$/.test(pattern) ? owner.startsWith(pattern.slice(0, -1)) : pattern === owner);

/** Reports whether the session's owner keeps this token from answering. A token that only watches has no share of its own. @param {Row | undefined} row */
export function isForOthers(row) {
	const owner = row?.owner;
	return relay.mayControl && !!owner && !!answersFor && !answersFor.some((pattern) => covers(pattern, owner));
}

/** Reports whether a session is that of the person who is signed in. @param {Row} row */
export const isMine = (row) => relay.name !== "" && (row.owner ?? row.person) === relay.name;

/** The tools that the adapter connects, by their rows' agent. */
export const codingTools = new Map([
	["claude-code", "Claude Code"], ["codex", "Codex"], ["gemini-cli", "Gemini CLI"], ["qwen-code", "Qwen Code"], ["vscode", "VS Code"], ["opencode", "OpenCode"],
]);

/** Reports whether a coding tool has started, and has had no prompt (R2167). @param {Row} row */
const awaitsPrompt = (row) => row.state === "active" && codingTools.has(row.agent) && !!row.started && !row.run && !row.tool && !row.last_run;

/**
 * Reports whether a session needs no agent until its next run, as a chat between replies (R4640).
 * A coding tool stays connected while it lives, and an OpenTelemetry session never says that it has ended.
 * @param {Row} row
 */
const isBetweenRuns = (row) => row.state === "idle" && !!row.last_run && !row.paused && !codingTools.has(row.agent) && !onlyReports(row.session);

/** Returns the state to show. "silent" keeps a vanished agent from looking busy. @param {Row} row */
export function stateOf(row) {
	if (row.stale_questions && !awaited(row)) return "stale";
	if (row.state === "ended" || row.state === "waiting") return row.state;
	if (!row.heard && !isBetweenRuns(row)) return "silent";
	if (row.paused) return "paused";
	return awaitsPrompt(row) ? "idle" : row.state;
}
