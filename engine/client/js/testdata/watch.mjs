// What a watch makes of each read, with both transports.

import assert from "node:assert/strict";
import { setImmediate as turn } from "node:timers/promises";
import { connect } from "../client.mjs";

/** @type {((...frames: object[]) => void) | undefined} sends one read on the latest connection */
let say;

class ScriptedSocket {
	onopen = () => {};
	/** @type {((message: {data: string}) => void) | undefined} */
	onmessage;

	constructor() {
		setImmediate(() => this.onopen());
	}

	/** @param {string} text */
	send(text) {
		const { type } = JSON.parse(text);
		if (type === "hello") setImmediate(() => this.#say({ type: "hello" }));
		if (type === "watch") say = (...frames) => this.#say(...frames);
	}

	/** @param {object[]} frames */
	#say(...frames) {
		for (const frame of frames) this.onmessage?.({ data: JSON.stringify(frame) });
	}

	close() {}
}

Object.assign(globalThis, { WebSocket: ScriptedSocket });
globalThis.fetch = async () => {
	const body = new ReadableStream({
		start(stream) {
			say = (...frames) => stream.enqueue(Buffer.from(frames.map((frame) => `data: ${JSON.stringify(frame)}\n\n`).join("")));
		},
	});
	return new Response(body, { headers: { "Content-Type": "text/event-stream" } });
};

const begin = { type: "snapshot" };
const end = { type: "snapshot.end" };
const row = (/** @type {string} */ session, n = 0) => ({ type: "row", session, n });
const gone = (/** @type {string} */ session) => ({ type: "row.removed", session });
const blue = { ...row("a"), fleet: "blue" };
const client = connect({ url: "https://relay.example", token: "t", onProblem: assert.fail });

for (const transport of /** @type {const} */ (["sse", "websocket"])) {
	const updates = client.watch({ transport });
	/** Checks the one update for some reads. @param {object[][]} reads @param {string[]} keys @param {object} expected */
	const check = async (reads, keys, expected) => {
		const next = updates.next();
		for (const frames of reads) {
			do await turn(); while (!say);
			say(...frames);
		}
		const { rows, ...rest } = (await next).value ?? assert.fail("the watch has ended");
		assert.deepEqual([[...rows.keys()], rest], [keys, { changed: [], removed: [], outdated: "", ...expected }]);
	};
	say = undefined;
	await check([[begin], [end]], [], {});
	await check([[{ type: "ping" }, { type: "new", session: "x" }], [row("a"), blue, row("b"), row("a", 1)]], ["a", "blue/a", "b"], { changed: [row("a", 1), blue, row("b")] });
	await check([[row("c"), gone("c"), gone("d")], [gone("a"), row("a", 2), row("b", 1), gone("b")]], ["blue/a", "a"], { changed: [row("a", 2)], removed: [row("b", 1)] });
	await check([[row("e"), begin, row("f")], [{ ...begin, outdated: "why" }, row("a", 2)], [end]], ["a"], { changed: [row("a", 2)], removed: [blue], outdated: "why" });
	await check([[gone("a")]], [], { removed: [row("a", 2)], outdated: "why" });
	await updates.return();
}
for (const filter of [{ session: "s" }, { state: [] }, { agent: 1 }, { host: [null] }, "waiting", null]) {
	await assert.rejects(client.watch({ filter: /** @type {any} */ (filter) }).next(), { kind: "usage" });
}
console.log("passed");
