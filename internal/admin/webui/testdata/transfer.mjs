// Tests the requests of both pages on a simulated clock.

import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { test } from "node:test";
import { request } from "../assets/api.mjs";

Object.assign(globalThis, { window: globalThis });

/**
 * Reads an answer that comes a byte at a time, and returns it or the page's error.
 * @param {import("node:test").TestContext} t @param {string} path @param {number[]} pauses before the head, and then before each byte; the last one repeats
 */
async function read(t, path, pauses) {
	const bytes = new TextEncoder().encode('"5 €"');
	/** @type {(step: number, signal: AbortSignal) => Promise<void>} */
	const pause = (step, signal) => new Promise((resolve, reject) => {
		setTimeout(resolve, pauses[step] ?? pauses.at(-1));
		signal.addEventListener("abort", () => reject(signal.reason));
	});
	t.mock.method(globalThis, "fetch", async (/** @type {string} */ _, /** @type {{signal: AbortSignal}} */ { signal }) => {
		await pause(0, signal);
		let sent = 0;
		return new Response(new ReadableStream({
			async pull(controller) {
				await pause(sent + 1, signal);
				controller.enqueue(bytes.slice(sent, ++sent));
				if (sent === bytes.length) controller.close();
			},
		}));
	});
	let result;
	void request(path).catch((error) => error.message).then((value) => (result = value));
	while (result === undefined) {
		t.mock.timers.tick(500);
		await setImmediate();
	}
	return result;
}

const failure = "The relay does not answer.";

test("a request goes on while its bytes come", async (t) => {
	t.mock.timers.enable({ apis: ["setTimeout"] });
	assert.equal(await read(t, "a", [4000]), "5 €");
	assert.equal(await read(t, "b", [4000, 4000, 6000, 0]), failure);
});

test("a retry is more patient, up to a limit and until it succeeds", async (t) => {
	t.mock.timers.enable({ apis: ["setTimeout"] });
	/** @type {unknown[]} */
	const results = [];
	for (const wait of [6000, 11_000, 21_000, 21_000, 19_000, 6000]) results.push(await read(t, "c", [wait, 0]));
	assert.deepEqual(results, [failure, failure, failure, failure, "5 €", failure]);
});
