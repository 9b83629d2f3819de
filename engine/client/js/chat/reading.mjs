// Reads one run from the relay, for a page or for a server that passes it on.
import { missingText } from "./decoder.mjs";
import { backOff } from "./signals.mjs";
import { Silence } from "./silence.mjs";
import { isClosed, lookUp, runEnds } from "./wire.mjs";

/** @import { Client, SluiceError } from "../client.mjs" */
/** @import { Decoder } from "./decoder.mjs" */
/** @import { Json } from "./wire.mjs" */
/** @typedef {{sluice: Client, session: string, interval: number}} Chat */

/**
 * The session's name lets the relay use its index. Without a delay, text does not come in bursts.
 * It takes a WebSocket because a browser has only six HTTP/1.1 connections to a host, for all its tabs.
 * @param {Chat} chat @param {object} filter @param {string} cursor @param {AbortSignal} signal
 */
export function follow({ sluice, session }, filter, cursor, signal) {
	return sluice.follow({ filter: { ...filter, session }, cursor, signal, delay: 0, transport: "websocket" });
}

/**
 * Yields the chunks of each event, until the decoder has ended or the client is closed. Abort the signal afterwards.
 * It follows through any outage: the client gives up if it has never had an answer, or gets no new token.
 * @param {Chat} chat @param {{run: string, cursor: string, decoder: Decoder, signal: AbortSignal, onSilent: () => void}} reading
 * @returns {AsyncGenerator<Json[], void>}
 */
export async function* readRun(chat, { run, cursor, decoder, signal, onSilent }) {
	const silence = new Silence(chat, run, signal, onSilent);
	for (let failures = 1; ; failures++) {
		try {
			for await (const item of follow(chat, { run }, cursor, signal)) {
				cursor = item.cursor;
				if (item.event) silence.hear();
				yield decoder.add(item);
				if (item.gap !== undefined && await hasLostEnd(chat, run, signal)) yield decoder.fail(missingText);
				if (decoder.hasEnded) return;
			}
			return;
		} catch (error) {
			signal.throwIfAborted();
			if (isClosed(error)) return;
			const { kind, reason } = /** @type {SluiceError} */ (error);
			if (kind === "usage" || reason === "signed-out") throw error;
			await backOff(failures, signal);
		}
	}
}

/** Reports whether the run has ended, and the relay may no longer have that event. @param {Chat} chat @param {string} run @param {AbortSignal} signal */
async function hasLostEnd({ sluice, session }, run, signal) {
	const { row } = await lookUp(sluice, session, { signal }).catch(() => ({ row: undefined }));
	if (!row || row.run === run || !(row.run || row.last_run)) return false; // if it is over, its silence will show that
	return row.last_event?.run !== run || !runEnds.includes(row.last_event.type);
}
