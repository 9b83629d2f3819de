// Direct attempts behind a proxy, with lookups that end when the test says so, on a simulated clock.

import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import http, { createServer } from "node:http";
import { Socket } from "node:net";
import { mock } from "node:test";
import { socketsOf } from "../src/attempt.mjs";
import { Detour } from "../src/detour.mjs";

// It is both the proxy and the relay. The client hangs up when it has read a probe's answer.
let probes = 0;
const server = createServer((_, response) => response.setHeader("Connection", "keep-alive").end('{"ok":true}'));
server.on("connect", (_, socket) => {
	socket.on("close", () => probes++).write("HTTP/1.1 200 OK\r\n\r\n");
	server.emit("connection", socket);
});
await once(server.listen(0, "127.0.0.1"), "listening");
const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());

/** @type {Function[]} the callbacks of the lookups in flight */
const pending = [];
const lookup = (/** @type {string} */ _, /** @type {unknown} */ __, /** @type {Function} */ done) => pending.push(done);
Object.assign(dns, { lookup });
mock.timers.enable({ apis: ["setTimeout"] });
const turn = () => new Promise(setImmediate);

/** @param {number} ms */
async function pass(ms) {
	for (let passed = 0; passed < ms; passed += 50) {
		mock.timers.tick(50);
		await turn();
	}
}

/** Ends the latest lookup. @param {boolean} isFound @param {number} inFlight */
async function endLookup(isFound, inFlight = 1) {
	assert.equal(pending.length, inFlight);
	const error = isFound ? null : Object.assign(new Error("no answer"), { code: "EAI_AGAIN" });
	pending.pop()?.(error, [{ address: "127.0.0.1", family: 4 }]);
	await turn();
}

const detour = new Detour(new URL(`http://127.0.0.1:${port}`), new URL(`http://relay.test:${port}`));
Object.assign(performance, { now: () => 0 }); // no timer is late

/** Reports whether a request takes the proxy. @param {number} firstAttempt its milliseconds @param {() => Promise<void>} afterProbe */
async function takesProxy(firstAttempt, afterProbe) {
	const before = probes;
	const route = detour.route("fetch", new AbortController().signal);
	await pass(firstAttempt + 50);
	while (probes === before) await turn();
	await afterProbe();
	return "dispatcher" in await route;
}

const whileOneLookupHangs = await takesProxy(2000, async () => {
	await pass(100);
	await endLookup(true, 2);
});
assert.equal(whileOneLookupHangs, false);
await endLookup(false);

server.closeAllConnections();
detour.relay.hostname = "other.test"; // the Agent has no connection to it
assert.equal(await takesProxy(2000, () => pass(2200)), true);
detour.forget();
assert.equal(await takesProxy(2000, () => pass(2200)), true);
await endLookup(false, 2); // four attempts have made two lookups
assert.equal(await takesProxy(300, () => pass(400)), true);
const onceTheNameExists = await takesProxy(300, async () => {
	await endLookup(false);
	await endLookup(true);
});
assert.equal(onceTheNameExists, false);

// tls.connect opens its socket in this way, which no diagnostics channel shows before Node 22.17.
const socket = new Socket();
const { connect } = socket;
assert.deepEqual(socketsOf(1, () => socket.connect({ port, host: "relay.test" })), [socket]);
assert.equal(socket.connect, connect);

// A program's own lookup may call Node's with other arguments, so it shares nothing.
const ownLookup = mock.fn((/** @type {string} */ name) => dns.lookup(name, () => {}));
socketsOf(1, () => new Socket().connect({ port, host: "relay.test", lookup: ownLookup }));
assert.equal(ownLookup.mock.callCount(), 1);
assert.equal(pending.length, 2);

// Bun 1.3 cannot open a tunnel with node:http, so fetch probes for its sockets too.
Object.assign(globalThis, { Bun: {}, fetch: async () => Response.json({ ok: true }) });
mock.method(dns, "lookup", (/** @type {any[]} */ ...args) => setImmediate(args[2], new Error("no such name")));
mock.method(http, "request", () => new URL("invalid"));
const bunsRoute = await new Detour(detour.proxy, detour.relay).route("socket", new AbortController().signal);
assert.deepEqual(bunsRoute, { proxy: detour.proxy.href });
console.log("passed");
process.exit();
