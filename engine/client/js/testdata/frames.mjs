// Gives a socket random WebSocket frames in random pieces. Only a data frame's payload may end a silence.
// Usage: node frames.mjs SEED

import assert from "node:assert/strict";
import { channel } from "node:diagnostics_channel";
import { EventEmitter } from "node:events";
import { setImmediate as turn } from "node:timers/promises";
import { connect } from "../client.mjs";

let state = Number(process.argv[2]);

/** Returns an integer from 0 to n - 1. @param {number} n */
function random(n) {
	state = (state * 48271) % 2147483647;
	return state % n;
}

const tcp = new EventEmitter();
const greeted = new EventEmitter();

/** Shows its TCP connection as Node's does, and says nothing after the relay's hello. */
class SilentSocket extends EventTarget {
	onopen = () => {};
	/** @type {((message: {data: string}) => void) | undefined} */
	onmessage;

	/** @param {string} _ @param {{headers: object}} options */
	constructor(_, { headers }) {
		super();
		setImmediate(() => {
			channel("undici:client:sendHeaders").publish({ headers: JSON.stringify(headers), socket: tcp });
			this.dispatchEvent(new Event("open"));
			this.onopen();
			this.onmessage?.({ data: '{"type":"hello"}' });
			greeted.emit("done");
		});
	}

	send() {}
}

// No timer fires. The client starts one whenever it ends a silence, which it checks at an interval.
let timers = 0;
let now = 0;
performance.now = () => now;
/** @type {(() => void)[]} */
const intervals = [];
Object.assign(globalThis, {
	WebSocket: SilentSocket,
	setTimeout: () => ++timers,
	clearTimeout() {},
	setInterval: (/** @type {() => void} */ action, /** @type {number} */ ms) => (ms < 1000 ? intervals.push(action) : 0),
});

/** Returns a frame, and a 1 for each of its bytes that is a part of a message. */
function randomFrame() {
	const opcode = [0, 1, 2, 9, 10][random(5)];
	const isData = opcode < 8;
	const length = isData ? [0, 1, 125, 126, 127, 65535, 65536, random(70000)][random(8)] : [0, random(126)][random(2)];
	let header = Buffer.from([opcode | (isData ? random(4) << 6 : 0x80), length]); // FIN, and the bit of compression
	if (length > 65535) header = Buffer.from([header[0], 127, 0, 0, 0, 0, 0, length >> 16, length >> 8, length]);
	else if (length > 125) header = Buffer.from([header[0], 126, length >> 8, length]);
	const payload = Buffer.alloc(length, Buffer.from([random(256), random(256), random(256)]));
	return { bytes: Buffer.concat([header, payload]), marks: Buffer.concat([Buffer.alloc(header.length), Buffer.alloc(length, Number(isData))]) };
}

connect({ url: "http://127.0.0.1:1", token: "t" }).session("s").emit("session.started");
await new Promise((resolve) => greeted.once("done", resolve));
await turn();
assert(!channel("undici:client:sendHeaders").hasSubscribers, "an open socket still looks at every request of the process");

const frames = Array.from({ length: 300 }, randomFrame);
const stream = Buffer.concat(frames.map(({ bytes }) => bytes));
const isMessage = Buffer.concat(frames.map(({ marks }) => marks));
for (let at = 0; at < stream.length; ) {
	const isNearAHeader = isMessage.subarray(at, at + 500).includes(0);
	const end = at + 1 + random(isNearAHeader && random(20) > 0 ? 12 : 500);
	const before = timers;
	tcp.emit("data", stream.subarray(at, end));
	now += 500;
	for (const action of intervals) action();
	assert.equal(timers > before, isMessage.subarray(at, end).includes(1), `bytes ${at} to ${end}`);
	at = end;
}
console.log("passed");
