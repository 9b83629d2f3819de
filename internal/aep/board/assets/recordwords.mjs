// Puts the record of a kept question into words. A token's filter or ceiling may have left out any name or answer (R5051).

import { byName } from "./actor.mjs";
import { format } from "./format.mjs";
import { count, joined } from "./words.mjs";

/** @import {Approval, Round} from "./records.mjs" */

/** @param {(string | undefined)[]} parts */
const spaced = (...parts) => parts.filter(Boolean).join(" ");

/** @param {string} time */
export const timeOf = (time) => format(Date.parse(time), "time");

/** @param {Approval} approval */
export const isLive = ({ state }) => state === "open" || state === "answered";

/** @param {Approval} approval */
function endingOf({ state, stopped, ended_by: by }) {
	if (state !== "withdrawn") return state === "void" ? "Voided" : "Expired";
	return stopped ? `Withdrawn ${byName(by) || "by a person"}` : "Withdrawn by its worker or by a deletion";
}

/** Says what has become of a question, and through whom. @param {Approval} approval @returns {{words: string, tone: string}} */
export function outcomeOf(approval) {
	const { state, option, by, from } = approval;
	const answer = spaced(option === "allow" ? "Allowed" : "Answered", byName(by));
	switch (state) {
		case "open": return { words: spaced("Waiting", from && `for ${from.join(", ")}`), tone: "open" };
		case "answered": return { words: `${answer}, not taken yet`, tone: "good" };
		case "taken": return { words: `${answer}, and taken`, tone: "good" };
		case "denied": return { words: spaced("Denied", byName(by)), tone: "bad" };
	}
	const ending = endingOf(approval);
	return approval.answered_at ? { words: `${ending} before a worker took the answer (${answer})`, tone: "warn" } : { words: ending, tone: "" };
}

/** Returns what the answer holds besides an Allow or a Deny. @param {Approval} approval */
export function answerOf({ option, text, values = {} }) {
	const fields = Object.entries(values).map(([name, value]) => `${name}: ${JSON.stringify(value)}`);
	return joined(option !== "allow" && option !== "deny" && option, text, ...fields);
}

/** Returns the names and times of what has happened, and of a live question's deadline. @param {Approval} approval */
export function timesOf(approval) {
	const { state, asked_at, answered_at, taken_at, ended_at, expires_at } = approval;
	const times = { Asked: asked_at, Answered: answered_at, Taken: taken_at, Ended: !taken_at && state !== "denied" && ended_at, Expires: isLive(approval) && expires_at };
	return Object.entries(times).flatMap(([name, time]) => (time ? [{ name, time }] : []));
}

/** @param {Round} round */
function roundWords({ why, ended_at, by, answered_at }) {
	if (why === "replaced") return `${timeOf(ended_at)}: handed over to other approvers.`;
	const cause = why === "revoked" ? "that token was no longer valid" : "the approvers had changed";
	return `${timeOf(ended_at)}: ${spaced("the answer", byName(by), answered_at && `(${timeOf(answered_at)})`)} was set aside, because ${cause}.`;
}

/** Returns a line for each earlier round, oldest first. @param {Approval} approval */
export function roundsOf({ rounds = 1, earlier = [] }) {
	const forgotten = rounds - 1 - earlier.length;
	return [...(forgotten > 0 ? [`The record no longer has its first ${count(forgotten, "round")}.`] : []), ...earlier.map(roundWords)];
}
