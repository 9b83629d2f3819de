// What an interrupt must say, and what an answer means (R5126).
import { openCallsOf } from "./calls.mjs";

/** @import { Interrupt, ResumeEntry } from "../ag-ui.mjs" */
/** @import { Json } from "../chat/wire.mjs" */

/** Any answer but a plain no may let the agent act. @param {ResumeEntry} entry */
export const isAllow = ({ status, payload }) => status === "resolved" && (payload?.approved ?? payload) !== false;

/** Gives each interrupt a message that says what it is about, or throws if nobody could decide on them. @param {Interrupt[]} interrupts @param {Json[]} messages @returns {Interrupt[]} */
export function worded(interrupts, messages) {
	if (new Set(interrupts.map(({ id }) => id)).size < interrupts.length) throw new Error("the agent has sent two interrupts with one ID");
	const calls = new Map(openCallsOf(messages).map(({ call }) => [call.id, call.function]));
	return interrupts.map((interrupt) => {
		const { message, toolCallId, metadata, responseSchema } = interrupt;
		const call = calls.get(toolCallId);
		if (message?.trim()) return interrupt;
		if (call) return { ...interrupt, message: `Allow ${call.name} with ${call.arguments || "{}"}?` };
		if (Object.keys(metadata ?? {}).length > 0) return { ...interrupt, message: `Allow ${JSON.stringify(metadata)}?` };
		if (responseSchema) return interrupt;
		throw new Error("the agent has sent an interrupt with no message, call, metadata or responseSchema");
	});
}
