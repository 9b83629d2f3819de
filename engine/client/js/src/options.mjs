// Checks of a call's options and filter. What is ignored there would select more than the caller has asked for (R4850, R4851).

import { demand } from "./errors.mjs";
import { isObject, stringify } from "./values.mjs";

/** @import { Json } from "./values.mjs" */

/** The options of each call, as client.d.mts declares them. */
const known = {
	connect: ["url", "token", "keepToken", "agent", "commands", "onProblem", "maxPending", "timeout", "heartbeat"],
	session: ["shared", "epoch", "source", "attributes"],
	ask: ["options", "text", "fields", "labels", "from", "addressed", "digestOptional", "capture", "run", "step", "cause", "timeout", "signal", "key", "wait", "repeatable"],
	"a field": ["id", "type", "label", "default", "min", "max"],
	usage: ["model", "inputTokens", "outputTokens", "cost", "currency"],
	reply: ["id", "join", "attributes"],
	command: ["question", "id", "attributes", "timeout"],
	sessions: ["filter", "since", "signal"],
	approvals: ["state", "since", "askedSince", "askedBefore", "by", "session", "key", "fleet", "signal"],
	follow: ["filter", "cursor", "last", "fleet", "delay", "showFleet", "compress", "transport", "signal"],
	add: ["last", "fleet"],
	remove: ["fleet"],
	watch: ["filter", "transport", "signal"],
};

/** A Map or a Promise is none: it would read as an empty object. @param {unknown} value @returns {value is Json} */
export const isRecord = (value) => isObject(value) && Object.prototype.toString.call(value) === "[object Object]";

/** @param {keyof typeof known} call @param {unknown} options */
export function checkOptions(call, options) {
	const names = known[call];
	demand(isRecord(options), `the options of ${call} must be an object`);
	const unknown = Object.keys(options).find((name) => !names.includes(name));
	demand(unknown === undefined, `${call} has no option "${unknown}", only ${names.join(", ")}`);
}

/** Returns a copy of a filter, which the caller may change later. @param {unknown} given @returns {Json | undefined} */
export function filterOf(given) {
	if (given === undefined) return undefined;
	demand(isRecord(given), 'filter must be an object, such as { agent: "deployer" }');
	const filter = JSON.parse(stringify(given));
	// JSON leaves out undefined and functions, and writes null for them in a list.
	for (const [name, value] of Object.entries(given)) {
		const isKept = Object.hasOwn(filter, name) && ![value].flat().includes(undefined);
		demand(isKept, `filter.${name} lacks a value; to select any, leave it out`);
	}
	return filter;
}
