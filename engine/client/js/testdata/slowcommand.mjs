// A command's time limit on a slow link, on a simulated clock.

import assert from "node:assert/strict";
import { mock } from "node:test";
import { connect } from "../client.mjs";

mock.timers.enable({ apis: ["setTimeout", "Date"] });
performance.now = () => Date.now();

/** `fault` is what the relay does with the command. */
let link = { roundTrip: 0, fault: "" };
const roundTrip = () => new Promise((resolve) => setTimeout(resolve, link.roundTrip));

class SlowSocket {
	/** @type {any} */
	onopen;
	/** @type {any} */
	onmessage;
	/** @type {any} */
	onclose;

	constructor() {
		void roundTrip().then(() => this.onopen?.());
	}

	/** @param {string} text */
	async send(text) {
		const { type, session, id } = JSON.parse(text);
		const answer = (/** @type {object} */ frame) => this.onmessage?.({ data: JSON.stringify(frame) });
		await roundTrip();
		if (type === "hello") return answer({ type: "hello" });
		if (type === "subscribe") return answer({ type: "subscribed" });
		if (link.fault === "close") return this.onclose?.({ code: 1006 });
		if (link.fault === "") return answer({ type: "control.accepted", session, cause: id });
		if (link.fault !== "no-route once") return;
		link.fault = "";
		answer({ type: "error", code: "no-route", cause: id });
	}

	close() {}
}

Object.assign(globalThis, { WebSocket: SlowSocket });
globalThis.fetch = () => roundTrip().then(() => Response.json({ ceiling: "full" }));

/** Answers a question, and returns the outcome and its time. @param {typeof link} given @param {number} tokenTime @param {number} [timeout] */
async function allow(given, tokenTime = 0, timeout = undefined) {
	link = given;
	const token = () => new Promise((resolve) => setTimeout(resolve, tokenTime, "t"));
	const sluice = connect({ url: "https://relay.example", token, onProblem() {} });
	const question = /** @type {any} */ ({ id: "q", data: { prompt: "Pay?" } });
	const began = Date.now();
	let outcome = "";
	void sluice.command("s", "control.attention.respond", { answer: { option: "allow" } }, { question, timeout })
		.then(({ type }) => type, ({ kind }) => kind)
		.then((result) => { outcome = result; });
	while (outcome === "" && Date.now() - began < 120_000) {
		mock.timers.tick(50);
		await new Promise(setImmediate);
	}
	return { outcome, seconds: Math.floor((Date.now() - began) / 1000) };
}

for (const ms of [2600, 6000, 9000]) {
	assert.equal((await allow({ roundTrip: ms, fault: "" }, ms)).outcome, "control.accepted", `at ${ms} ms`);
}
assert.equal((await allow({ roundTrip: 1500, fault: "no-route once" })).outcome, "control.accepted");

// Neither another copy nor another connection is a new step.
assert.deepEqual(await allow({ roundTrip: 50, fault: "silence" }), { outcome: "unanswered", seconds: 10 });
assert.deepEqual(await allow({ roundTrip: 50, fault: "close" }), { outcome: "unanswered", seconds: 10 });
assert.deepEqual(await allow({ roundTrip: 60_000, fault: "" }), { outcome: "unreachable", seconds: 10 });

// The caller's own timeout is for the whole call.
assert.deepEqual(await allow({ roundTrip: 2000, fault: "" }, 2000, 5000), { outcome: "unreachable", seconds: 5 });
assert.deepEqual(await allow({ roundTrip: 2000, fault: "silence" }, 0, 10_000), { outcome: "unanswered", seconds: 10 });
console.log("passed");
