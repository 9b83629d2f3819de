// Gives random input to the client's parsers, through its API and without a network.
// Usage: node parsers.mjs SEED

import assert from "node:assert/strict";
import { setImmediate as turn } from "node:timers/promises";
import { connect } from "../client.mjs";

const url = "https://relay.example";
let state = Number(process.argv[2]);

/** Returns an integer from 0 to n - 1. @param {number} n */
function random(n) {
	state = (state * 48271) % 2147483647;
	return state % n;
}

const pieces = ["a", '"', "\\", ":", "{", "}", "\n", "\n\n", "id: ", "é", "😀", "\u2028"];
const randomText = () => Array.from({ length: random(8) }, () => pieces[random(pieces.length)]).join("");

/** A stream that is split and torn anywhere yields its whole blocks. */
async function checkStream() {
	const events = Array.from({ length: 5 }, (_, i) => ({ source: "s", id: `e${i}`, text: randomText() }));
	const blocks = events.map((event) => Buffer.from(`: note\ndata: ${JSON.stringify(event)}\nid: after-${event.id}\n\n`));
	const torn = blocks[4].subarray(0, random(blocks[4].length));
	let bytes = Buffer.concat([...blocks.slice(0, 4), torn]);
	const headers = { "Content-Type": "text/event-stream" };
	globalThis.fetch = async (address) => {
		if (String(address).includes("cursor=after-e3")) return new Response(blocks[4], { headers });
		return new Response(new ReadableStream({
			pull(stream) {
				const length = 1 + random(20);
				stream.enqueue(bytes.subarray(0, length));
				bytes = bytes.subarray(length);
				if (bytes.length === 0) stream.close();
			},
		}), { headers });
	};
	const items = connect({ url, token: "t" }).follow();
	for (const event of events) assert.deepEqual((await items.next()).value, { event, cursor: `after-${event.id}` });
	await items.return();
}

/** An invitation is found in a message. A damaged one is an error that does not quote it. */
function checkInvitation() {
	const encoded = Buffer.from(JSON.stringify({ note: randomText(), url, token: "secret", adapter_token: "secret" })).toString("base64url");
	const cut = random(encoded.length);
	const [head, tail] = [`${randomText()} sluice_invitation_${encoded.slice(0, cut)}`, encoded.slice(cut)];
	assert.throws(() => connect({ url: "https://other.example", token: `${head}\n> ${tail} ${randomText()}` }), { message: /is for https:\/\/relay.example,/ });
	assert.throws(() => connect({ url, token: head }), { kind: "usage", message: "the invitation is incomplete or damaged" });
}

/** Returns a JSON text, and notes whether it repeats a name. @param {number} depth @param {{repeats: boolean}} found @returns {string} */
function randomJSON(depth, found) {
	const kind = depth === 0 ? 0 : random(3);
	if (kind === 0) return JSON.stringify(randomText());
	const values = Array.from({ length: random(3) }, () => randomJSON(depth - 1, found));
	if (kind === 1) return `[${values}]`;
	const names = values.map(() => ['"a"', '"\\u0061"', '"a:\\\\"', '"__proto__"'][random(4)]);
	found.repeats ||= new Set(names.map((name) => JSON.parse(name))).size < names.length;
	return `{${values.map((value, i) => `${names[i]} : ${value}`)}}`;
}

/** A command is rejected exactly if it repeats a name, however that is spelled. */
async function checkRepeatedNames() {
	/** @type {Map<string, string>} by the command's ID */
	const acknowledgements = new Map();
	const socket = {
		/** @param {{data: string}} message */
		onmessage: (message) => assert.fail(message.data),
		close() {},
		/** @param {string} text */
		send(text) {
			const { type, cause } = JSON.parse(text);
			acknowledgements.set(cause, type);
			if (type === "ping") queueMicrotask(() => socket.onmessage({ data: '{"type":"pong"}' }));
		},
	};
	Object.assign(globalThis, { WebSocket: function () { return socket; } });
	const client = connect({ url, token: "t", commands: { "control.pause"() {} } });
	client.session("s").emit("session.started");
	await turn();
	socket.onmessage({ data: '{"type":"hello"}' });
	for (let i = 0; i < 1000; i++) {
		const found = { repeats: false };
		const data = `{"type":"control.pause","source":"o","id":"c${i}","session":"s","data":{"v":${randomJSON(4, found)}}}`;
		socket.onmessage({ data });
		await turn();
		assert.equal(acknowledgements.get(`c${i}`), found.repeats ? "control.rejected" : "control.accepted", data);
	}
	await client.close();
}

for (let i = 0; i < 5; i++) await checkStream();
for (let i = 0; i < 300; i++) checkInvitation();
await checkRepeatedNames();
console.log("passed");
