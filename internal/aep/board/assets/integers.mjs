// Keeps the digits of a long integer in a call. Rounded, it would be another ID (R3811).

import { list, record, text } from "./wire.mjs";

// Integers are exact up to 2^53, which has 16 digits and starts with a 9.
const longInteger = /[:,[]\s*-?(?:\d{17}|9\d{15})/;
// The page only shows these. It computes neither a sum nor a digest from them.
const shownNames = ["args", "args_redacted", "result", "result_redacted", "error"];

const { rawJSON } = /** @type {JSON & {rawJSON?: (source: string) => object}} */ (JSON);

/** @param {string} _ @param {unknown} value @param {{source?: string}} [context] */
function keepDigits(_, value, context) {
	const mayBeRounded = typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER;
	return mayBeRounded && rawJSON && context?.source ? rawJSON(context.source) : value;
}

/** Returns the data of the tool.* events in an event or a page of events. @param {unknown} message */
function callsIn(message) {
	const events = [message, ...list(record(message).events)].map(record);
	return events.filter(({ type }) => text(type).startsWith("tool.")).map(({ data }) => record(data));
}

/** Is JSON.parse, but JSON.stringify gives a call's long integers back as they came. @param {string} json */
export function parseMessage(json) {
	const message = JSON.parse(json);
	const calls = callsIn(message);
	if (calls.length === 0 || !longInteger.test(json)) return message;
	try {
		for (const [i, exact] of callsIn(JSON.parse(json, keepDigits)).entries()) {
			for (const name of shownNames) if (name in exact) calls[i][name] = exact[name];
		}
	} catch {
		// A reviver recurses, so deep nesting can overflow the stack. The rounded numbers then stay.
	}
	return message;
}
