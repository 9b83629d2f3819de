// Reads what a question asks, and what may be answered.

import { list, record, text } from "./wire.mjs";
import { capital } from "./words.mjs";

/** @import {AgentEvent} from "./wire.mjs" */
/** @typedef {{id: string, preview: string, isWithheld: boolean} & ReturnType<typeof readLabel>} Choice */

const beforeDiff = "\n\n";
const beforePreview = "\n\n";
const verdicts = ["allow", "deny", "decline"];

/** Returns the offsets in a member, if they mark a part of so many code points. @param {unknown} member @param {number} length */
function readRange(member, length) {
	const { start, end } = record(member);
	if (typeof start !== "number" || typeof end !== "number" || !Number.isInteger(start) || !Number.isInteger(end)) return undefined;
	return start >= 0 && start < end && end <= length ? { start, end } : undefined;
}

/**
 * Splits a prompt around its command and before its diff, as ReadPrompt in codec/aep does. The offsets count code points.
 * @param {AgentEvent} event
 */
export function readPrompt({ data }) {
	const { format, incomplete } = record(data?.command);
	const points = [...text(data?.prompt)];
	const command = readRange(data?.command, points.length);
	const diff = readRange(data?.diff, points.length);
	/** @param {number} start @param {number} [end] */
	const part = (start, end) => points.slice(start, end).join("");
	const gap = (diff?.start ?? 0) - beforeDiff.length;
	const hasDiff = diff?.end === points.length && gap >= (command?.end ?? 0) && part(gap, diff.start) === beforeDiff;
	const textEnd = hasDiff ? gap : points.length;
	const whole = {
		ask: part(0, textEnd), command: "", says: "", diff: hasDiff ? part(diff.start) : "",
		isPlan: format === "markdown", isWithheld: !hasDiff && record(data?.diff).withheld === true, incomplete: incomplete === true,
	};
	if (!command) return whole;
	return {
		...whole,
		ask: part(0, command.start).replace(/[ —\n]{1,8}$/, ""),
		command: part(command.start, command.end),
		says: part(command.end, textEnd).trim().replace(/\s+/g, " ").replace(/^\((.*)\)$/, "$1"),
	};
}

/** Splits a label into a name and the description that may follow it (R2150). @param {string} label */
export function readLabel(label) {
	const [, name = label, description = ""] = /^(.+?) — (.+)$/s.exec(label) ?? [];
	return { label, name, description };
}

/** Splits a choice's label before its preview, as ReadChoice in codec/aep does. @param {Record<string, unknown>} choice */
function readPreview(choice) {
	const points = [...text(choice.label)];
	const range = readRange(choice.preview, points.length);
	const before = points.slice(0, range?.start).join("");
	if (range?.end !== points.length || !before.endsWith(beforePreview)) {
		return { label: text(choice.label), preview: "", isWithheld: record(choice.preview) === choice.preview };
	}
	return { label: before.slice(0, -beforePreview.length), preview: points.slice(range.start).join(""), isWithheld: false };
}

/**
 * Reads options or a field's choices. At capture level metadata a label is only
 * a number or the ID (R250), and then the ID says more. A name keeps its case (R2838).
 * @param {unknown} value @returns {Choice[]}
 */
export function readChoices(value) {
	return list(value).map(record).flatMap((choice, i) => {
		const id = text(choice.id);
		const { label, preview, isWithheld } = readPreview(choice);
		const isPlaceholder = !label || label === id || (label === String(i + 1) && /^\p{L}/u.test(id));
		const name = verdicts.includes(id) ? capital(id) : id;
		return id ? [{ id, preview, isWithheld, ...readLabel(isPlaceholder ? name : label) }] : [];
	});
}

/** Reports whether an option is known to let nothing happen. @param {{id: string}} option */
export const declines = ({ id }) => ["deny", "decline", "reject", "no", "cancel"].includes(id);

/** The options that allow the call and later ones too, and how far each goes (R2153). */
export const widerAllows = new Map([["allow-session", "for this session"], ["allow-edits", "with later edits"]]);

/** Reports whether a command may answer the question. @param {AgentEvent} event */
export function takesCommand({ data }) {
	const via = list(data?.respond_via);
	return via.length === 0 || via.includes("control");
}
