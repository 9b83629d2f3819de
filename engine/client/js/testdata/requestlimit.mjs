// In Bun, the error of a request without a response names the limit that may have held it back.

import assert from "node:assert/strict";

Object.assign(globalThis, { Bun: {} });
globalThis.fetch = () => new Promise(() => {});
const { connect } = await import("../client.mjs");

// Time passes a thousand times as fast. One follow gives up before its request does, and the other after it.
const { setTimeout: realTimeout } = globalThis;
Object.assign(globalThis, { setTimeout: (/** @type {() => void} */ action, /** @type {number} */ ms) => realTimeout(action, ms / 1000) });
for (const timeout of [1000, 30_000]) {
	const items = connect({ url: "https://relay.example", token: "t", timeout, onProblem() {} }).follow();
	await assert.rejects(items.next(), { kind: "unreachable", message: /^[^;]*; Bun allows 256 [^;]*BUN_CONFIG_MAX_HTTP_REQUESTS[^;]*$/ });
}
console.log("passed");
