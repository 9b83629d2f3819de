// What the core needs of a format, such as the AI SDK's or AG-UI, and what each format needs to judge a post.
//
// A format hands the core its reply as chunks. The core knows text-start, text-delta, text-end, reset-step, error, abort
// and the tool- chunks of calls.mjs, and publishes any other as it is.

/** @import { Event, Session } from "../client.mjs" */
/** @import { Encoder } from "./encoder.mjs" */
/** @import { Json } from "./wire.mjs" */
/**
 * @template Posted
 * @template {Reply} R
 * @typedef {object} Format
 * @property {(body: any) => Posted} parse Checks a post, or throws a Refusal.
 * @property {(posted: Posted, stored: any, start: Start) => R} accept Applies it to what the database has, or throws a Refusal. It runs in the transaction, perhaps more than once.
 * @property {JoinOf} joinOf
 */
/** @typedef {{run: string, cursor: string, isNewSession: boolean, questions: Event[]}} Start The new run, a cursor from before its first event, whether the relay has no such session yet, and its open questions. */
/** @typedef {(chunk: Json) => {id: string, member: string} | undefined} JoinOf For a delta that may be joined with the next: what it continues, and the member that has its text. */
/**
 * @typedef {object} Reply What one run writes.
 * @property {unknown} saved What the database gets for the post. It marks the turn as this run's.
 * @property {(stored: any) => unknown} [undo] Returns what to save if the run cannot start, so that the post can be made again.
 * @property {string | undefined} prompt
 * @property {string | undefined} title
 * @property {(outlet: Outlet) => Promise<void>} begin Publishes what comes before the first chunk.
 * @property {(outlet: Outlet) => Promise<void>} [finish] Publishes what follows the last save of a whole reply.
 * @property {() => void} [noteAllow] Notes an Allow for `ask`. A save follows before the tool goes on.
 * @property {(chunk: Json) => boolean} add Takes a chunk, which it may amend, and reports whether to save before that is published.
 * @property {() => boolean} isWhole Reports whether the calls that a stream has left open at its end are for the page.
 * @property {() => Json[]} endings Returns the chunks that end all that is open.
 * @property {(toolCallId: string) => (how: "answered" | "unanswered") => void} noteQuestion Notes that a call waits. The returned function is called before it goes on.
 * @property {(stage: "open" | "whole" | "cut-off") => Json} snapshot
 * @property {(stored: any, snapshot: Json) => unknown} place Returns what to save, or nothing if a later turn has begun.
 */
/** @typedef {{encoder: Encoder, session: Session, checkpoint: () => Promise<void>, publishPrompts: boolean}} Outlet */

/** In characters, for one line of the board's list. */
const titleLength = 80;

/** Its message goes to the page, so it repeats nothing that was posted. */
export class Refusal extends Error {
	/** @param {number} status @param {string} message */
	constructor(status, message) {
		super(message);
		this.status = status;
	}
}

/** @param {unknown} condition @param {string} message @returns {asserts condition} */
export function check(condition, message) {
	if (!condition) throw new Refusal(400, message);
}

/** Returns the start of a prompt, on one line. @param {string} prompt */
export function titleOf(prompt) {
	const line = prompt.trim().replace(/\s+/g, " ");
	const head = [...line.slice(0, 2 * titleLength)].slice(0, titleLength).join(""); // a character may take two units
	return head === line ? line : `${head}…`;
}
