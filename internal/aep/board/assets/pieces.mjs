// Joins the pieces of a streamed reply into one entry (R3421).

import { keyOf, text } from "./wire.mjs";
import { joined } from "./words.mjs";

/** @import {Entry} from "./entries.mjs" */
/** @import {AgentEvent} from "./wire.mjs" */

/**
 * A reply whose whole text has not come yet.
 * @typedef {object} Draft
 * @property {Entry} entry
 * @property {number} next the index of the piece that is due
 * @property {boolean} [hasGap]
 */

const gapMark = " […] ";

/** @param {AgentEvent} event */
export const isPiece = ({ type }) => type === "x.sluice.message.delta";

/** @param {AgentEvent} event */
export const messageKey = ({ source, run, subject }) => keyOf(source, run, subject);

/** Says why a reply's whole text ends early, if it does. @param {AgentEvent} event */
export function shortfallOf({ data = {} }) {
	if (data.aborted) return "interrupted";
	if (!data.incomplete) return "";
	return data.pieces ? "too long to show whole" : "interrupted";
}

/** @param {Draft} draft @param {"writing" | "interrupted"} state */
function setState({ entry, hasGap }, state) {
	entry.how = joined(state, hasGap && "parts are missing");
	entry.tone = state === "writing" ? "open" : undefined;
}

/** Adds a piece to its reply, and returns the entry if that is new. @param {Map<string, Draft>} drafts @param {AgentEvent} event */
export function addPiece(drafts, event) {
	const piece = text(event.data?.text);
	if (!piece) return undefined; // the capture level has removed it
	const key = messageKey(event);
	const known = drafts.get(key);
	/** @type {Draft} */
	const draft = known ?? { entry: { event, kind: "reply", what: "Agent", detail: "", said: "" }, next: 0 };
	const index = typeof event.data?.index === "number" ? event.data.index : draft.next;
	if (index < draft.next) return undefined;
	if (index > draft.next) {
		draft.hasGap = true;
		draft.entry.said += gapMark;
	}
	draft.entry.said += piece;
	draft.next = index + 1;
	setState(draft, "writing");
	drafts.set(key, draft);
	return known ? undefined : draft.entry;
}

/** Gives a draft its whole text, and returns its entry, if there is one. @param {Map<string, Draft>} drafts @param {Entry} whole */
export function completeDraft(drafts, { event, said, how }) {
	const key = messageKey(event);
	const draft = drafts.get(key);
	if (!draft) return undefined;
	drafts.delete(key);
	const { entry, next, hasGap } = draft;
	const { incomplete, aborted, pieces } = event.data ?? {};
	const written = text(entry.said).trim();
	const keepsPieces = !said || (incomplete && !hasGap && written.length > said.length);
	const isComplete = keepsPieces && !hasGap && !aborted && next === pieces;
	return Object.assign(entry, { said: keepsPieces ? written : said, how: isComplete ? "" : how, tone: undefined });
}

/** Marks the drafts that the end of a run or session leaves open. @param {Map<string, Draft>} drafts @param {AgentEvent} end */
export function interruptDrafts(drafts, end) {
	for (const draft of drafts.values()) {
		if (end.type === "session.ended" || draft.entry.event.run === end.run) setState(draft, "interrupted");
	}
}

/** Ends all drafts when the agent has restarted. It may use their IDs again. @param {Map<string, Draft>} drafts */
export function dropDrafts(drafts) {
	for (const draft of drafts.values()) setState(draft, "interrupted");
	drafts.clear();
}
