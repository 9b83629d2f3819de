// The saved thread, and what time, a dead worker or an earlier version has made of it.
import { notAllowedText, resultOf, withResults } from "./calls.mjs";

/** @import { Interrupt } from "../ag-ui.mjs" */
/** @import { Json } from "../chat/wire.mjs" */
/**
 * @typedef {object} Waiting
 * @property {Interrupt[]} interrupts Those that the owner may answer, with the IDs that pages know.
 * @property {{interruptId: string, agentsID: string, id: string}[]} questions The agent's ID for each, and the event that shows it on the board.
 * @property {string[]} abandoned The interrupts that nobody can answer any more. The next run cancels them.
 */
/** @typedef {{at?: string, seen?: string, asked?: string}} Allowed The IDs of the message where a person last allowed something, and of the last message and the first open interrupt at this save. */
/**
 * @typedef {Waiting & {messages: Json[], state: unknown, usedIDs: string[], allowed?: Allowed, counted?: Json[]}} Content
 * `usedIDs` are those of the first interrupts that pages have got. `counted` is the usage that the agent will report again when it is resumed.
 */
/** @typedef {{id: string, runId: string, cursor: string, key: string, draft?: Content}} OpenRun The relay knows it by `id`, because the browser chooses `runId`. `draft` is its latest checkpoint. */
/** @typedef {Content & {owner: string, run?: OpenRun}} Thread While a run is open, the messages and state are those at its start, because readers replay it on top of them. */

export const maxUsedIDs = 1000;
export const noThreadText = "There is no such thread.";
export const threadIDText = "The thread needs an ID of 1 to 128 letters, digits, or any of _ . : -";

/** The ID names a session, so it must not hold a filter's wildcard. @param {unknown} id @returns {id is string} */
export function isThreadID(id) {
	return typeof id === "string" && /^[\w.:-]{1,128}$/.test(id);
}

/** Returns the thread as the next post finds it. An open run counts as dead: its agent may have got the answers, so they are used up. @param {Thread} stored @returns {Thread} */
export function settled({ run, ...stored }) {
	// This version forgets `asked` when it takes an answer. A worker of 1.13 keeps it, and any answer that it has taken may be an Allow.
	const { asked, seen } = stored.allowed ?? {};
	const isAnswered = asked !== undefined && (run || asked !== stored.interrupts[0]?.id);
	const thread = upgraded({ ...stored, ...run?.draft, ...(isAnswered && { allowed: { at: seen, seen } }) });
	if (run) {
		const messages = withResults(thread.messages);
		return { ...thread, messages, allowed: allowedIn(messages, thread.allowed?.at), interrupts: [] };
	}
	if (!thread.interrupts.some(({ expiresAt = "" }) => Date.parse(expiresAt) <= Date.now())) return thread;
	// No post can answer them all any more.
	const isAsked = (/** @type {string} */ id) => thread.interrupts.some(({ toolCallId }) => toolCallId === id);
	return abandon({ ...thread, messages: withResults(thread.messages, (id) => isAsked(id) ? resultOf(id, notAllowedText) : undefined) });
}

/** Version 1.13 did not note what was allowed, so any call that it has saved counts. It also saved an answer as its call's result. @param {Thread} thread @returns {Thread} */
function upgraded(thread) {
	const { messages, interrupts, allowed } = thread;
	const seen = messages.findLastIndex(({ id }) => id === allowed?.seen);
	const end = messages.findLastIndex(({ role }) => role !== "tool");
	const isAnswer = (/** @type {Json} */ message, /** @type {number} */ at) => at > Math.max(seen, end) && interrupts.some(({ toolCallId }) => toolCallId === message.toolCallId);
	const at = messages.slice(seen + 1).findLast(({ role, toolCalls }) => role === "tool" || toolCalls?.length)?.id ?? allowed?.at;
	const kept = messages.filter((message, place) => !isAnswer(message, place));
	return { ...thread, messages: kept, allowed: allowedIn(kept, at) };
}

/** If the agent's snapshot has replaced that message, all before the last one stay. @param {Json[]} messages @param {string | undefined} at @returns {Allowed} */
export function allowedIn(messages, at) {
	const seen = messages.at(-1)?.id;
	return { at: at === undefined || messages.some(({ id }) => id === at) ? at : seen, seen };
}

/** Leaves the open interrupts for the next run to cancel. @template {Waiting} T @param {T} waiting @returns {T} */
export function abandon(waiting) {
	return { ...waiting, interrupts: [], abandoned: [...waiting.abandoned, ...waiting.interrupts.map(({ id }) => agentsIDOf(waiting, id))] };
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
