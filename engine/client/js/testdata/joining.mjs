// Node joins the writes of a backlog, and writes any other event before emit returns.

import assert from "node:assert/strict";
import { channel } from "node:diagnostics_channel";
import { Writable } from "node:stream";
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

const client = connect({ url: "http://127.0.0.1:1", token: "t" });
const session = client.session("s");
const type = "x.acme.step.logged";
const written = () => writes.flat().filter((each) => each === type).length;

// A socket tries only so many buffers at once, and leaves the others to the event loop.
for (let i = 0; i < 5000; i++) session.emit(type);
await client.flush();
assert.ok(writes.length < 100, `a backlog takes ${writes.length} writes`);
assert.equal(Math.max(...writes.map((types) => types.length)), 256);

writes.length = 0;
for (let count = 1; count <= 50; count++) {
	session.emit(type, { text: "x".repeat(4096) });
	assert.equal(written(), count);
}
console.log("passed");
process.exit();
