// Publishes a run's tool calls as AEP's own events, so that the board can show each question with its call.
import { EventEmitter, once } from "node:events";

export class Calls {
	#session;
	#run;
	#signal;
	/** @type {Map<string, {tool: object, cause: string}>} By the SDK's ID of the call. */
	#requests = new Map();
	#published = new EventEmitter();

	/** @param {import("@sluice-relay/client").Session} session @param {string} run @param {AbortSignal} signal */
	constructor(session, run, signal) {
		this.#session = session;
		this.#run = run;
		this.#signal = signal;
	}

	/** Publishes the start or the end of a call, and ignores other chunks. @param {import("ai").UIMessageChunk} chunk */
	publish(chunk) {
		const run = this.#run;
		if (chunk.type === "tool-input-available") {
			const tool = { name: chunk.toolName, call_id: chunk.toolCallId };
			const cause = this.#session.emit("tool.requested", { tool, args: chunk.input }, { run });
			this.#requests.set(chunk.toolCallId, { tool, cause });
			this.#published.emit("request");
			return;
		}
		const request = "toolCallId" in chunk && this.#requests.get(chunk.toolCallId);
		if (!request) return;
		const { tool, cause } = request;
		if (chunk.type === "tool-output-available") this.#session.emit("tool.completed", { tool, result: chunk.output }, { run, cause });
		if (chunk.type === "tool-output-error") this.#session.emit("tool.failed", { tool, error: { message: chunk.errorText } }, { run, cause });
	}

	/** Returns the ID of a call's event. The SDK may start a tool before its chunk is published. @param {string} toolCallId */
	async causeOf(toolCallId) {
		while (!this.#requests.has(toolCallId)) await once(this.#published, "request", { signal: this.#signal });
		return this.#requests.get(toolCallId)?.cause;
	}
}
