// A follow drops repeats without keeping their IDs, which a publisher can make long.
// Usage: node --expose-gc longids.mjs

import assert from "node:assert/strict";
import { connect } from "../client.mjs";

const count = 100;
const idBytes = 50_000;
let sent = 0;
const body = new ReadableStream({
	pull(stream) {
		// Each event comes twice.
		const event = { source: "s", id: "x".repeat(idBytes) + (sent >> 1), seq: sent >> 1 };
		sent++;
		stream.enqueue(new TextEncoder().encode(`data: ${JSON.stringify(event)}\nid: ${sent}\n\n`));
	},
});
globalThis.fetch = async () => new Response(body, { headers: { "Content-Type": "text/event-stream" } });

function heapBytes() {
	globalThis.gc?.();
	return process.memoryUsage().heapUsed;
}

let before = 0;
let next = 0;
for await (const { event } of connect({ url: "https://relay.example", token: "t" }).follow()) {
	assert.equal(event?.seq, next);
	if (next === 0) before = heapBytes(); // by now Node has loaded the code of its fetch
	next++;
	if (next < count) continue;
	const kept = heapBytes() - before;
	assert.ok(kept < (count * idBytes) / 2, `it keeps ${kept} bytes`);
	break;
}
console.log("passed");
