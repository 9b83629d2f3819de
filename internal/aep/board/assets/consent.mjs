// Decides what a card says about who asks, what it offers, and what an answer carries.
// Anybody who may publish into a session can repeat a question or rename the session.

import { digest } from "./digest.mjs";
import { nameOf } from "./names.mjs";
import { readChoices } from "./prompt.mjs";
import { isKept, record, text } from "./wire.mjs";
import { ownerOf } from "./words.mjs";

/** @import {Question} from "./questions.mjs" */
/** @import {AgentEvent, Row} from "./wire.mjs" */
/** @typedef {{option?: string, text?: string, values?: object}} Answer */
/** @typedef {{title: string, task: string, who: string}} Heading */

const maxNameLength = 1024; // as in a row

/** Returns the HOST of aep://HOST/…, as SourceHost in codec/aep does. @param {string} source */
function hostOf(source) {
	const [, host = ""] = /^aep:\/\/([^/]*)/.exec(source) ?? [];
	try {
		return decodeURIComponent(host);
	} catch {
		return host;
	}
}

/**
 * Names a question by its own attributes. Its row adds what they lack, unless the
 * session's names have changed since it was asked (R2502).
 * @param {Row} row @param {AgentEvent} event @returns {Heading}
 */
export function headingOf(row, event) {
	/** @type {Partial<Row>} */
	const names = row.renamed?.includes(event.id) ? {} : row;
	const [agent, host, project, person] = [event.agent, isKept(row.session) ? "" : hostOf(event.source), event.sluiceproject, event.sluiceperson].map((name) => text(name).slice(0, maxNameLength));
	const name = nameOf({ session: row.session, started: row.started, agent, title: names.title, label: names.label, questions: [event] });
	const place = project || names.project;
	return { title: place || name, task: place ? name : "", who: ownerOf({ ...row, person: row.owner || person || names.person, host, agent }) };
}

/** Returns a digest of what is asked and by whom. A restart may change the source, so that is left out (R3060). @param {AgentEvent} event */
function wordingOf({ agent, subject, capture, sluiceproject, sluiceperson, data }) {
	const asked = Object.entries(record(data)).filter(([name]) => name !== "respond_via" && name !== "expires_at");
	return digest([agent, subject, capture, sluiceproject, sluiceperson, Object.fromEntries(asked)]);
}

/** Reports whether two questions are known to differ in more than the source and the way of answering. @param {AgentEvent} a @param {AgentEvent} b */
export const differ = (a, b) => !!a.data && !!b.data && wordingOf(a) !== wordingOf(b);

/** Reports whether the relay, this page or the agent has found a second text (R2506, R2507). @param {Question} question */
export const inConflict = ({ disputed, attempts }) => disputed === true || attempts.some(({ differs }) => differs);

/** Returns the one option of a question whose text is in doubt. Its label is not the question's, which may be forged. @param {AgentEvent} event */
export function denialOf({ session, data }) {
	const offered = readChoices(data?.options).map(({ id }) => id);
	const id = offered.includes("decline") && !offered.includes("deny") && !isKept(session) ? "decline" : "deny";
	return readChoices([{ id }])[0];
}

/**
 * Returns the capture level and the data of an answer, or nothing if it must not be sent.
 * @param {Question} question @param {AgentEvent} shown what the card was built from @param {Answer} answer
 * @returns {Pick<AgentEvent, "capture" | "data"> | undefined}
 */
export function bind(question, shown, answer) {
	if (inConflict(question) || (isKept(shown.session) && !shown.data)) {
		// The text on the card may be the forged one, and its digest would void the denial.
		if (answer.option !== denialOf(shown).id) return undefined;
		return { capture: answer.text ? "redacted" : undefined, data: { answer } }; // the level of free text (AEP-0004)
	}
	if (!shown.data) return undefined;
	// A digest lets a reader guess the text, so it has the text's level.
	const capture = (shown.capture ?? "full") === "full" ? "full" : "redacted";
	return { capture, data: { answer, sluicedigests: [digest(shown.data)], sluiceceiling: question.ceiling } };
}
