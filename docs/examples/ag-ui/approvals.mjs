// What the server and the page both know of approvals.

/** @import { Interrupt } from "@sluice-relay/client/ag-ui" */

/** The user decides up to 100 euros. Staff decide all else. @param {unknown} euros */
export const needsStaff = (euros) => !(typeof euros === "number" && euros <= 100);

/**
 * Returns an interrupt's message with its call, because a message may leave out what matters. Mastra has the call in the metadata.
 * @param {Interrupt} interrupt @param {any[]} messages the thread's
 */
export function questionOf({ message = "", toolCallId, metadata }, messages) {
	const call = messages.flatMap(({ toolCalls }) => toolCalls ?? []).findLast(({ id }) => id === toolCallId)?.function;
	const details = call ? [call.name, call.arguments] : [JSON.stringify(metadata) ?? ""];
	return details.every((detail) => message.includes(detail)) ? message : `${message}\n${details.join(" ")}`;
}
