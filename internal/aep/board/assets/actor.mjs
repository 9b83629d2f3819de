// Says who acted. Only sluiceby is a name that the relay has verified (R1753).

import { addresseesText } from "./addressees.mjs";
import { isCommand, text } from "./wire.mjs";

/** @import {AgentEvent} from "./wire.mjs" */

const plainToken = "(plain)";
const maxClaim = 64;
// In run.cancelled and tool.denied, data.by is a kind of actor.
const kinds = new Map([["user", "by the user"], ["control", "by a command"], ["policy", "by a policy"], ["hook", "by a hook"], ["system", "by the system"], ["timeout", "by a timeout"]]);

/** Returns "by NAME" for a name that the relay has verified, and "" for none. */
export const byName = (name = "") => (name === plainToken ? "by a plain token" : name && `by ${name}`);

/** Returns "by NAME" if the relay has named the sender. A command's own attributes are its sender's word. @param {AgentEvent | undefined} event */
export function verified(event) {
	return byName(event && !isCommand(event) ? text(event.sluiceby) : "");
}

/** The doubt comes before the name, so that no name can hide it. @param {string} name */
function claimed(name) {
	return name && `by somebody who claims to be “${name.length > maxClaim ? `${name.slice(0, maxClaim)}…` : name}”`;
}

/**
 * Says who answered a question, or where. A terminal does not know who sits at it,
 * so an answer for which either event names somebody was given in an application.
 * @param {AgentEvent} asked @param {AgentEvent | undefined} answered
 */
export function answerer(asked, answered) {
	const by = text(answered?.data?.by);
	if (answered?.data?.via !== "oob") return by === "board" ? "on a board (unverified)" : claimed(by);
	const isNamed = addresseesText(asked) || (by && by !== "user");
	if (!isNamed) return "in the agent’s terminal";
	return by ? `in the application, ${claimed(by)}` : "in the application";
}

/** Says who caused any other event. @param {AgentEvent} event */
export function actorOf(event) {
	const name = verified(event);
	if (name) return /^control\.|\.instruction\./.test(event.type) ? `sent ${name}` : name;
	const by = event.type === "run.cancelled" || event.type === "tool.denied" ? text(event.data?.by) : "";
	return kinds.get(by) ?? claimed(by);
}
