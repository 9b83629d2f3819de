// Gives each call of a thread one result. A provider may use a call's ID again, so a result belongs to the latest call before it.
/// <reference lib="es2024.collection" />

/** @import { Json } from "../chat/wire.mjs" */
/** @typedef {{call: Json, holder: Json, result?: Json}} Pair A call, the message that has it, and its result. */

export const noResultText = "The call has no result. It may or may not have taken effect.";
export const notAllowedText = "The call was not allowed.";

/** @param {Json[]} messages @returns {Pair[]} */
function pairsOf(messages) {
	/** @type {Map<string, Pair>} */
	const latest = new Map();
	return messages.flatMap((message) => {
		const answered = latest.get(message.toolCallId);
		if (answered) answered.result = message;
		/** @type {Pair[]} */
		const pairs = (message.toolCalls ?? []).map((/** @type {Json} */ call) => ({ call, holder: message }));
		for (const pair of pairs) latest.set(pair.call.id, pair);
		return pairs;
	});
}

/** Returns the calls that have no result. @param {Json[]} messages */
export const openCallsOf = (messages) => pairsOf(messages).filter(({ result }) => !result);

/** @param {string} toolCallId @returns {Json} */
export const resultOf = (toolCallId, content = noResultText) => ({ id: `${toolCallId}-result`, role: "tool", toolCallId, content });

/**
 * Gives open calls their results, by default all. A model refuses a result that does not directly follow its call's message.
 * @param {Json[]} messages @param {(toolCallId: string, holder: Json) => Json | undefined} [find] @returns {Json[]}
 */
export function withResults(messages, find = (id) => resultOf(id)) {
	const open = Map.groupBy(openCallsOf(messages), ({ holder }) => holder);
	return messages.flatMap((message) => [message, ...(open.get(message) ?? []).flatMap(({ call }) => find(call.id, message) ?? [])]);
}

/**
 * Returns the messages as they must be before an event, if that is a change. AG-UI's client would add a second result to a call,
 * and write a new call over an earlier one with its ID. So the earlier result goes, and the earlier call gets another ID.
 * @param {Json[]} messages @param {Json} event @returns {Json[] | undefined}
 */
export function roomFor(messages, { type, toolCallId, messageId, outcome }) {
	if (type === "TOOL_CALL_RESULT") {
		const earlier = pairsOf(messages).findLast(({ call }) => call.id === toolCallId)?.result;
		return earlier && earlier.id !== messageId ? messages.filter((message) => message !== earlier) : undefined;
	}
	const ids = type === "TOOL_CALL_START" ? [toolCallId] : outcome?.interrupts?.map((/** @type {Json} */ each) => each.toolCallId);
	if (!ids || !pairsOf(messages).some(({ call, result }) => result && ids.includes(call.id))) return undefined;
	const copy = structuredClone(messages);
	for (const { call, holder, result } of pairsOf(copy)) {
		if (!result || !ids.includes(call.id)) continue;
		const id = crypto.randomUUID();
		if (holder.id === call.id) holder.id = id;
		if (result.id === resultOf(call.id).id) result.id = resultOf(id).id;
		call.id = result.toolCallId = id;
	}
	return copy;
}
