// A browser's online event replaces a stream at once, and nothing listens for it afterwards.

import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { connect } from "../client.mjs";

const page = new EventTarget();
globalThis.addEventListener = page.addEventListener.bind(page);
globalThis.removeEventListener = page.removeEventListener.bind(page);

// Each stream has one event, which is named after the cursor, and then falls silent.
globalThis.fetch = async (/** @type {unknown} */ address) => {
	const cursor = new URL(String(address)).searchParams.get("cursor");
	const block = Buffer.from(`data: {"id":"${cursor}"}\nid: next\n\n`);
	const body = new ReadableStream({ start: (stream) => stream.enqueue(block) });
	return new Response(body, { headers: { "Content-Type": "text/event-stream" } });
};

/** @type {Error[]} */
const problems = [];
const items = connect({ url: "https://relay.example", token: "t", onProblem: (error) => problems.push(error) }).follow();
await items.next();
const reading = items.next();
page.dispatchEvent(new Event("online"));
assert.equal((await reading).value?.event?.id, "next");
assert.deepEqual(problems, []); // a missing heartbeat would be one
await items.return();
assert.equal(getEventListeners(page, "online").length, 0);
console.log("passed");
