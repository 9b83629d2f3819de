// The order and the amount of what a publisher writes, against a relay that answers only when told to.

import assert from "node:assert/strict";
import { setImmediate as turn } from "node:timers/promises";
import { connect } from "../client.mjs";

let socket = /** @type {HeldSocket} */ ({}); // the latest

class HeldSocket {
	onopen = () => {};
	/** @type {((message: {data: string}) => void) | undefined} */
	onmessage;
	/** @type {any[]} the events and releases */
	sent = [];
	/** @type {number[]} for each unanswered ping, how many were sent before it */
	pings = [];
	confirmed = 0;
	isClosed = false;

	constructor() {
		socket = this;
		setImmediate(() => this.onopen());
	}

	/** @param {string} text */
	send(text) {
		const message = JSON.parse(text);
		if (message.type === "hello") queueMicrotask(() => this.say({ type: "hello", capabilities: { experimental: { may: ["publish", "observe"], release: true, heartbeat_ms: 1000 } } }));
		else if (message.type === "ping") this.pings.push(this.sent.length);
		else this.sent.push(message);
		assert.ok(this.pings.length < 8);
	}

	/** @param {object} frame */
	say(frame) {
		this.onmessage?.({ data: JSON.stringify(frame) });
	}

	pong() {
		this.confirmed = this.pings.shift() ?? assert.fail("no ping waits");
		this.say({ type: "pong" });
	}

	close() {
		this.isClosed = true;
	}
}

let now = 0;
/** @type {Set<{due: number, action: () => void}>} */
const timers = new Set();
/** @type {Set<() => void>} they run only when a test says so */
const intervals = new Set();
performance.now = () => now;
Date.now = () => Math.floor(1_800_000_000_000 + now);
Object.assign(globalThis, {
	WebSocket: HeldSocket,
	setInterval(/** @type {() => void} */ action) {
		intervals.add(action);
		return action;
	},
	clearInterval: (/** @type {() => void} */ action) => intervals.delete(action),
	clearTimeout: (/** @type {any} */ timer) => timers.delete(timer),
	setTimeout(/** @type {() => void} */ action, /** @type {number} */ ms) {
		const timer = { due: now + ms, action };
		timers.add(timer);
		return timer;
	},
});

/** @param {number} ms */
function advance(ms) {
	now += ms;
	for (const timer of timers) {
		if (timer.due <= now && timers.delete(timer)) timer.action();
	}
}

const kB = { text: "x".repeat(750) }; // with its envelope

/** Returns a client whose first window is full of a backlog. @param {import("../client.mjs").Options} [options] */
async function backlogged(options, count = 500) {
	const client = connect({ url: "http://127.0.0.1:1", token: "t", ...options });
	client.session("idle").emit("session.started");
	for (let i = 0; i < count; i++) client.session("bulk").emit("x.acme.step.logged", kB);
	await turn();
	await turn();
	return client;
}

/** @param {import("../client.mjs").Client} client */
async function finish(client) {
	let isClosed = false;
	void client.close().then(() => (isClosed = true));
	while (!isClosed) {
		advance(1);
		if (socket.pings.length > 0) socket.pong();
		await turn();
	}
}

{ // The shorter backlog goes first, behind a release that frees a claim. A flush waits for what was passed.
	const client = await backlogged();
	const first = socket.sent.length;
	assert.ok(first >= 12 && first <= 20, `${first} events at first`);
	client.session("idle").release();
	for (let i = 0; i < 2; i++) client.session("long").emit("progress.status");
	for (const name of ["long", "short"]) client.session(name).ask("Deploy?").catch(() => {});
	let isFlushed = false;
	void client.flush().then(() => (isFlushed = true));
	while (socket.confirmed < first + 6) socket.pong();
	const order = socket.sent.slice(first, first + 6).map(({ session, type }) => `${session} ${type}`);
	assert.deepEqual(order, [
		"idle release", "short attention.requested", "long progress.status", "long progress.status", "long attention.requested", "bulk x.acme.step.logged",
	]);
	await turn();
	assert.ok(!isFlushed);
	await finish(client);
	assert.ok(isFlushed);
}

{ // A question passes only so many sessions that it keeps its claim.
	const client = await backlogged({}, 20);
	for (let i = 0; i < 5000; i++) client.session(`s${i}`).emit("session.started");
	client.session("asker").ask("Deploy?").catch(() => {});
	await finish(client);
	const passed = socket.sent.slice(socket.sent.findIndex(({ type }) => type === "attention.requested"));
	assert.equal(new Set(passed.map(({ session }) => session)).size, 4000);
}

// The window settles near one second's worth, below its first size too.
for (const perSecond of [2, 60]) {
	/** @type {number[]} */
	const reports = [];
	const client = await backlogged({ onProblem: () => reports.push(now) }, 100 * perSecond + 100);
	const start = now;
	while (now - start < 90_000) {
		advance(1000 * (socket.pings[0] - socket.confirmed) / perSecond);
		socket.pong();
		await turn();
	}
	const seconds = (socket.sent.length - socket.confirmed) / perSecond;
	assert.ok(seconds >= 0.5 && seconds <= 2, `${seconds} s are in flight at ${perSecond} a second`);
	assert.equal(reports.length, 2);
	assert.ok(reports[0] - start > 5000 && reports[1] - reports[0] >= 60_000);
	await finish(client);
}

{ // A question behind its own session's backlog still expires.
	const client = await backlogged({ timeout: 500, onProblem() {} });
	const asking = client.session("bulk").ask("Deploy?", { timeout: 1000 });
	for (let i = 0; i < 10; i++) {
		advance(200);
		socket.pong();
	}
	await assert.rejects(asking, { kind: "timeout" });
	await finish(client);
}

// A program that blocks for about its timeout does not blame the relay, which answers two seconds later.
for (const blocked of [29_900, 30_100, 35_000]) {
	/** @type {Error[]} */
	const problems = [];
	const client = await backlogged({ onProblem: (error) => problems.push(error) }, 0);
	const flushing = client.flush();
	advance(blocked);
	for (const action of intervals) action();
	for (let i = 0; i < 20; i++) advance(100);
	socket.pong();
	await flushing;
	await finish(client);
	assert.deepEqual(problems, []);
}

/** Returns the seconds of silence after which the client gives its socket up, once it has opened the next. */
async function patience() {
	const silent = socket;
	const start = now;
	const wait = async (/** @type {() => boolean} */ isDone) => {
		for (; !isDone(); await turn()) advance(100);
	};
	await wait(() => silent.isClosed);
	const seconds = Math.floor((now - start) / 1000);
	await wait(() => socket !== silent);
	await turn();
	return seconds;
}

{ // An announced command may take long, on a socket that shows only whole messages.
	const client = await backlogged({ onProblem() {} }, 0);
	advance(100);
	socket.pong();
	socket.say({ type: "sender", id: "c1" });
	assert.equal(await patience(), 131);
	assert.equal(await patience(), 2);
	await finish(client);
}

{ // A reader gets more patient with each silence, until a heartbeat comes on time.
	const client = connect({ url: "http://127.0.0.1:1", token: "t", timeout: 600_000, onProblem() {} });
	void client.follow({ transport: "websocket" }).next();
	await turn();
	await turn();
	assert.deepEqual([await patience(), await patience(), await patience()], [2, 5, 10]);
	advance(1000);
	socket.say({ type: "ping" });
	assert.equal(await patience(), 2);
	await finish(client);
}
console.log("passed");
