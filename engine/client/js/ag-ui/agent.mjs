// Joins an agent, which pushes its events, to the core, which pulls chunks. Each waits for the other, so nothing queues up here.
import { roomFor } from "./calls.mjs";
import { snapshotsOf } from "./events.mjs";

/** @import { Agent } from "../ag-ui.mjs" */
/** @import { Json } from "../chat/wire.mjs" */
/** @typedef {(chunk: Json) => Promise<void>} Send Resolves when the core has published the chunk, or has stopped reading. */

/** @param {(send: Send) => Promise<void>} write @returns {ReadableStream<Json>} */
export function streamFrom(write) {
	let wake = () => {};
	let isCancelled = false;
	return new ReadableStream({
		start(controller) {
			/** @type {Send} */
			const send = (chunk) => new Promise((resolve) => {
				if (isCancelled) return resolve();
				wake = resolve;
				controller.enqueue(chunk);
			});
			write(send).then(() => controller.close()).catch((error) => controller.error(error));
		},
		pull: () => wake(),
		cancel() {
			isCancelled = true;
			wake();
		},
	}, { highWaterMark: 0 });
}

/**
 * Runs an agent once. It applies an event to its messages after `onEvent` has returned, so `carry` gets each event while the agent waits with the next.
 * @param {Agent} agent @param {Json} parameters @param {AbortSignal} signal @param {(event: Json) => Promise<void>} carry
 */
export async function callAgent(agent, parameters, signal, carry) {
	const stop = () => {
		agent.abortRun();
		agent.detachActiveRun().catch(() => {}); // some agents ignore abortRun, and runAgent reports any failure
	};
	let carried = Promise.resolve();
	let settled = carried;
	const onEvent = async (/** @type {{event: Json, messages?: Json[]}} */ { event, messages: before = agent.messages }) => {
		const previous = settled;
		const messages = roomFor(before, event);
		for (const each of [...structuredClone(snapshotsOf(before, messages)), event]) carried = carried.then(() => carry(each));
		settled = carried.catch(stop); // the agent would only log the error
		await previous;
		return messages && { messages };
	};
	signal.addEventListener("abort", stop);
	try {
		await agent.runAgent(parameters, { onEvent });
	} finally {
		signal.removeEventListener("abort", stop);
		await carried;
	}
}
