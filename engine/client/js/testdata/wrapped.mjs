// Lists sessions through a program's own fetch, which knows a way that neither a direct connection nor the proxy has.

import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import { createServer } from "node:http";
import { connect } from "../client.mjs";

const proxy = createServer().on("connect", (_, socket) => socket.end("HTTP/1.1 403 No\r\n\r\n"));
await once(proxy.listen(0, "127.0.0.1"), "listening");
const { port } = /** @type {import("node:net").AddressInfo} */ (proxy.address());
Object.assign(process.env, { http_proxy: `http://127.0.0.1:${port}`, no_proxy: "other.test" });

const unknown = Object.assign(new Error("no such name"), { code: "ENOTFOUND" });
Object.assign(dns, { lookup: (/** @type {string} */ _, /** @type {unknown} */ __, /** @type {Function} */ done) => setImmediate(() => done(unknown)) });

/** @type {Promise<Error>} */
const problem = new Promise((onProblem) => void connect({ url: "http://relay.test", token: "t", onProblem }).sessions().catch(onProblem));
assert.match((await problem).message, /the proxy answers 403/);

Object.assign(globalThis, {
	async fetch(/** @type {string} */ _, /** @type {object} */ options) {
		assert.ok(!("dispatcher" in options), "the token is on its way to the proxy");
		return Response.json({ sessions: [], cursor: "c" });
	},
});
await connect({ url: "http://relay.test", token: "t", onProblem() {} }).sessions();
console.log("passed");
process.exit();
