// A kept question copies its arguments, and its wait alone keeps the process alive.

import assert from "node:assert/strict";
import { connect } from "../client.mjs";

/** @type {any[]} */
const requests = [];
const replies = [
	() => Response.json({ state: "open", expires_at: new Date(Date.now() + 90 * 86_400_000) }),
	() => new Response("away", { status: 503 }),
	() => Response.json({ state: "answered", answer: { option: "red" }, by: "ada" }),
];
globalThis.fetch = async (/** @type {unknown} */ _, /** @type {RequestInit | undefined} */ init) => {
	requests.push(JSON.parse(String(init?.body)));
	return replies[requests.length - 1]();
};
Reflect.set(globalThis, "WebSocket", () => assert.fail("it needs no socket"));
const session = connect({ url: "https://relay.example", token: "t", onProblem() {} }).session("s");

// A lookup that finds no key must not ask an ordinary question.
await assert.rejects(session.ask("Paint?", { key: undefined }), { kind: "usage", message: /^key / });

const given = { key: "k", from: ["ada"], options: ["red"] };
const asking = session.ask("Paint?", given);
given.key = "other";
given.from[0] = "bob";
given.options[0] = "green";
assert.deepEqual(await asking, { allowed: false, option: "red", text: "", by: "ada" });
assert.equal(requests.length, 3);
for (const { key, from, data } of requests) {
	assert.deepEqual([key, from, data], ["k", ["ada"], { kind: "input", prompt: "Paint?", options: [{ id: "red", label: "red" }] }]);
}
// The client is not closed, and the process must end all the same.
console.log("passed");
