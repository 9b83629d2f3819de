// A kept question has a session of its own, which the relay emits. The page shows it as
// part of the session that asked, which may have no row (R5080).

import { perChange, rows } from "./rows.mjs";
import { isKept, placeKey, text } from "./wire.mjs";

/** @import {AgentEvent, Place, Row} from "./wire.mjs" */

/**
 * Returns the asking session if the row is a kept question's, and else "". A ceiling of none hides `parent`, but no attribute.
 * @param {Pick<Row, "session" | "parent" | "questions">} row
 */
export const askerOf = ({ session, parent, questions }) => (isKept(session) ? parent || text(questions?.[0]?.sluiceasker) : "");

/** Returns the session under which a row is shown. @param {Row} row @returns {Place} */
export const shownUnder = (row) => ({ session: askerOf(row) || row.session, fleet: row.fleet });

/** Groups the rows of kept questions by their asking session's placeKey. @param {Map<string, Row>} all */
function byAsker(all) {
	/** @type {Map<string, Row[]>} */
	const groups = new Map();
	for (const row of [...all.values()].filter(askerOf)) {
		const key = placeKey(shownUnder(row));
		const group = groups.get(key) ?? [];
		group.push(row);
		groups.set(key, group);
	}
	return groups;
}

const current = perChange(() => byAsker(rows));

/** Returns the rows of a session's kept questions. @param {Place} place */
export const keptOf = (place) => current().get(placeKey(place)) ?? [];

/** Reports whether a kept question waits for an answer, or for a worker to take it. @param {Row} row */
export const isLive = ({ state }) => state !== "ended";

/** Reports whether an attention.resolved ends only a round, after which the question is asked again (R5029). @param {AgentEvent | undefined} resolved */
export const endsRound = (resolved) => isKept(resolved?.session) && ["replaced", "set-aside", "revoked"].includes(text(resolved?.sluicereason));

/** Says that a session has an answer which waits for a worker, if so. @param {Place} place */
export const untakenNote = (place) => (keptOf(place).some((row) => isLive(row) && !row.open_questions) ? "answer not taken yet" : "");

/** Makes a row for an asking session that has none. @param {Row[]} kept its questions, at least one @returns {Row} */
function standIn(kept) {
	const latest = kept.reduce((a, b) => (b.since > a.since ? b : a));
	const { fleet, agent, since, started, project, person, owner, heard, connected } = kept.find(isLive) ?? latest;
	return { session: askerOf(latest), fleet, agent, state: kept.some(isLive) ? "idle" : "ended", since, started, project, person, owner, heard, connected };
}

/** Returns a session's row with its kept questions in it. @param {Row | undefined} own @param {Row[]} kept */
export function withQuestions(own, kept) {
	if (kept.length === 0) return own;
	const row = own ?? standIn(kept);
	const open = kept.filter((one) => one.open_questions);
	if (open.length === 0) return row;
	const all = [row, ...open];
	/** @param {"open_questions" | "stale_questions"} name */
	const sum = (name) => all.reduce((n, one) => n + (one[name] ?? 0), 0);
	return {
		...row, state: "waiting", since: row.state === "waiting" ? row.since : open[0].since,
		open_questions: sum("open_questions"), stale_questions: sum("stale_questions"), questions: all.flatMap((one) => one.questions ?? []),
	};
}

/** Returns the rows with each asking session and its kept questions as one. @param {Map<string, Row>} all by placeKey */
export function underAskers(all) {
	const groups = byAsker(all);
	if (groups.size === 0) return all;
	const shown = new Map(all);
	for (const [key, kept] of groups) {
		for (const row of kept) shown.delete(placeKey(row));
		shown.set(key, /** @type {Row} */ (withQuestions(all.get(key), kept)));
	}
	return shown;
}
