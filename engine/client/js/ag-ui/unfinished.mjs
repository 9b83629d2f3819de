// Knows what a run has left open, so that a stopped or broken run still passes AG-UI's verifier (R5124).
import { openCallsOf, resultOf } from "./calls.mjs";

/** @import { Json } from "../chat/wire.mjs" */

/** For each event that opens something: the event that closes it, and the member that names it. */
const pairs = new Map([
	["TEXT_MESSAGE_START", ["TEXT_MESSAGE_END", "messageId"]],
	["REASONING_START", ["REASONING_END", "messageId"]],
	["REASONING_MESSAGE_START", ["REASONING_MESSAGE_END", "messageId"]],
	["TOOL_CALL_START", ["TOOL_CALL_END", "toolCallId"]],
	["STEP_STARTED", ["STEP_FINISHED", "stepName"]],
	["SUBAGENT_STARTED", ["SUBAGENT_ERROR", "subagentRunId"]],
]);

/** @param {Json} event */
function keyOf({ type, toolCallId, messageId, stepName, subagentRunId }) {
	return JSON.stringify([type.replace("SUBAGENT_FINISHED", "SUBAGENT_ERROR"), toolCallId ?? messageId ?? [stepName, subagentRunId]]);
}

/** @param {Json} result a message @returns {Json} */
export const eventOf = ({ id, ...result }) => ({ type: "TOOL_CALL_RESULT", messageId: id, ...result });

export class Unfinished {
	#earlier;
	/** @type {Map<string, Json>} */
	#closers = new Map();

	/** @param {Json[]} messages those at the run's start */
	constructor(messages) {
		this.#earlier = openCallsOf(messages);
	}

	/** @param {Json} chunk */
	add(chunk) {
		if (chunk.type === "text-delta") return;
		const event = chunk.type === "text-start" ? chunk.event : chunk;
		const { type, subagentRunId } = event;
		this.#closers.delete(keyOf(event));
		if (type === "RUN_STARTED") for (const { call } of this.#earlier) this.#expectResult(call.id);
		if (type === "TOOL_CALL_START") this.#expectResult(event.toolCallId, subagentRunId);
		const [closer, name] = pairs.get(type) ?? [];
		if (!closer) return;
		const message = closer === "SUBAGENT_ERROR" ? "The run has ended." : undefined;
		this.#expect({ type: closer, subagentRunId, [name]: event[name], message });
	}

	endings() {
		return [...this.#closers.values()].reverse();
	}

	/** @param {string} toolCallId @param {string} [subagentRunId] */
	#expectResult(toolCallId, subagentRunId) {
		this.#expect({ ...eventOf(resultOf(toolCallId)), subagentRunId });
	}

	/** @param {Json} closer */
	#expect(closer) {
		this.#closers.set(keyOf(closer), JSON.parse(JSON.stringify(closer))); // without the undefined members
	}
}
