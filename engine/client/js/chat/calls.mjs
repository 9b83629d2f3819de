// Describes a run's tool calls as AEP's own events, so that the board can show each question with its call (R4345).
import { abortable } from "./signals.mjs";

/** @import { Json } from "./wire.mjs" */
/** @typedef {(type: string, data: Json, attributes?: {cause?: string}) => Promise<string>} Emit */

export class Calls {
	#emit;
	/** @type {Map<string, {tool: object, cause?: string, mayAsk: boolean}>} the calls without an end, by the format's ID */
	#open = new Map();
	/** @type {Set<() => void>} */
	#waiting = new Set();

	/** @param {Emit} emit */
	constructor(emit) {
		this.#emit = emit;
	}

	/** Learns a call that an earlier run has requested. @param {string} toolCallId @param {string} name @param {boolean} [mayAsk] whether its tool runs in this run */
	adopt(toolCallId, name, mayAsk = false) {
		this.#open.set(toolCallId, { tool: { name, call_id: toolCallId }, mayAsk });
	}

	/** Publishes the start or the end of a call, and ignores other chunks. @param {Json} chunk */
	async publish({ type, toolCallId, toolName, input, output, errorText, preliminary }) {
		if (type === "tool-input-available") {
			const tool = { name: toolName, call_id: toolCallId };
			this.#open.set(toolCallId, { tool, mayAsk: true, cause: await this.#emit("tool.requested", { tool, args: input }) });
			for (const wake of this.#waiting) wake();
			this.#waiting.clear();
			return;
		}
		const call = this.#open.get(toolCallId);
		if (!call || !type.startsWith("tool-output-") || preliminary) return;
		const { tool, cause } = call;
		this.#open.delete(toolCallId);
		if (type === "tool-output-available") await this.#emit("tool.completed", { tool, result: output }, { cause });
		if (type === "tool-output-error") await this.#emit("tool.failed", { tool, error: { message: errorText } }, { cause });
		if (type === "tool-output-denied") await this.#emit("tool.denied", { tool }, { cause });
	}

	/** Returns the ID of a call's event. The SDK may start a tool before its chunk is published. @param {string} toolCallId @param {AbortSignal} signal */
	async causeOf(toolCallId, signal) {
		while (!this.#open.get(toolCallId)?.mayAsk) {
			await abortable(new Promise((resolve) => this.#waiting.add(() => resolve(undefined))), signal);
		}
		return this.#open.get(toolCallId)?.cause;
	}
}
