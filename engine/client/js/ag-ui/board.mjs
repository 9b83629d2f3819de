// Describes a thread's calls and interrupts as AEP's own events, which the board shows (R5128).
import { headOf } from "../chat/run.mjs";
import { openCallsOf } from "./calls.mjs";

/** @import { Interrupt, ResumeEntry } from "../ag-ui.mjs" */
/** @import { Outlet } from "../chat/format.mjs" */
/** @import { Json } from "../chat/wire.mjs" */
/** @import { Waiting } from "./thread.mjs" */

/** After this, the board takes a user's question for stale. She can still answer it. */
const shownTime = 24 * 3_600_000;

/** @param {unknown} content a message's */
export function textOf(content) {
	if (!Array.isArray(content)) return typeof content === "string" ? content : "";
	return content.flatMap((part) => typeof part?.text === "string" ? [part.text] : []).join("\n");
}

/** @param {string} json a call's arguments, which a model may have garbled */
function argumentsOf(json) {
	const text = headOf(json);
	try {
		return JSON.parse(text || "{}");
	} catch {
		return { text };
	}
}

export class Board {
	#calls;
	#session;
	#owner;
	/** @type {Map<string, {toolName: string, json: string}>} this run's calls without a result */
	#open = new Map();
	/** @type {Set<string | undefined>} the calls that a person has not allowed, whatever their results say */
	denied = new Set();

	/** @param {Outlet} outlet @param {string} owner @param {Json[]} earlier the messages before the post */
	constructor({ encoder, session }, owner, earlier) {
		this.#calls = encoder.calls;
		this.#session = session;
		this.#owner = owner;
		for (const { call } of openCallsOf(earlier)) this.#calls.adopt(call.id, call.function.name);
	}

	/** Reports whether a question can be shown with this call. @param {string | undefined} toolCallId */
	hasCall(toolCallId) {
		return toolCallId !== undefined && this.#open.has(toolCallId);
	}

	/** @param {Json} event */
	async show(event) {
		const { type, toolCallId } = event;
		const call = this.#open.get(toolCallId);
		if (type === "TOOL_CALL_START") this.#open.set(toolCallId, { toolName: event.toolCallName, json: "" });
		if (type === "TOOL_CALL_ARGS" && call) call.json += event.delta;
		if (type === "TOOL_CALL_END" && call) await this.#calls.publish({ type: "tool-input-available", toolCallId, toolName: call.toolName, input: argumentsOf(call.json) });
		if (type === "TOOL_CALL_RESULT") await this.showResult(event);
	}

	/** @param {Json} result an event or a message */
	showResult({ toolCallId, content, error }) {
		this.#open.delete(toolCallId);
		const type = this.denied.delete(toolCallId) ? "tool-output-denied" : error ? "tool-output-error" : "tool-output-available";
		return this.#calls.publish({ type, toolCallId, output: headOf(textOf(content)), errorText: headOf(textOf(error)) });
	}

	/** Returns the question's ID. It has no run, because the run's end would close it. @param {Interrupt} interrupt */
	showInterrupt({ reason, message, expiresAt = new Date(Date.now() + shownTime).toISOString() }) {
		const kind = reason === "input_required" ? "input" : "permission";
		const data = { kind, prompt: headOf(message || reason), for: [this.#owner], respond_via: ["oob"], expires_at: expiresAt };
		return this.#session.emit("attention.requested", data, { severity: "notice" });
	}

	/** @param {Waiting["questions"]} questions @param {ResumeEntry[]} answers */
	resolve(questions, answers) {
		for (const { interruptId, id } of questions) {
			const isAnswered = answers.some((entry) => entry.interruptId === interruptId && entry.status === "resolved");
			if (isAnswered) this.#session.emit("attention.answered", { answer: {}, by: this.#owner, via: "oob" }, { subject: id, cause: id });
			this.#session.emit("attention.resolved", { resolution: isAnswered ? "answered" : "dismissed" }, { subject: id, cause: id });
		}
	}
}
