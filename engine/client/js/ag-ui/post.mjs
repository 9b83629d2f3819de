// What a post may add to the saved thread (R5125, R5126). This runs in the database's transaction, so of two tabs that answer at once, one is refused.
import { Refusal } from "../chat/format.mjs";
import { resultOf, withResults } from "./calls.mjs";

/** @import { ResumeEntry } from "../ag-ui.mjs" */
/** @import { Json } from "../chat/wire.mjs" */
/** @import { Input } from "./format.mjs" */
/** @import { Thread } from "./thread.mjs" */

export const maxMessages = 10_000;
/** For the JSON of a post, and of a thread's messages. */
export const maxLength = 32 << 20;
export const answeredText = "That question is no longer open.";
export const approvedText = "That would remove something that was approved. Send a new message instead.";
export const tooLargeText = "This chat is too large. Start a new one.";

/** Returns the answers to the open interrupts. AG-UI's client goes on after an expired one only by cancelling it. @param {Thread} thread @param {ResumeEntry[]} resume */
export function answersOf({ interrupts, questions }, resume) {
	const isLapsed = (/** @type {string} */ id) => interrupts.length === 0 && questions.some(({ interruptId }) => interruptId === id);
	const answers = resume.filter(({ interruptId, status }) => status !== "cancelled" || !isLapsed(interruptId));
	if (!answers.every(({ interruptId }) => interrupts.some(({ id }) => id === interruptId))) throw new Refusal(409, answeredText);
	if (answers.length < interrupts.length) throw new Refusal(409, "This chat is waiting for an answer. Reload the page.");
	return answers;
}

/** Returns the thread's messages with what a post adds. @param {Thread} thread @param {Input} input */
export function withPost(thread, input) {
	const messages = add(thread, postedOf(input), Boolean(input.resume?.length));
	if (messages.length > maxMessages || JSON.stringify(messages).length > maxLength) throw new Refusal(413, tooLargeText);
	return messages;
}

/** Returns the messages that may count, once each. Only the agent makes calls. @param {Input} input @returns {Json[]} */
function postedOf({ messages }) {
	const posted = new Map();
	for (const message of messages.filter(({ role }) => ["user", "assistant", "tool"].includes(role))) {
		const copy = { ...message };
		delete copy.toolCalls;
		if (copy.role !== "tool") delete copy.toolCallId;
		posted.set(copy.id, copy);
	}
	return [...posted.values()];
}

/** @param {Thread} thread @param {Json[]} posted @param {boolean} hasAnswers */
function add({ messages: saved, interrupts, allowed }, posted, hasAnswers) {
	const places = new Map(saved.map(({ id }, at) => [id, at]));
	const last = posted.at(-1);
	const at = places.get(last?.id) ?? -1;
	if (interrupts.length === 0 && last?.role === "user" && saved[at]?.role === "user") {
		if (at <= (places.get(allowed?.at) ?? -1)) throw new Refusal(409, approvedText);
		return withResults([...saved.slice(0, at), last]);
	}

	const prompts = posted.slice(posted.findLastIndex(({ id, role }) => role !== "user" || places.has(id)) + 1);
	const turn = new Set(saved.slice(saved.findLastIndex(({ role }) => role === "user") + 1));
	const hasHistory = posted.some(({ id }) => places.has(id));
	const messages = withResults(saved, (callID, holder) => {
		if (interrupts.some(({ toolCallId }) => toolCallId === callID)) return undefined; // CopilotKit posts an answer as a result too
		if (!turn.has(holder)) return resultOf(callID);
		// A tab that has not seen this call means an earlier one with its ID.
		const from = posted.findIndex(({ id }) => id === holder.id);
		const result = from < 0 && hasHistory ? undefined : posted.find(({ id, toolCallId }, place) => place > from && toolCallId === callID && !places.has(id));
		return result ?? (prompts.length > 0 ? resultOf(callID) : undefined);
	});
	const isRetry = at >= 0 && saved.slice(at).every(({ role }) => role === "tool");
	if (!hasAnswers && last?.role === "tool" && !messages.includes(last) && !isRetry) throw new Refusal(409, answeredText);
	const isText = (/** @type {Json} */ { role, content }) => role === "user" || (role === "assistant" && typeof content === "string" && content !== "");
	return saved.length === 0 ? posted.filter(isText) : [...messages, ...prompts];
}
