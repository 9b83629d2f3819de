// What only JavaScript's writer has to handle: UTF-16, and a write that cannot wait.

import assert from "node:assert/strict";
import { connect, Replies } from "../client.mjs";
import { sent } from "./fakesocket.mjs";

const client = connect({ url: "https://relay.example", token: "t", maxPending: 4096 });
const session = client.session("s");

async function takeTexts() {
	await client.flush();
	return sent.splice(0).map(({ data }) => data?.text);
}

async function checkSurrogates() {
	await session.reply({ join: 0 }).pipe(["a\ud83d", "\ude00", "\ude00b", "\ud83d"]);
	assert.deepEqual(await takeTexts(), ["a", "😀", "\ufffdb", "\ufffd", "a😀\ufffdb\ufffd"]);

	const writer = session.reply();
	writer.write("a\ud83d");
	writer.abort();
	assert.deepEqual(await takeTexts(), ["a", "\ufffd", "a\ufffd"]);
}

async function checkFullQueue() {
	const writer = session.reply({ join: 60_000 });
	const long = "b".repeat(2500);
	writer.write("a");
	writer.write(long);
	assert.throws(() => writer.write(long), { kind: "full" });
	writer.end();
	assert.deepEqual(await takeTexts(), ["a", long, `a${long}`]);

	const text = "x😀\0".repeat(5000);
	await session.reply().pipe([text]);
	const texts = await takeTexts();
	assert.equal(texts.pop(), text);
	assert.equal(texts.join(""), text);
}

async function checkSilentSource() {
	const silent = { [Symbol.asyncIterator]: () => ({ next: () => new Promise(() => {}) }) };
	const piping = session.reply({ attributes: { run: "r" } }).pipe(silent);
	session.emit("run.cancelled", undefined, { run: "r" });
	await assert.rejects(piping, { kind: "cancelled" });
}

function checkForgottenReply() {
	const replies = new Replies();
	/** @param {number} n @param {number} index @returns {any} */
	const piece = (n, index) => ({ event: { type: "x.sluice.message.delta", subject: `m${n}`, data: { text: "a", index } } });
	for (let n = 0; n <= 10_000; n++) replies.add(piece(n, 0));
	assert.equal(replies.add(piece(1, 1))[0].text, "aa");
	assert.equal(replies.add(piece(0, 1))[0].gap, true);
}

await checkSurrogates();
await checkFullQueue();
await checkSilentSource();
checkForgottenReply();
await client.close();
console.log("passed");
