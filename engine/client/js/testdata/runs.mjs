// What only JavaScript's runs and forms have: the signal, the types of values, and await using.

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, digest } from "../client.mjs";
import { receive, sent } from "./fakesocket.mjs";

/** @import { Client, SluiceError } from "../client.mjs" */

const address = { url: "https://relay.example", token: "t" };
/** @param {string} session */
const eventsOf = (session) => sent.filter((event) => event.session === session && event.aep);
/** @param {string} session */
const typesOf = (session) => eventsOf(session).map(({ type }) => type);

/** Delivers a command, and returns its acknowledgement. @param {Client} client @param {object} command */
async function deliver(client, command) {
	const id = crypto.randomUUID();
	await client.flush();
	// JSON.stringify cannot write an integer this long.
	receive(JSON.stringify({ aep: "0.1", id, source: "test", agent: "test", ...command }).replace('"LONG"', "12345678901234567890"));
	await new Promise(setImmediate);
	await client.flush();
	return sent.find(({ type, cause }) => cause === id && type.startsWith("control."));
}

{
	await using sluice = connect(address);
	const session = sluice.session("tool");
	const stopped = assert.rejects(session.run("", async ({ ask, signal }) => {
		await ask("Refund?").catch(() => {});
		assert.ok(signal.aborted, "a tool that catches the error sees the Stop");
	}), { kind: "cancelled" });
	await deliver(sluice, { type: "control.cancel", session: "tool" });
	await stopped;

	const finished = await sluice.session("done").run("", (run) => run);
	assert.ok(finished.signal.aborted);
	await assert.rejects(finished.ask("Too late?"), { kind: "cancelled" });
	await sluice.session("own").run("", ({ emit }) => emit("run.finished", { summary: "Paid." }));
	await assert.rejects(sluice.session("thrown").run("", () => Promise.reject(undefined)), (error) => error === undefined);
	await assert.rejects(sluice.session("long").run("", () => assert.fail(`a${"😀".repeat(3000)}`)));
	sluice.session("open").run("", ({ signal }) => once(signal, "abort")).catch(() => {});
}
assert.deepEqual(typesOf("tool"), ["run.started", "attention.requested", "control.accepted", "attention.resolved", "run.cancelled"]);
assert.deepEqual(typesOf("done"), ["run.started", "run.finished"]);
assert.deepEqual(typesOf("own"), ["run.started", "run.finished"]);
assert.deepEqual(typesOf("thrown"), ["run.started", "run.failed"]);
assert.equal(eventsOf("long")[1].data.error.message, `a${"😀".repeat(1999)}`);
assert.deepEqual(eventsOf("open").map(({ data }) => data), [{ trigger: "user" }, { by: "shutdown" }]);

{
	await using sluice = connect(address);
	const session = sluice.session("form");
	const asked = session.ask("Refund?", { fields: [{ id: "constructor", type: "string" }], labels: { allow: "Pay" } });
	await sluice.flush();
	const [question] = eventsOf("form");
	assert.deepEqual(question.data.options, [{ id: "allow", label: "Pay" }, { id: "deny", label: "Deny" }]);
	/** @param {unknown} values */
	const answer = (values) => deliver(sluice, {
		type: "control.attention.respond", session: "form", subject: question.id, data: { answer: { option: "allow", values }, sluicedigests: [digest(question.data)] },
	});
	for (const values of [{}, null, "a", ["a"], { constructor: "LONG" }, { constructor: "\ud800" }]) {
		assert.equal((await answer(values)).type, "control.rejected", JSON.stringify(values));
	}
	await answer({ constructor: "a" });
	assert.deepEqual((await asked).values, { constructor: "a" });
	await assert.rejects(session.ask("Refund?", { labels: /** @type {any} */ (new Map([["allow", "Pay"]])) }), { kind: "usage" });

	// The client does not rely on the relay's check of a kept form.
	/** @param {number} euros */
	const askKept = (euros) => {
		globalThis.fetch = async () => Response.json({ state: "answered", answer: { option: "allow", values: { euros } } });
		return session.ask("Refund?", { key: "k", fields: [{ id: "euros", type: "number", max: 120 }] });
	};
	assert.deepEqual((await askKept(120)).values, { euros: 120 });
	await assert.rejects(askKept(121), { kind: "refused", reason: "invalid" });
}

{
	/** @type {SluiceError[]} */
	const problems = [];
	await using sluice = connect({ ...address, onProblem: (error) => void problems.push(error) });
	const session = sluice.session("usage");
	await session.run("", ({ usage }) => {
		usage({ model: "m", inputTokens: undefined, cost: undefined, currency: "USD" });
		assert.throws(() => usage({ inputTokens: NaN }), { kind: "usage" });
		assert.throws(() => usage({ cost: Infinity, currency: "USD" }), { kind: "usage" });
	});
	session.emit("run.finished", { usage: undefined, cost: { total: { toJSON: () => "0.5" }, currency: "USD" } });
	await sluice.flush();
	assert.equal(problems.length, 0);
	session.emit("run.finished", { cost: { total: NaN, currency: "USD" } });
	session.emit("run.finished", { inputTokens: 1 });
	await sluice.flush();
	assert.deepEqual(problems.map(({ kind }) => kind), ["usage"]);
}

// A runtime without the symbol, in which a compiler has rewritten await using.
const { Symbol: native } = globalThis;
Reflect.set(globalThis, "Symbol", new Proxy(native.bind(null), { get: (_, name) => (name === "asyncDispose" ? undefined : Reflect.get(native, name)) }));
const copy = await import(`${new URL("../client.mjs?old", import.meta.url)}`);
globalThis.Symbol = native;
const old = copy.connect(address);
await old[Symbol.for("Symbol.asyncDispose")]();
assert.throws(() => old.session("s"), { message: "the client is closed" });
console.log("passed");
