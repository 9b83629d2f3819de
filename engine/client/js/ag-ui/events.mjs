// Turns a run on the relay back into AG-UI's events, for one reader.
/// <reference lib="es2025.collection" />
import { Decoder } from "../chat/decoder.mjs";
import { readRun } from "../chat/reading.mjs";
import { childOf } from "../chat/signals.mjs";
import { interruptedText } from "../chat/wire.mjs";
import { closingText } from "../chat/worker.mjs";
import { Seal } from "./seal.mjs";
import { Unfinished } from "./unfinished.mjs";

/** @import { AgentEvent } from "../ag-ui.mjs" */
/** @import { Chat } from "../chat/reading.mjs" */
/** @import { Json } from "../chat/wire.mjs" */
/** @import { OpenRun } from "./thread.mjs" */

/** @param {string} threadId @param {string} runId */
export const startOf = (threadId, runId) => ({ type: "RUN_STARTED", threadId, runId, protocolVersion: "1.0" });

/** @param {number} status @param {string} message */
export const errorOf = (status, message) => ({ type: "RUN_ERROR", code: String(status), message });

/** @param {string} threadId @param {string} runId @param {unknown[]} interrupts */
export const finishOf = (threadId, runId, interrupts) => ({ type: "RUN_FINISHED", threadId, runId, ...(interrupts.length > 0 && { outcome: { type: "interrupt", interrupts } }) });

/**
 * Returns the events that bring a page's messages up to date. AG-UI's client keeps its own order, so a first snapshot removes what is out of place.
 * @param {Json[]} shown @param {Json[]} [messages] @returns {AgentEvent[]}
 */
export function snapshotsOf(shown, messages) {
	if (!messages) return [];
	const [before, after] = [shown, messages].map(withoutActivity);
	const at = after.findIndex(({ id }, place) => id !== before[place]?.id);
	const isMoved = at >= 0 && new Set(before.slice(at).map(({ id }) => id)).intersection(new Set(after.map(({ id }) => id))).size > 0;
	return [...isMoved ? [messages.slice(0, messages.indexOf(after[at]))] : [], messages].map((each) => ({ type: "MESSAGES_SNAPSHOT", messages: each }));
}

/** Pages post no activity. @param {Json[]} messages */
export const withoutActivity = (messages) => messages.filter(({ role }) => role !== "activity");

/** Yields the chunks of each event, and ends what is open if the run's worker falls silent. @param {Chat} chat @param {Unfinished} draft @param {OpenRun} run @param {AbortSignal} [signal] */
async function* chunksOf(chat, draft, { id, cursor }, signal) {
	const decoder = new Decoder(draft, false);
	const following = childOf(signal);
	try {
		yield* readRun(chat, { run: id, cursor, decoder, signal: following.signal, onSilent: () => following.abort() });
		if (!decoder.hasEnded) yield [...draft.endings(), errorOf(503, closingText)]; // the client is closed
	} catch (error) {
		if (!following.signal.aborted) throw error;
		if (!signal?.aborted) yield decoder.fail(interruptedText);
	} finally {
		following.abort();
	}
}

/**
 * Yields all that follows RUN_STARTED. The agent's last event waits for the run's end, because a page may post again as soon as it gets that event.
 * @param {Chat} chat @param {Json[]} messages those at the run's start @param {OpenRun} run @param {AbortSignal} [signal] @returns {AsyncGenerator<AgentEvent, void>}
 */
export async function* eventsOf(chat, messages, run, signal) {
	const seal = new Seal(run.key);
	const finished = { type: "RUN_FINISHED", threadId: chat.session, runId: run.runId };
	/** @type {Map<string, Json>} the content of each open text, without its delta */
	const texts = new Map();
	/** @type {AgentEvent} */
	let end = { type: "RUN_ERROR", message: interruptedText };
	let hasStarted = false;
	for await (const chunks of chunksOf(chat, new Unfinished(messages), run, signal)) {
		for (const chunk of /** @type {AgentEvent[]} */ (chunks)) {
			const { type, id } = chunk;
			if (type === "text-delta") {
				yield { type: "TEXT_MESSAGE_CONTENT", ...texts.get(id), delta: chunk.delta };
				continue;
			}
			const event = /** @type {AgentEvent} */ (await seal.open(type === "text-start" ? chunk.event : chunk));
			const { messageId, subagentRunId } = event;
			if (type === "text-start") texts.set(id, { messageId, ...(subagentRunId && { subagentRunId }) });
			if (type === "text-end") texts.delete(id);
			else if (type === "RUN_STARTED") hasStarted = true;
			else if (type === "RUN_FINISHED") end = { ...event, ...finished };
			else if (type === "RUN_ERROR") end = event;
			else if (type === "abort") end = { ...(end.type === "RUN_FINISHED" && end), ...finished, outcome: { type: "cancelled" } };
			else if (type === "error") end = { ...(end.type === "RUN_ERROR" && end), type: "RUN_ERROR", message: chunk.errorText };
			else if (type !== "finish") yield event;
		}
	}
	if (signal?.aborted) return;
	// The relay has lost a dead worker's run, but the thread has its checkpoint.
	if (!hasStarted && run.draft) yield* [{ type: "MESSAGES_SNAPSHOT", messages: run.draft.messages }, { type: "STATE_SNAPSHOT", snapshot: run.draft.state }];
	yield end;
}
