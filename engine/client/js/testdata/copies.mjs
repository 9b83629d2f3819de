// A call copies its arguments at once.

import assert from "node:assert/strict";
import { connect, digest } from "../client.mjs";

/** @type {any[]} */
const commands = [];
/** @type {string[]} */
const requests = [];

class AgentSocket {
	/** @type {any} */
	onopen;
	/** @type {any} */
	onmessage;

	constructor() {
		setImmediate(() => this.onopen());
	}

	/** @param {string} text */
	send(text) {
		const message = JSON.parse(text);
		const { type, session, id } = message;
		const answer = (/** @type {object} */ frame) => setImmediate(() => this.onmessage?.({ data: JSON.stringify(frame) }));
		if (type === "hello") return answer({ type: "hello" });
		if (type === "subscribe") return answer({ type: "subscribed" });
		commands.push(message);
		return answer({ type: "control.accepted", session, cause: id });
	}

	close() {}
}

Object.assign(globalThis, { WebSocket: AgentSocket });
globalThis.fetch = async (/** @type {unknown} */ target) => {
	const { searchParams } = new URL(String(target));
	if (searchParams.has("check")) return Response.json({ ceiling: "full" });
	requests.push(searchParams.get("filter") ?? searchParams.get("agent") ?? "");
	return new Response("", { status: 400, headers: { "Content-Type": "text/plain; charset=utf-8", "Access-Control-Allow-Origin": "*" } });
};
const sluice = connect({ url: "https://relay.example", token: "t", onProblem() {} });

const data = { answer: { option: "" } };
const question = /** @type {any} */ ({ id: "q", data: { prompt: "" } });
await Promise.all(["deny", "allow"].map((option) => {
	data.answer.option = option;
	question.data.prompt = `${option}?`;
	return sluice.command("s", "control.attention.respond", data, { question, id: option });
}));
assert.equal(commands.length, 2);
for (const { id, data: sent } of commands) {
	assert.deepEqual(sent, { answer: { option: id }, sluicedigests: [digest({ prompt: `${id}?` })], sluiceceiling: "full" });
}

const options = { filter: { agent: "" } };
const readers = ["a", "b"].flatMap((agent) => {
	options.filter.agent = agent;
	return [sluice.follow(options), sluice.watch(options)];
});
for (const reader of readers) await assert.rejects(reader.next());
assert.deepEqual(requests, ['{"agent":"a"}', "a", '{"agent":"b"}', "b"]);
console.log("passed");
