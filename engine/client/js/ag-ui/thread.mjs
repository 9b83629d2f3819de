// The saved thread, and what a post may do to it (R5125, R5126).
import { Refusal } from "../chat/format.mjs";
import { cutOff, openCallsOf } from "./unfinished.mjs";

/** @import { Interrupt } from "../ag-ui.mjs" */
/** @import { Json } from "../chat/wire.mjs" */
/** @import { Input } from "./format.mjs" */
/**
 * @typedef {object} Waiting
 * @property {Interrupt[]} interrupts Those that the owner may answer, with the IDs that pages know.
 * @property {{interruptId: string, agentsID: string, id: string}[]} questions The agent's ID for each, and the event that shows it on the board.
 * @property {string[]} abandoned The interrupts that nobody can answer any more. The next run cancels them.
 */
/** @typedef {Waiting & {messages: Json[], state: unknown, usedIDs: string[]}} Content `usedIDs` are those of the first interrupts that pages have got. */
/** @typedef {{id: string, runId: string, cursor: string, key: string, draft?: Content}} OpenRun The relay knows it by `id`, because the browser chooses `runId`. `draft` is its latest checkpoint. */
/** @typedef {Content & {owner: string, run?: OpenRun}} Thread While a run is open, the messages and state are those at its start, because readers replay it on top of them. */

export const maxMessages = 10_000;
export const maxUsedIDs = 1000;
/** For the JSON of a post, and of a thread's messages. */
export const maxLength = 32 << 20;
export const answeredText = "That question is no longer open.";
export const noThreadText = "There is no such thread.";
export const threadIDText = "The thread needs an ID of 1 to 128 letters, digits, or any of _ . : -";
export const tooLargeText = "This chat is too large. Start a new one.";

/** The ID names a session, so it must not hold a filter's wildcard. @param {unknown} id @returns {id is string} */
export function isThreadID(id) {
	return typeof id === "string" && /^[\w.:-]{1,128}$/.test(id);
}

/** Returns the thread as a dead worker has left it. Its agent may have got the answers, so they are used up. @param {Thread} thread @returns {Thread} */
export function settled({ run, ...thread }) {
	return run ? { ...thread, messages: cutOff(thread.messages), ...run.draft, interrupts: [] } : thread;
}

/** An answer names only an ID, so pages never get one twice: a stale tab would answer the later interrupt. @param {Thread & {run: OpenRun}} thread @param {string} id the agent's */
export function pagesIDOf({ usedIDs, run }, id) {
	const isNew = usedIDs.length < maxUsedIDs && !usedIDs.includes(id);
	return isNew ? id : `${run.id}:${id}`;
}

/** @param {Waiting} waiting @param {string} id an open interrupt's, as pages know it */
export function agentsIDOf({ questions }, id) {
	return questions.find(({ interruptId }) => interruptId === id)?.agentsID ?? id;
}

/** This runs in the database's transaction, so of two tabs that answer at once, one is refused. @param {Thread} thread @param {Input} input */
export function checkAnswers({ messages, interrupts }, input) {
	const open = new Set(interrupts.map(({ id }) => id));
	const answers = input.resume ?? [];
	if (answers.some(({ interruptId }) => !open.has(interruptId))) throw new Refusal(409, answeredText);
	if (answers.length < open.size) throw new Refusal(409, "This chat is waiting for an answer. Reload the page.");
	const last = input.messages.at(-1);
	const isRepeat = last?.role === "tool" && messages.some(({ id, toolCallId }) => toolCallId === last.toolCallId && id !== last.id);
	if (isRepeat) throw new Refusal(409, answeredText);
}

/** An agent without a store runs the call that it finds in its input. So an answer goes with the saved call, and not with a posted one. @param {Json[]} saved @param {Input} input */
export function messagesFor(saved, { messages, resume }) {
	if (!resume?.length) return messages;
	const known = new Set(saved.map(({ id }) => id));
	const open = new Set(openCallsOf(saved).map(({ id }) => id));
	const added = messages.filter(({ id, role, toolCallId }) => !known.has(id) && (role === "user" || (role === "tool" && open.has(toolCallId))));
	return [...saved, ...added];
}

/** Keeps what a stale tab did not know. Only a post that ends with a saved prompt, to regenerate or edit it, removes the later messages. @param {Json[]} saved @param {Json[]} posted */
export function withPost(saved, posted) {
	const last = posted.at(-1);
	const at = last?.role === "user" ? saved.findIndex(({ id }) => id === last.id) : -1;
	const messages = merge(at < 0 ? saved : saved.slice(0, at + 1), [], posted);
	if (messages.length > maxMessages || JSON.stringify(messages).length > maxLength) throw new Refusal(413, tooLargeText);
	return messages;
}

/** Applies the change from `before` to `after` to the saved messages. @param {Json[]} saved @param {Json[]} before @param {Json[]} after */
export function merge(saved, before, after) {
	const merged = new Map(saved.map((message) => [message.id, message]));
	const kept = new Set(after.map(({ id }) => id));
	for (const { id } of before) {
		if (!kept.has(id)) merged.delete(id);
	}
	for (const message of after) merged.set(message.id, message);
	return [...merged.values()];
}
