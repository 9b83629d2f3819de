// Checks what the example's plain route adds to Threads: its checks of a post, and its keep-alives.
import assert from "node:assert/strict";
import fs from "node:fs";
import { mock } from "node:test";
import { setImmediate as turn } from "node:timers/promises";

fs.copyFileSync(`${JSON.parse(process.argv[2])}/docs/examples/ag-ui/route.mjs`, "route.mjs");
const { respond } = await import(`${process.cwd()}/route.mjs`);

/** The signal of each run. @type {AbortSignal[]} */
const runs = [];
const threads = {
	/** A run that falls silent. @param {{signal: AbortSignal}} options */
	async *run({ signal }) {
		runs.push(signal);
		yield { type: "RUN_STARTED" };
		await new Promise((resolve) => signal.addEventListener("abort", resolve));
	},
};

/** @param {string} path @param {unknown} value @param {Record<string, string>} [more] @returns {Promise<Response>} */
function post(path, value, more) {
	const body = typeof value === "string" ? value : JSON.stringify(value);
	const headers = { "content-type": "application/json", "content-length": String(body.length), ...more };
	return respond(threads, new Request(`http://127.0.0.1${path}`, { method: "POST", headers, body }), { owner: "alice" });
}

const input = { threadId: "t", runId: "r", messages: [{ id: "m", role: "user", content: "hi" }], tools: [], context: [] };
for (const path of ["/agent", "/agent/connect", "/agent/stop"]) {
	for (const body of ["{", null, [], { ...input, threadId: 7 }]) assert.equal((await post(path, body)).status, 400);
	assert.equal((await post(path, input, { "content-type": "text/plain" })).status, 415);
	assert.equal((await post(path, { ...input, state: "x".repeat(4 << 20) })).status, 413);
}
assert.equal((await post("/agent", { ...input, messages: [{ id: "m", role: "king" }] })).status, 400);
assert.equal((await respond(threads, new Request("http://127.0.0.1/agent", { method: "POST", headers: { "content-type": "application/json" } }))).status, 413);
assert.equal(runs.length, 0);

mock.timers.enable({ apis: ["setInterval"] });
const { body } = await post("/agent", input);
assert(body);
const reader = body.pipeThrough(new TextDecoderStream()).getReader();
assert.equal((await reader.read()).value, 'data: {"type":"RUN_STARTED"}\n\n');
for (let count = 0; count < 2; count++) {
	await turn();
	mock.timers.tick(15_000);
	assert.equal((await reader.read()).value, ":\n\n");
}
await reader.cancel();
await turn();
assert(runs[0].aborted, "the route still reads for a page that has left");
mock.timers.tick(15_000); // a keep-alive would throw
console.log(JSON.stringify("passed"));
