// Says how a question ended: who answered it, and what.

import { answerer, verified } from "./actor.mjs";
import { readFields } from "./form.mjs";
import { readCodeSpans } from "./markdown.mjs";
import { readChoices, widerAllows } from "./prompt.mjs";
import { isKept, record, text } from "./wire.mjs";
import { excerpt } from "./words.mjs";

/** @import {Ending} from "./questions.mjs" */
/** @import {AgentEvent} from "./wire.mjs" */

const verbs = new Map([["allow", "Allowed"], ["deny", "Denied"], ["decline", "Declined"]]);
const keptEnds = new Map([["withdrawn", "Withdrawn"], ["void", "Voided"], ["expired", "Expired"]]);
const setAside = new Map([["set-aside", "its approver is no longer asked"], ["revoked", "its approver’s access has ended"]]);

/** Returns the name of the chosen option, if there is one. A wider allow keeps its whole label. @param {AgentEvent} asked @param {AgentEvent | undefined} answer */
function chosen(asked, answer) {
	const id = text(record(answer?.data?.answer).option);
	const option = readChoices(asked.data?.options).find((one) => one.id === id);
	const name = (widerAllows.has(id) ? option?.label : option?.name) ?? id;
	return readCodeSpans(name).map((span) => span.text).join("");
}

/** Lists a form's values under their labels, in the order of its fields. @param {AgentEvent} asked @param {unknown} values */
function filledIn(asked, values) {
	const fields = new Map(readFields(asked).map((field) => [field.id, field]));
	const order = [...fields.keys()];
	return Object.entries(record(values)).sort(([a], [b]) => order.indexOf(a) - order.indexOf(b)).map(([id, value]) => {
		const field = fields.get(id);
		const given = [value].flat().map((one) => (typeof one === "string" ? one : JSON.stringify(one)));
		const labels = given.map((one) => field?.choices.find((choice) => choice.id === one)?.name ?? one);
		return `${field?.name ?? id} = ${labels.join(", ")}`;
	});
}

/** @param {string[]} parts */
const inBrief = (parts) => excerpt(parts.filter(Boolean).join("; ").replace(/\s+/g, " "));

/** Returns the chosen option, with the values that go with it. @param {AgentEvent} asked @param {AgentEvent} answer */
export function describeChoice(asked, answer) {
	const option = chosen(asked, answer);
	const values = option && inBrief(filledIn(asked, record(answer.data?.answer).values));
	return values ? `${option} (${values})` : option;
}

/** @param {AgentEvent} asked @param {Ending} ending */
function describeAnswer(asked, ending) {
	const answered = ending["attention.answered"];
	const answer = record(answered?.data?.answer);
	const verb = verbs.get(text(answer.option));
	const reach = widerAllows.get(text(answer.option));
	const who = verified(answered ?? ending["attention.resolved"]) || answerer(asked, answered);
	const said = text(answer.text) && `“${text(answer.text)}”`;
	const what = inBrief([verb ? "" : chosen(asked, answered), said, ...filledIn(asked, answer.values)]);
	return `${verb ?? (reach ? `Allowed ${reach}` : "Answered")}${who && ` ${who}`}${what && `: ${what}`}`;
}

/** Says how far a kept question has come. An answer has no effect until a worker takes it (R5083). @param {AgentEvent} asked @param {Ending} ending */
function describeKept(asked, ending) {
	const { "attention.answered": answered, "attention.resolved": resolved } = ending;
	const answer = describeAnswer(asked, ending);
	const reason = text(resolved?.sluicereason);
	if (reason === "replaced") return "Asked again, with another list of approvers";
	if (setAside.has(reason)) return `Asked again. The answer${answered ? ` (${answer})` : ""} was set aside, because ${setAside.get(reason)}`;
	if (reason) {
		const end = [keptEnds.get(reason) ?? "Ended", verified(resolved)].filter(Boolean).join(" ");
		return answered ? `${end} before a worker took the answer (${answer})` : `${end} without an answer`;
	}
	const given = answered?.data?.answer;
	if (record(given).option === "deny") return answer; // it is final at once
	if (!resolved) return `${answer}. No worker has taken the answer yet`;
	return given ? `${answer}. A worker has taken the answer` : answer; // a hidden answer may be a Deny
}

/** Describes an ending without regard to this page's answer. It is empty if there is none. @param {AgentEvent} asked @param {Ending} ending */
export function describeEnding(asked, ending) {
	if (isKept(asked.session) && (ending["attention.answered"] || ending["attention.resolved"])) return describeKept(asked, ending);
	const resolution = ending["attention.resolved"]?.data?.resolution;
	if (ending["attention.answered"] || resolution === "answered") return describeAnswer(asked, ending);
	if (ending["attention.timeout"]) return "Timed out without an answer";
	if (resolution === "auto") return "Decided automatically";
	const stopper = verified(ending["attention.resolved"]);
	if (stopper) return `Stopped ${stopper}`;
	return ending["attention.resolved"] ? "Dismissed, or settled in the agent’s window" : "";
}
