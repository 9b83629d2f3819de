// Reads what a question asks, and what may be answered.

import { list, record, text } from "./wire.mjs";
import { capital } from "./words.mjs";

/** @import {AgentEvent} from "./wire.mjs" */
/** @typedef {{id: string, label: string}} Choice */

/**
 * Splits a prompt around its command, as ReadPrompt in codec/aep does. The offsets count code points.
 * @param {AgentEvent} event
 */
export function readPrompt({ data }) {
	const { start, end, incomplete } = record(data?.command);
	const points = [...text(data?.prompt)];
	const whole = { ask: points.join(""), command: "", says: "", incomplete: incomplete === true };
	if (typeof start !== "number" || typeof end !== "number" || !Number.isInteger(start) || !Number.isInteger(end)) return whole;
	if (start < 0 || start >= end || end > points.length) return whole;
	return {
		...whole,
		ask: points.slice(0, start).join("").replace(/[ —]{1,8}$/, ""),
		command: points.slice(start, end).join(""),
		says: points.slice(end).join("").trim().replace(/\s+/g, " ").replace(/^\((.*)\)$/, "$1"),
	};
}

/**
 * Reads options or a field's choices. At capture level metadata a label is only
 * a number or the ID (R250), and then the ID says more.
 * @param {unknown} value @returns {Choice[]}
 */
export function readChoices(value) {
	return list(value).map(record).flatMap((choice, i) => {
		const [id, label] = [text(choice.id), text(choice.label)];
		const isPlaceholder = !label || label === id || (label === String(i + 1) && /^\p{L}/u.test(id));
		return id ? [{ id, label: isPlaceholder ? capital(id) : label }] : [];
	});
}

/** Reports whether an option is known to let nothing happen. @param {Choice} option */
export const declines = ({ id }) => ["deny", "decline", "reject", "no", "cancel"].includes(id);

/** Reports whether a command may answer the question. @param {AgentEvent} event */
export function takesCommand({ data }) {
	const via = list(data?.respond_via);
	return via.length === 0 || via.includes("control");
}
