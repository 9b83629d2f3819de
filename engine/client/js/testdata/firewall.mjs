// Lists sessions over plain HTTP behind a firewall that drops packets, and notes how long each direct attempt may take.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import net from "node:net";
import { mock } from "node:test";
import { connect } from "../client.mjs";

// It is both the proxy and the relay.
let isHealthy = true;
const server = createServer((request, response) => {
	const health = { ok: isHealthy };
	isHealthy = true;
	response.end(JSON.stringify(request.url === "/healthz" ? health : { sessions: [], cursor: "c" }));
});
server.on("connect", (_, socket) => {
	socket.write("HTTP/1.1 200 OK\r\n\r\n");
	server.emit("connection", socket);
});
await once(server.listen(0, "127.0.0.1"), "listening");
const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
Object.assign(process.env, { http_proxy: `http://127.0.0.1:${port}`, no_proxy: "other.test" });

// A direct connection never opens. The client's next timer is the first half of that attempt's limit. Both halves end at once.
/** @type {number[]} */
const limits = [];
let isConnecting = false;
let isHalfOver = false;
const realTimeout = setTimeout;
Object.assign(net, { connect: (/** @type {net.TcpNetConnectOpts} */ options) => net.createConnection({ ...options, lookup: () => (isConnecting = true) }) });
Object.assign(globalThis, {
	setTimeout(/** @type {() => void} */ action, /** @type {number} */ ms) {
		if (isHalfOver) return realTimeout(action, 0);
		const isLimit = isConnecting && new Error().stack?.includes("Deadline"); // undici has timers too
		if (!isLimit) return realTimeout(action, ms);
		isConnecting = false;
		limits.push(2 * ms);
		return realTimeout(() => {
			isHalfOver = true;
			action();
			isHalfOver = false;
		}, 0);
	},
});

// Without a token, the proxy learns nothing to warn of.
const warn = mock.method(console, "warn", () => {});
Object.assign(process.env, { AEP_TOKEN: "", AEP_TOKEN_FILE: "" });
await connect({ url: "http://relay.test" }).sessions();
assert.equal(warn.mock.callCount(), 0);
limits.length = 0;

const client = connect({ url: "http://relay.test", token: "t", onProblem() {} });

async function limitsOfACall() {
	await client.sessions();
	return limits.splice(0);
}

assert.deepEqual(await limitsOfACall(), [2000, 2000]);
assert.deepEqual(await limitsOfACall(), [300, 300]);
isHealthy = false; // after a failure, the direct way gets its full time again
const [first, ...retried] = await limitsOfACall();
assert.equal(first, 300);
assert.deepEqual(retried.map((ms) => ms >= 2000), [true, true, true]); // the first is the failed request's last resort
assert.equal(warn.mock.callCount(), 1);
console.log("passed");
process.exit();
