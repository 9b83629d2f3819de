// Names sessions for people. An ID that a machine made up is never a name (R2166).

import { format } from "./format.mjs";
import { askerOf } from "./kept.mjs";
import { codingTools, rows } from "./rows.mjs";
import { placeKey } from "./wire.mjs";

/** @import {Place, Row} from "./wire.mjs" */

// A UUID, a ULID, or an ID of OpenCode.
const generated = /[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}|\b(?!\d+\b)[0-7][\dA-HJKMNP-TV-Z]{25}\b|\bses_[\da-f]{12}[\da-z]{14}\b/i;

/** A hash or a trace ID has letters between its digits. An order's number has none, even beside a word. @param {string} name */
const hasHash = (name) => name.match(/[\da-f]{16,}/gi)?.some((run) => /\d[a-f]+\d/i.test(run));

/** Returns a name unless a machine made it up. @param {string} [name] */
export const meaningful = (name = "") => (generated.test(name) || hasHash(name) ? "" : name);

/** A kept question bears the name of the session that asked it. @param {Pick<Row, "session" | "agent" | "title" | "label" | "started" | "parent" | "questions">} row */
export function nameOf(row) {
	const { agent, title, label, started = "" } = row;
	const session = askerOf(row) || row.session;
	const tool = codingTools.get(agent);
	// A coding tool's label is its branch, which many sessions share.
	const given = title || (!tool && (label || meaningful(session)));
	if (given) return given;
	const who = tool || meaningful(agent) || "Session";
	const time = Date.parse(started);
	return time ? `${who}, ${format(time, "time")}` : who;
}

/** Names a session that may have no row. @param {Place} place */
export function nameAt(place) {
	const row = rows.get(placeKey(place));
	return row ? nameOf(row) : meaningful(place.session) || "Unlisted session";
}
