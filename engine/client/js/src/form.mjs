// The fields of a question, and the check of their values (R5103).

import { demand } from "./errors.mjs";
import { checkOptions } from "./options.mjs";
import { bytesOf, isObject, isText } from "./values.mjs";

/** @import * as api from "../client.mjs" */

const maxValueBytes = 4096;

/** @param {api.Field} field @param {any} value */
function fits({ type, min = -Infinity, max = Infinity }, value) {
	if (type === "boolean") return typeof value === "boolean";
	if (type === "string") return isText(value) && /\P{White_Space}/u.test(value) && bytesOf(value) <= maxValueBytes;
	// A larger number may have been rounded.
	return typeof value === "number" && Math.abs(value) <= Number.MAX_SAFE_INTEGER && value >= min && value <= max;
}

/** Says which values fit a field. @param {api.Field} field */
function needOf({ id, type, min, max }) {
	const from = min === undefined ? "" : ` from ${min}`;
	const upTo = max === undefined ? "" : ` up to ${max}`;
	const needs = { boolean: "true or false", string: "a text that is not blank, of at most 4,096 bytes", number: `a number${from}${upTo}` };
	return `the field ${JSON.stringify(id)} needs ${needs[type]}`;
}

/** @param {api.Field} field */
function checkField(field) {
	checkOptions("a field", field);
	const { id, type, label, min, max } = field;
	demand(isText(id) && ["string", "number", "boolean"].includes(type), 'a field needs an id, and the type "string", "number" or "boolean"');
	demand(label === undefined || isText(label), "a field's label must be a text");
	const isBound = (/** @type {unknown} */ bound) => bound === undefined || (type === "number" && Number.isFinite(bound));
	demand(isBound(min) && isBound(max), "min and max must be finite, and only a number has them");
	demand((min ?? -Infinity) <= (max ?? Infinity), "a field's min is above its max");
	demand(field.default === undefined || fits(field, field.default), `a default does not fit: ${needOf(field)}`);
}

/** Returns a form's members of a question. The defaults go into context, because a reader of metadata gets all of a field's bounds. @param {readonly api.Field[]} fields */
export function formOf(fields) {
	demand(Array.isArray(fields) && fields.length >= 1 && fields.length <= 16, "fields must list 1 to 16 fields");
	for (const field of fields) checkField(field);
	demand(new Set(fields.map(({ id }) => id)).size === fields.length, "two fields have the same id");
	const defaults = fields.filter((field) => field.default !== undefined).map((field) => [field.id, field.default]);
	return {
		fields: fields.map(({ id, type, label = id, min, max }) => ({ id, type, label, min, max, required: true })),
		context: defaults.length > 0 ? { defaults: Object.fromEntries(defaults) } : undefined,
	};
}

/**
 * Says what is wrong with an Allow's values, without repeating any. A default never stands in for one: the person may have cleared it.
 * @param {api.Field[]} fields @param {unknown} given
 */
export function faultOf(fields, given) {
	const values = isObject(given) ? given : {};
	const unfit = fields.find((field) => !fits(field, values[field.id]));
	if (unfit) return needOf(unfit);
	return Object.keys(values).length > fields.length ? "the answer has a value for a field that the question lacks" : undefined;
}
