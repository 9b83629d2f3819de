// Turns a saved message back into chunks. A tab that resumes starts from an empty message, so a run that continues one repeats it first (R4316).
import { Draft, endOfCall, isCall, toolNameOf } from "./draft.mjs";

/** @import { Json } from "../chat/wire.mjs" */

/** @param {Json} message whose calls have all ended, or have an approval @returns {Json[]} */
export function chunksOf({ parts }) {
	return parts.flatMap((/** @type {Json} */ part, /** @type {number} */ index) => {
		const { type, text, citations, providerMetadata } = part;
		if (type === "step-start") return [{ type: "start-step" }];
		if (isCall(part)) return chunksOfCall(part);
		if (type !== "text" && type !== "reasoning") return [part];
		const id = part.id ?? `earlier-${index}`;
		return [{ type: `${type}-start`, id }, { type: `${type}-delta`, id, delta: text }, { type: `${type}-end`, id, citations, providerMetadata }];
	});
}

/** Returns chunks that show a reply again with its open calls failed, or none if it has no such call. They run no tool. @param {Json} reply @returns {any[]} */
export function cutOffChunksOf(reply) {
	const endings = reply.parts.filter(isCall).flatMap(endOfCall);
	if (endings.length === 0) return [];
	return [{ type: "start", messageId: reply.id, messageMetadata: reply.metadata }, ...chunksOf(new Draft(reply).cutOff())];
}

/** The input comes as a delta, because a tool-input-available would make each tab run the tool again. @param {Json} part */
function chunksOfCall(part) {
	const { toolCallId, title, toolMetadata, providerExecuted, state, approval } = part;
	const call = { toolCallId, toolName: toolNameOf(part), dynamic: part.type === "dynamic-tool" || undefined, title, toolMetadata, providerExecuted };
	const output = { type: `tool-${state}`, toolCallId, output: part.output, errorText: part.errorText, providerMetadata: part.resultProviderMetadata };
	return [
		{ type: "tool-input-start", ...call, providerMetadata: part.callProviderMetadata },
		{ type: "tool-input-delta", toolCallId, inputTextDelta: JSON.stringify(part.input ?? {}) },
		...(approval ? chunksOfApproval(toolCallId, approval) : []),
		...(state.startsWith("output-") ? [output] : []),
	];
}

/** @param {string} toolCallId @param {Json} approval */
function chunksOfApproval(toolCallId, { id: approvalId, descriptor, inputSchemaInput, requestReason, isAutomatic, signature, approved, reason }) {
	const request = { type: "tool-approval-request", toolCallId, approvalId, approvalDescriptor: descriptor, inputSchemaInput, reason: requestReason, isAutomatic, signature };
	return approved === undefined ? [request] : [request, { type: "tool-approval-response", approvalId, approved, reason }];
}
