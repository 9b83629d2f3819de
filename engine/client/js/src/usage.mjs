// Tokens and cost, as the relay counts them (R1106, R5101, R5102).

import { demand } from "./errors.mjs";
import { checkOptions } from "./options.mjs";
import { bytesOf, isText } from "./values.mjs";

/** @import * as api from "../client.mjs" */
/** @import { Json } from "./values.mjs" */

export const usageType = "x.sluice.usage.reported";
const countedTypes = new Set([usageType, "run.started", "run.finished", "run.failed", "run.cancelled", "tool.completed"]);
const inputName = "gen_ai.usage.input_tokens";
const outputName = "gen_ai.usage.output_tokens";
const ignoredNames = ["inputTokens", "input_tokens", "outputTokens", "output_tokens", "tokens", "usage"];

/** @param {unknown} value */
const isGiven = (value) => value !== undefined && value !== null;
/** @param {any} value */
const isCount = (value) => Number.isSafeInteger(value) && value >= 0;
/** @param {any} value */
const isAmount = (value) => Number.isFinite(value) && value >= 0;
/** @param {unknown} value */
const isCurrency = (value) => isText(value) && bytesOf(value) <= 16;

/** The total may be a decimal in a string, as an exact decimal type writes it. @param {Json} cost */
function isCost({ total, currency }) {
	const written = total?.toJSON?.() ?? total;
	const isDecimal = typeof written === "string" && /^[\d.eE+-]+$/.test(written);
	return isAmount(isDecimal ? Number(written) : written) && isCurrency(currency);
}

/** Returns the data of a report. @param {api.Usage} usage */
export function reportOf(usage) {
	checkOptions("usage", usage);
	const { model, inputTokens, outputTokens, cost, currency } = usage;
	demand(model === undefined || typeof model === "string", "model must be a string");
	demand([inputTokens, outputTokens].every((count) => count === undefined || isCount(count)), "a count of tokens must be an integer from 0");
	demand(cost === undefined || isAmount(cost), "cost must be a number from 0");
	demand(cost === undefined || isCurrency(currency), 'a cost needs a currency of at most 16 bytes, such as "USD"');
	return {
		"gen_ai.request.model": model || undefined, [inputName]: inputTokens, [outputName]: outputTokens,
		cost: cost === undefined ? undefined : { total: cost, currency },
	};
}

/** Says which of an event's usage the relay would not count, if any. @param {string} type @param {Json} [data] */
export function uncountedOf(type, data = {}) {
	if (!countedTypes.has(type)) return undefined;
	const ignored = ignoredNames.find((name) => isGiven(data[name]));
	if (ignored) return `the member "${ignored}"`;
	const hasCost = isGiven(data.cost);
	if (hasCost && !isCost(data.cost)) return 'the member "cost"';
	const counts = hasCost || isCount(data[inputName]) || isCount(data[outputName]);
	return type === usageType && !counts ? "any member" : undefined;
}
