// Gives the transport a run with a gap in each place. The client is scripted, because a test cannot choose where a relay trims.
import assert from "node:assert/strict";
import fs from "node:fs";

const root = JSON.parse(process.argv[2]);
fs.cpSync(`${root}/docs/examples/chat`, "app", { recursive: true });
fs.cpSync(`${root}/engine/client/js`, "app/node_modules/@sluice-relay/client", { recursive: true });
const { SluiceTransport } = await import(`${process.cwd()}/app/transport.mjs`);

/** @param {string} type @param {object} [data] */
const item = (type, data) => ({ event: { type, session: "s", run: "r", subject: "m", data } });
const start = item("run.started");
const piece = item("x.sluice.message.delta", { text: "a", index: 0 });
const whole = item("x.sluice.message.replied", { text: "abc", pieces: 3 });
const cut = item("x.sluice.message.replied", { text: "ab", pieces: 3, incomplete: true });
const end = item("run.finished");
const gap = { gap: "trimmed" };

/** Returns the text of a run that has ended, with "!" for an error. @param {object[]} items */
async function read(...items) {
	const row = { last_event: items.includes(end) ? end.event : null }; // a row outlives its events (R842)
	const sluice = { follow: () => items, sessions: () => ({ sessions: [row] }) };
	const transport = new SluiceTransport({ sluice, session: "s", api: 'data:,{"run":"r"}' });
	let text = "";
	for await (const chunk of await transport.sendMessages({ messages: [{ parts: [] }] })) {
		if (chunk.type === "text-delta") text += chunk.delta;
		if (chunk.type === "error") text += "!";
	}
	return text;
}

assert.equal(await read(start, piece, gap, whole, end), "abc");
assert.equal(await read(gap, start, piece, whole, end), "abc");
assert.equal(await read(start, piece, gap, cut, end), "ab!");
assert.equal(await read(start, piece, gap, end), "a!");
assert.equal(await read(start, gap, end), "!");
assert.equal(await read(whole, end), "abc!");
await assert.rejects(read(start, piece, gap), /may be missing/);
console.log(JSON.stringify("passed"));
