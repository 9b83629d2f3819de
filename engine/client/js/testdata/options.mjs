// A missing value or an unknown option is a usage error, and nothing is sent.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { Threads } from "../ag-ui.mjs";
import { SluiceTransport } from "../ai-sdk.mjs";
import { Chats } from "../ai-sdk-server.mjs";
import { connect } from "../client.mjs";

const url = "https://relay.example";
/** @type {(string | null)[]} the filter of each */
const requests = [];
globalThis.fetch = async (/** @type {unknown} */ target) => {
	requests.push(new URL(String(target)).searchParams.get("filter"));
	return Response.json({ sessions: [], cursor: "c" });
};
Reflect.set(globalThis, "WebSocket", function refuse() {
	throw new Error("no call here may connect");
});

/** Returns the options that an interface declares itself. @param {string} file @param {string} name */
function declared(file, name) {
	const text = readFileSync(new URL(`../${file}.d.mts`, import.meta.url), "utf8");
	const [body] = new RegExp(`^export interface ${name}\\b[^]*?^}`, "m").exec(text) ?? assert.fail(name);
	return Object.fromEntries([...body.matchAll(/^\t(\w+)\??:/gm)].map(([, member]) => [member, undefined]));
}

const sluice = connect({ url, token: "t", onProblem() {} });
const transport = new SluiceTransport({ sluice, session: "s" });
const chats = new Chats({ url, token: "t", update() {} });
const threads = new Threads({ url, token: "t", load: () => undefined, update() {} });
const signal = AbortSignal.abort(new Error("accepted"));

/** @type {[string, string, (options: any) => unknown][]} */
const calls = [
	["client", "Options", (options) => connect({ ...options, url, token: "t" })],
	["client", "SessionOptions", (options) => sluice.session("s", options)],
	["client", "AskOptions", (options) => sluice.session("s").ask("Deploy?", { ...options, signal })],
	["client", "Field", (field) => sluice.session("s").ask("Deploy?", { fields: [field] })],
	["client", "ReplyOptions", (options) => sluice.session("s").reply({ ...options, join: -1 })],
	["client", "CommandOptions", (options) => sluice.command("", "control.pause", {}, options)],
	["client", "SessionsOptions", (options) => sluice.sessions({ ...options, since: "" })],
	["client", "FollowOptions", (options) => sluice.follow({ ...options, cursor: "" }).next()],
	["client", "WatchOptions", (options) => sluice.watch({ ...options, filter: { state: [] } }).next()],
	["ai-sdk", "TransportOptions", (options) => new SluiceTransport({ ...options, sluice, session: "s" })],
	["ai-sdk", "WatchOptions", (options) => transport.watch({ ...options, onChange() {}, signal })],
	["ai-sdk-server", "ChatsOptions", (options) => new Chats({ ...options, url, token: "t", update() {} })],
	["ai-sdk-server", "Post", (options) => chats.start(options, () => assert.fail("it has started"))],
	["ag-ui", "ThreadsOptions", (options) => new Threads({ ...options, url, token: "t", load() {}, update() {} })],
	["ag-ui", "RunRequest", (options) => threads.run(options).next()],
	["ag-ui", "ThreadRequest", (options) => threads.connect(options).next()],
	["ag-ui", "ThreadRequest", (options) => threads.stop(options)],
	["ag-ui", "ThreadRequest", (options) => threads.status(options)],
];
for (const [file, name, call] of calls) {
	// Most calls then fail for a value, so that they need no relay.
	await Promise.resolve(declared(file, name)).then(call).catch((error) => assert.doesNotMatch(error.message, /has no option/));
	await assert.rejects(async () => call({ bogus: 1 }), { kind: "usage", message: /has no option "bogus"/ }, name);
}
await assert.rejects(chats.close(/** @type {any} */ ({ timeout: 1 })), { kind: "usage" });
assert.throws(() => new Chats(/** @type {any} */ ({ url, update() {}, commands: {} })), { kind: "usage" });

/** @type {any[]} */
const filters = [{ agent: undefined }, { agent: ["a", undefined] }, { agent: () => "a" }, new Map([["agent", "a"]]), Promise.resolve({}), null, ""];
for (const filter of filters) {
	await assert.rejects(sluice.sessions({ filter }), { kind: "usage" });
	for (const transport of /** @type {const} */ (["sse", "websocket"])) {
		await assert.rejects(sluice.follow({ filter, transport }).next(), { kind: "usage" });
		await assert.rejects(sluice.watch({ filter, transport }).next(), { kind: "usage" });
	}
}
// A lookup of approvers that finds nothing must not let anybody answer.
await assert.rejects(sluice.session("s").ask("Deploy?", { from: undefined, timeout: 1 }), { kind: "usage", message: /^from / });
assert.throws(() => connect({ url: "" }), { kind: "usage" });
assert.equal(requests.length, 0);

for (const filter of [undefined, {}, { agent: "a" }]) await sluice.sessions({ filter });
assert.deepEqual(requests, [null, "{}", '{"agent":"a"}']);

// The SDK may pass more than the transport knows.
assert.equal(await new SluiceTransport({ sluice, session: "s" }).reconnectToStream(/** @type {any} */ ({ chatId: "c", bogus: 1 })), null);
console.log("passed");
