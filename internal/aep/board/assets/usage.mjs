// Adds up tokens and cost as the agents report them. There are no exchange
// rates, so each currency has its own sum.

import { money, short } from "./words.mjs";

/** @import {Usage} from "./wire.mjs" */
/** @typedef {{tokens: string, cost: string}} Spending */

/** @param {Iterable<{usage?: Usage, incomplete?: boolean}>} rows @returns {Spending} */
export function spending(rows) {
	/** @type {Map<string, number>} */
	const costs = new Map();
	let tokens = 0;
	let bound = "";
	for (const { usage, incomplete } of rows) {
		if (incomplete) bound = "at least ";
		const { input_tokens = 0, output_tokens = 0, cost = 0, currency = "" } = usage ?? {};
		tokens += input_tokens + output_tokens;
		if (cost > 0) costs.set(currency, (costs.get(currency) ?? 0) + cost);
	}
	const cost = [...costs].sort((a, b) => b[1] - a[1]).map(([currency, amount]) => money(amount, currency)).join(" + ");
	return { tokens: tokens ? bound + short(tokens) : "", cost: cost && bound + cost };
}
