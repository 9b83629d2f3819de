// Gives the transport a run with a gap in each place. The client is scripted, because a test cannot choose where a relay trims.
import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";

const root = JSON.parse(process.argv[2]);
const { SluiceTransport } = await import(pathToFileURL(`${root}/engine/client/js/ai-sdk.mjs`).href);

/** @param {string} type @param {object} [data] @param {number} [chatindex] */
const item = (type, data, chatindex) => ({ event: { type, session: "s", run: "r", subject: "m", data, chatindex } });
const start = item("run.started");
const boundary = item("x.chat.message.boundary", { type: "text-start", id: "m" }, 0);
const piece = item("x.sluice.message.delta", { text: "a", index: 0 });
const source = item("x.chat.message.chunk", { type: "source-url" }, 1);
const whole = item("x.sluice.message.replied", { text: "abc", pieces: 3 });
const cut = item("x.sluice.message.replied", { text: "ab", pieces: 3, incomplete: true });
const finish = item("x.chat.message.chunk", { type: "finish" }, 2);
const end = item("run.finished", {}, 3);
const oldEnd = item("run.finished");
const gap = { gap: "trimmed" };

/** Returns the text of a run that has ended, with "*" for a source and "!" for an error. @param {object[]} items */
async function read(...items) {
	const last = items.find((each) => each === end || each === oldEnd) ?? { event: null }; // a row outlives its events (R842)
	const row = { session: "s", last_run: { outcome: "finished" }, last_event: Object.values(last)[0] };
	const sluice = { follow: () => items, sessions: () => ({ sessions: [row] }) };
	const transport = new SluiceTransport({ sluice, session: "s", api: 'data:,{"run":"r"}' });
	let text = "";
	for await (const chunk of await transport.sendMessages({ messages: [{ parts: [] }] })) {
		if (chunk.type === "text-delta") text += chunk.delta;
		if (chunk.type === "source-url") text += "*";
		if (chunk.type === "error") text += "!";
	}
	return text;
}

assert.equal(await read(start, boundary, piece, gap, source, whole, finish, end), "a*bc");
assert.equal(await read(gap, start, boundary, piece, source, boundary, piece, source, whole, finish, end), "a*bc");
assert.equal(await read(start, boundary, piece, gap, whole, finish, end), "abc!");
assert.equal(await read(start, boundary, piece, source, whole, gap, end), "a*bc!");
assert.equal(await read(start, boundary, piece, gap, source, cut, finish, end), "a*b!");
assert.equal(await read(start, boundary, piece, source, gap, finish, end), "a*!");
assert.equal(await read(start, gap, end), "!");
assert.equal(await read(whole, finish, end), "!");
assert.equal(await read(start, boundary, piece, gap), "a!");
// A server of 1.3.0 numbers nothing, and publishes no boundaries.
assert.equal(await read(start, piece, gap, whole, oldEnd), "abc");
console.log(JSON.stringify("passed"));
