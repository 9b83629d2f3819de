// What a worker and its readers agree on. Numbers such as R4310 are rules of docs/protocols/chat.md.
import { SluiceError } from "../client.mjs";

/** @import { Client, Event } from "../client.mjs" */
/** @typedef {Record<string, any>} Json An object that has not been checked. */

/** Its data is one chunk of a reply. */
export const chunkType = "x.chat.message.chunk";
/** Its data is the chunk that starts or ends a text. */
export const boundaryType = "x.chat.message.boundary";
/** Its data is a part of the JSON of a chunk that is too large for one event. */
export const fragmentType = "x.chat.message.fragment";
export const aliveType = "x.chat.run.alive";
export const runEnds = ["run.finished", "run.cancelled", "run.failed"];

export const failedText = "The reply has failed.";
export const interruptedText = "The reply was interrupted.";

/** Returns what a tab shows for a run.failed. @param {Event} event @returns {string} */
export function errorTextOf({ data }) {
	const message = data?.error?.message;
	return typeof message === "string" ? message : failedText;
}

/** @param {unknown} condition @param {string} message @returns {asserts condition} */
export function demand(condition, message) {
	if (!condition) throw new SluiceError("usage", message);
}

/** Refuses the first option that a call does not know (R4851). @param {string} call @param {object} options @param {(name: string) => boolean} isKnown */
export function checkOptions(call, options, isKnown) {
	for (const name of Object.keys(options)) demand(isKnown(name), `${call} has no option "${name}"`);
}

/** Returns a shallow copy of a list or an object, which its owner may change later (R4980). @template T @param {T} value @returns {T} */
export function copyOf(value) {
	if (typeof value !== "object" || value === null) return value;
	return /** @type {T} */ (Array.isArray(value) ? [...value] : { ...value });
}

/** Reports whether a call has failed because its client is closed. @param {unknown} error */
export function isClosed(error) {
	return error instanceof Error && error.message === "the client is closed"; // the client may be another copy of the module
}

/** Returns a session's row, if it has one, and the cursor for later events. @param {Client} sluice @param {string} session @param {{since?: string, signal?: AbortSignal}} [options] */
export async function lookUp(sluice, session, options) {
	const { sessions, cursor } = await sluice.sessions({ ...options, filter: { session } });
	return { row: sessions.find((row) => row.session === session), cursor };
}
