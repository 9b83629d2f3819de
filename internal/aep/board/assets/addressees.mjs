// Reads whom a question says that it is for (R4361). That only spares people an answer
// that would be rejected: the agent checks each sender itself.

import { relay } from "./rows.mjs";
import { isKept, list, text } from "./wire.mjs";
import { count } from "./words.mjs";

/** @import {AgentEvent} from "./wire.mjs" */

const maxNamed = 3;
const maxNameLength = 64;

/** @type {WeakMap<AgentEvent, Set<string>>} every redraw asks, and the list may be long */
const known = new WeakMap();

/** @param {AgentEvent} event */
function addresseesOf(event) {
	const names = known.get(event) ?? new Set(list(event.data?.for).map(text).filter(Boolean));
	known.set(event, names);
	return names;
}

/** Reports whether a question leaves out this token's holder. A plain token has no name, so it cannot tell. @param {AgentEvent} event */
export function namesOnlyOthers(event) {
	const names = addresseesOf(event);
	return relay.mayControl && relay.name !== "" && names.size > 0 && !names.has(relay.name);
}

/** Returns "ada or bob", or "" if the question names nobody. @param {AgentEvent} event */
export function addresseesText(event) {
	const names = addresseesOf(event);
	const shown = [];
	for (const name of names) {
		if (shown.length === maxNamed) break;
		shown.push(name.length > maxNameLength ? `${name.slice(0, maxNameLength)}…` : name);
	}
	if (names.size > maxNamed) shown.push(count(names.size - maxNamed, "other"));
	return new Intl.ListFormat("en-GB", { type: "disjunction" }).format(shown);
}

/** Reports whether a request merely hands a kept question over, and does not newly name this token's holder (R5021). @param {AgentEvent} event */
export function isMereHandover({ session, sluicereason, sluicenamed }) {
	return isKept(session) && sluicereason === "replaced" && !list(JSON.parse(text(sluicenamed) || "[]")).includes(relay.name);
}
