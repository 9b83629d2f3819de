// Node writes a tick's first 16 KiB at once and joins the rest, until the tick or the process ends, or a question comes.

import assert from "node:assert/strict";
import { channel } from "node:diagnostics_channel";
import { Writable } from "node:stream";
import { setImmediate as turn } from "node:timers/promises";
import { connect } from "../client.mjs";

/** @type {string[][]} the types of the messages in each system call */
const writes = [];
let socket = /** @type {NodeSocket} */ ({});

const tcp = new Writable({
	objectMode: true,
	writev(chunks, done) {
		const types = chunks.map(({ chunk }) => JSON.parse(chunk).type);
		writes.push(types);
		for (const type of types) {
			if (type === "hello") socket.answer({ type, capabilities: { experimental: { may: ["publish"] } } });
			if (type === "ping") socket.answer({ type: "pong" });
		}
		done();
	},
});

/** Shows its TCP connection as Node's does. */
class NodeSocket extends EventTarget {
	onopen = () => {};
	/** @type {((message: {data: string}) => void) | undefined} */
	onmessage;

	/** @param {string} _ @param {{headers: object}} options */
	constructor(_, { headers }) {
		super();
		socket = this;
		setImmediate(() => {
			channel("undici:client:sendHeaders").publish({ headers: JSON.stringify(headers), socket: tcp });
			this.dispatchEvent(new Event("open"));
			this.onopen();
		});
	}

	/** @param {string} text */
	send(text) {
		tcp.write(text);
	}

	/** @param {object} frame */
	answer(frame) {
		setImmediate(() => this.onmessage?.({ data: JSON.stringify(frame) }));
	}

	close() {}
}

Object.assign(globalThis, { WebSocket: NodeSocket });
performance.now = () => 0; // the window only grows

const exitListeners = process.listenerCount("exit");
const client = connect({ url: "http://127.0.0.1:1", token: "t" });
const session = client.session("s");
const type = "x.acme.step.logged";
const written = () => writes.flat().filter((each) => each === type).length;

/** Emits events of just over 4 KiB. @param {number} count */
function emit(count) {
	for (let i = 0; i < count; i++) session.emit(type, { text: "x".repeat(4096) });
}

emit(200);
await client.flush();
assert.ok(writes.length < 70, `a backlog takes ${writes.length} writes`);
for (const ending of ["the tick", "a question", "an outcome", "the exit"]) {
	const withdrawal = new AbortController();
	const ask = () => session.ask("Deploy?", { signal: withdrawal.signal }).catch(() => {});
	if (ending === "an outcome") void ask();
	await turn();
	writes.length = 0;
	emit(50);
	assert.equal(written(), 4, ending);
	if (ending === "the tick") await new Promise((resolve) => process.nextTick(resolve));
	if (ending === "a question") void ask();
	if (ending === "an outcome") withdrawal.abort();
	if (ending === "the exit") process.listeners("exit")[exitListeners](0); // not Node's own, which set the status
	assert.equal(written(), 50, ending);
	assert.equal(writes.length, 5, ending);
	withdrawal.abort();
	await client.flush();
}

// A socket tries only so many buffers at once, and leaves the others to the event loop.
writes.length = 0;
for (let i = 0; i < 1500; i++) session.emit(type);
await client.flush();
assert.equal(Math.max(...writes.map((types) => types.length)), 256);
assert.equal(process.listenerCount("exit"), exitListeners);

// No tick follows the program's own exit listener.
process.on("exit", () => {
	writes.length = 0;
	emit(50);
	assert.equal(written(), 50);
	console.log("passed");
});
process.exit();
