// Builds a message from chunks, as the SDK does. The package cannot call the SDK, because it imports only its types.

/** @import { Json } from "../chat/wire.mjs" */

/** The model reads this in the next turn, so it must not claim that nothing has happened. */
const noResultText = "The call has no result. It may or may not have taken effect.";
/** It does not say that nothing has happened either, because a tool may act before it asks. */
const unapprovedNote = "Its question was not approved.";
const unapprovedText = `The call has no result. ${unapprovedNote}`;
/** Begins the ID of a saved approval whose tool has gone on after an earlier question. The worker that ends the call may be another. */
const laterPrefix = "later:";
const firstPrefix = "first:";

/** @param {Json} part */
export const isCall = (part) => part.type === "dynamic-tool" || part.type.startsWith("tool-");

/** @param {Json} part @returns {string} */
export const toolNameOf = (part) => part.toolName ?? part.type.slice("tool-".length);

/** Reports whether a part has the SDK's own request for approval. One that `ask` has saved is answered through the relay. @param {Json} part */
export function awaitsApproval({ state, approval }) {
	return state === "approval-requested" && typeof approval?.id === "string" && ![firstPrefix, laterPrefix].some((prefix) => approval.id.startsWith(prefix));
}

/** Sets the members that have a value. @param {Json} target @param {Json} members */
function assignDefined(target, members) {
	for (const [name, value] of Object.entries(members)) {
		if (value !== undefined) target[name] = value;
	}
	return target;
}

/** Merges objects at any depth. Any other value replaces the old one. @param {any} old @param {any} added @returns {any} */
function merged(old, added) {
	const areObjects = [old, added].every((value) => typeof value === "object" && value !== null && !Array.isArray(value));
	if (!areObjects) return added;
	const names = Object.keys(added).filter((name) => !["__proto__", "constructor", "prototype"].includes(name));
	return { ...old, ...Object.fromEntries(names.map((name) => [name, merged(old[name], added[name])])) };
}

/** Returns the chunk that ends a call without a result, or none if the call has ended. @param {Json} part @returns {Json[]} */
export function endOfCall(part) {
	const { toolCallId, state, approval } = part;
	const isUnapproved = state === "approval-requested" && !approval?.id?.startsWith(laterPrefix);
	if (state === "input-streaming") return [{ type: "tool-input-error", toolCallId, toolName: toolNameOf(part), input: {}, errorText: noResultText }];
	if (state === "approval-responded" && approval?.approved === false) return [{ type: "tool-output-denied", toolCallId }];
	const hasEnded = state.startsWith("output-") && !part.preliminary;
	return hasEnded ? [] : [{ type: "tool-output-error", toolCallId, errorText: isUnapproved ? unapprovedText : noResultText }];
}

export class Draft {
	/** @type {Map<string, Json>} the texts and reasonings that have not ended, by kind and ID */
	#open = new Map();
	/** @type {Map<Json, {waiting: number, hasGoneOn: boolean, wasAnswered: boolean}>} the calls that have asked, by their parts */
	#asked = new Map();

	/** @param {Json} message an assistant's, which is copied */
	constructor(message) {
		/** @type {{id: string, parts: Json[], metadata?: unknown}} */
		this.message = JSON.parse(JSON.stringify(message));
	}

	/** Adds a chunk, or throws if it continues a part that has not begun. It ignores an unknown type. @param {Json} chunk */
	add(chunk) {
		const { type } = chunk;
		const { parts } = this.message;
		if (type === "start") this.message.id ??= chunk.messageId;
		if (/^(text|reasoning)-(start|delta|end)$/.test(type)) this.#addText(chunk);
		else if (type.startsWith("tool-input-")) this.#addInput(chunk);
		else if (type.startsWith("tool-approval-")) this.#addApproval(chunk);
		else if (type.startsWith("tool-output-")) this.#addOutput(chunk);
		else if (type.startsWith("data-")) this.#addData(chunk);
		else if (/^(custom|file|reasoning-file|source-url|source-document|steering-message)$/.test(type)) parts.push({ ...chunk });
		else if (type === "start-step") parts.push({ type: "step-start" });
		else if (type === "reset-step") this.#resetStep();
		else if ((chunk.messageMetadata ?? null) !== null) this.message.metadata = merged(this.message.metadata, chunk.messageMetadata);
	}

	/** Returns the chunks that end every open text and call. @returns {Json[]} */
	endings() {
		const texts = [...this.#open].map(([key, { type }]) => ({ type: `${type}-end`, id: key.slice(type.length + 1) }));
		return [...texts, ...this.message.parts.filter(isCall).flatMap((part) => endOfCall(this.#waitingFormOf(part) ?? part))];
	}

	/** Notes that a call waits for an answer. Call the returned function before its tool goes on. @param {string} toolCallId @returns {(how: "answered" | "unanswered") => void} */
	noteQuestion(toolCallId) {
		const part = this.#lastCall(toolCallId);
		if (!part) return () => {}; // its step was reset
		const asked = this.#asked.get(part) ?? { waiting: 0, hasGoneOn: false, wasAnswered: false };
		this.#asked.set(part, asked);
		asked.waiting++;
		return (how) => {
			asked.waiting--;
			asked.hasGoneOn = true;
			asked.wasAnswered ||= how === "answered";
		};
	}

	/** Returns a tool's own error, with a note if nobody has answered its question: onError has usually hidden that. @param {Json} chunk a tool-output-error */
	explain({ toolCallId, errorText }) {
		const part = this.#lastCall(toolCallId);
		const asked = part && this.#asked.get(part);
		return asked && !asked.wasAnswered ? `${errorText} ${unapprovedNote}` : errorText;
	}

	/** @param {string} toolCallId */
	#lastCall(toolCallId) {
		return this.message.parts.findLast((part) => isCall(part) && part.toolCallId === toolCallId);
	}

	/**
	 * Returns a call as it is saved while it waits for an answer, or nothing if it does not wait (R4621). No other state would do:
	 * a worker takes a posted result for input-available, and the SDK adds a resumed reply to a message with input-streaming, which doubles it.
	 * @param {Json} part @returns {Json | undefined}
	 */
	#waitingFormOf(part) {
		const asked = this.#asked.get(part);
		if (!asked?.waiting || endOfCall(part).length === 0) return undefined;
		const id = (asked.hasGoneOn ? laterPrefix : firstPrefix) + part.toolCallId;
		return { ...part, state: "approval-requested", approval: { id }, output: undefined, preliminary: undefined };
	}

	/** Returns a copy of the message, as it would be if the reply were cut off now. With `keepWaiting`, the calls that wait for an answer do not fail. */
	cutOff({ keepWaiting = false } = {}) {
		const waiting = this.message.parts.map((part) => this.#waitingFormOf(part));
		const copy = new Draft({ ...this.message, parts: this.message.parts.map((part, index) => waiting[index] ?? part) });
		for (const [index, part] of copy.message.parts.entries()) {
			if (part.state === "streaming") part.state = "done";
			if (!isCall(part) || (keepWaiting && waiting[index])) continue;
			const [end] = endOfCall(part);
			if (end?.type === "tool-output-denied") part.state = "output-denied";
			else if (end) copy.#fail(part, end.errorText);
		}
		return copy.message;
	}

	/** @param {Json} chunk */
	#addText({ type, id, delta, citations, providerMetadata }) {
		const [kind, phase] = type.split("-");
		const key = `${kind} ${id}`;
		if (phase === "start") {
			const started = { type: kind, ...(kind === "reasoning" && { id }), text: "", state: "streaming" };
			this.#open.set(key, started);
			this.message.parts.push(started);
		}
		const part = this.#open.get(key);
		if (!part) throw new Error(`the stream has a ${type} without a ${kind}-start`);
		assignDefined(part, { citations, providerMetadata });
		if (phase === "delta") part.text += delta;
		if (phase !== "end") return;
		part.state = "done";
		this.#open.delete(key);
	}

	#stepStart() {
		return this.message.parts.findLastIndex(({ type }) => type === "step-start") + 1;
	}

	#resetStep() {
		this.message.parts.length = this.#stepStart();
		this.#open.clear();
	}

	/** @param {string} type the chunk's @param {(part: Json) => boolean} matches */
	#findCall(type, matches) {
		const part = this.message.parts.findLast((each) => isCall(each) && matches(each));
		if (!part) throw new Error(`the stream has a ${type} without its call`);
		return part;
	}

	/** @param {Json} chunk */
	#addInput({ type, toolCallId, toolName, dynamic, input, errorText, title, toolMetadata, providerExecuted, providerMetadata }) {
		if (type === "tool-input-delta") return void this.#findCall(type, (part) => part.toolCallId === toolCallId); // the whole input follows
		const { parts } = this.message;
		// Some providers use an ID again in a later step.
		let part = parts.slice(this.#stepStart()).find((each) => isCall(each) && each.toolCallId === toolCallId);
		if (!part) {
			part = { type: dynamic ? "dynamic-tool" : "", toolCallId };
			parts.push(part);
		}
		if (part.type === "dynamic-tool") part.toolName = toolName;
		else part.type = `tool-${toolName}`;
		part.state = type === "tool-input-start" ? "input-streaming" : "input-available";
		assignDefined(part, { input, toolMetadata, providerExecuted });
		if (type === "tool-input-error") this.#fail(assignDefined(part, { resultProviderMetadata: providerMetadata }), errorText);
		else assignDefined(part, { title, callProviderMetadata: providerMetadata });
	}

	/** @param {Json} chunk */
	#addApproval({ type, toolCallId, approvalId: id, approvalDescriptor, inputSchemaInput, isAutomatic, signature, approved, reason, providerExecuted, providerMetadata }) {
		if (type === "tool-approval-request") {
			const part = this.#findCall(type, (each) => each.toolCallId === toolCallId);
			part.state = "approval-requested";
			part.approval = assignDefined({ id }, { descriptor: approvalDescriptor, inputSchemaInput, requestReason: reason, isAutomatic: isAutomatic || undefined, signature });
			return;
		}
		const part = this.#findCall(type, (each) => each.approval?.id === id);
		assignDefined(part, { state: "approval-responded", providerExecuted, callProviderMetadata: providerMetadata });
		assignDefined(part.approval, { approved, reason });
	}

	/** @param {Json} chunk */
	#addOutput({ type, toolCallId, output, preliminary, errorText, toolMetadata, providerExecuted, providerMetadata }) {
		const part = this.#findCall(type, (each) => each.toolCallId === toolCallId);
		delete part.preliminary;
		delete part.errorText;
		assignDefined(part, { state: type.slice("tool-".length), output, preliminary, toolMetadata, providerExecuted, resultProviderMetadata: providerMetadata });
		if (type === "tool-output-error") this.#fail(part, errorText);
	}

	/** @param {Json} part @param {string} errorText */
	#fail(part, errorText) {
		part.state = "output-error";
		part.errorText = errorText;
		part.input ??= {}; // providers refuse a call without an input
		delete part.output;
		delete part.preliminary;
		if (!part.approval?.approved) delete part.approval;
	}

	/** @param {Json} chunk */
	#addData(chunk) {
		if (chunk.transient) return;
		const { parts } = this.message;
		const old = chunk.id !== undefined && parts.find(({ type, id }) => type === chunk.type && id === chunk.id);
		if (old) old.data = chunk.data;
		else parts.push({ ...chunk });
	}
}
