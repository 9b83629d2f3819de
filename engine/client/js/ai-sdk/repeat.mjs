// Runs the page's tools that are safe to repeat, for calls that no tab has answered (R4632).
import { isCall, toolNameOf } from "./draft.mjs";
import { demand } from "../chat/wire.mjs";

/** @import { WatchOptions } from "../ai-sdk.mjs" */
/** @import { Tab } from "./tab.mjs" */
/** @import { Json } from "../chat/wire.mjs" */

export class Repeater {
	#tab;
	#options;
	/** @type {string | undefined} the IDs of the message and the calls that it has last run */
	#done;

	/** @param {Tab} tab @param {WatchOptions} options */
	constructor(tab, options) {
		this.#tab = tab;
		this.#options = options;
	}

	/** @param {unknown} transcript which the page has loaded while no run was open @param {AbortSignal} signal */
	async perform(transcript, signal) {
		const { repeatable, addToolOutput } = this.#options;
		if (!repeatable) return;
		demand(Array.isArray(transcript), "with repeatable, onChange must return the transcript");
		const last = transcript.at(-1);
		/** @type {Json[]} */
		const parts = last?.role === "assistant" ? last.parts : [];
		const calls = parts.filter((part) => isOpen(part) && Object.hasOwn(repeatable, toolNameOf(part)));
		const ids = JSON.stringify([last?.id, ...calls.map(({ toolCallId }) => toolCallId)]);
		if (calls.length === 0 || ids === this.#done) return;
		this.#done = ids;

		// The page gets all results at once, because a reload between two of them would erase the first.
		const { posts } = this.#tab;
		const results = await Promise.all(calls.map((call) => resultOf(call, repeatable[toolNameOf(call)])));
		if (signal.aborted || this.#tab.posts !== posts) return;
		await Promise.all(results.map((result) => addToolOutput?.(result)));
	}
}

/** Reports whether a worker would take a result for this part (R4314). @param {Json} part */
function isOpen(part) {
	return isCall(part) && part.state === "input-available" && !part.providerExecuted && !part.approval;
}

/** @param {Json} call @param {(input: unknown) => unknown} run */
async function resultOf(call, run) {
	const names = { tool: toolNameOf(call), toolCallId: call.toolCallId };
	try {
		return { ...names, output: await run(call.input) };
	} catch (error) {
		return { ...names, state: "output-error", errorText: error instanceof Error ? error.message : String(error) };
	}
}
