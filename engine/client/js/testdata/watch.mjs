// What a watch makes of its reads, with both transports. The clock moves only when the test says so.

import assert from "node:assert/strict";
import { mock } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { connect } from "../client.mjs";

/** @type {((...frames: object[]) => void) | undefined} sends one read on the latest connection */
let say;
/** Ends the latest connection. */
let hangUp = () => {};

let now = 0;
performance.now = () => now;
mock.timers.enable({ apis: ["setTimeout"] });

/** @param {number} ms */
async function pass(ms) {
	for (let i = 0; i < ms; i++) {
		await turn();
		now++;
		mock.timers.tick(1);
	}
	await turn();
}

/** Waits for a connection, and sends each list of frames as one read, a millisecond apart. @param {object[][]} reads */
async function send(...reads) {
	for (const frames of reads) {
		do await pass(1); while (!say);
		say(...frames);
	}
}

async function disconnect() {
	await pass(1);
	say = undefined;
	hangUp();
}

class ScriptedSocket {
	onopen = () => {};
	onerror = () => {};
	/** @type {((message: {data: string}) => void) | undefined} */
	onmessage;

	constructor() {
		setImmediate(() => this.onopen());
		hangUp = () => this.onerror();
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
			hangUp = () => stream.close();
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
const client = connect({ url: "https://relay.example", token: "t", onProblem() {} });

for (const transport of /** @type {const} */ (["sse", "websocket"])) {
	const updates = client.watch({ transport });
	let next = updates.next();
	const hasUpdate = async () => Boolean(await Promise.race([next, turn()]));
	/** Checks the one update for some reads. @param {object[][]} reads @param {string[]} keys @param {object} expected */
	const check = async (reads, keys, expected) => {
		await send(...reads);
		await pass(10);
		const { rows, ...rest } = (await Promise.race([next, turn()]))?.value ?? assert.fail("there is no update");
		assert.deepEqual([[...rows.keys()], rest], [keys, { changed: [], removed: [], outdated: "", ...expected }]);
		next = updates.next();
	};
	await send([begin]);
	await disconnect(); // before the first update, there are no old rows to yield
	await check([[begin], [end]], [], {});
	await check([[{ type: "ping" }, { type: "new", session: "x" }], [row("a"), blue, row("b"), row("a", 1)]], ["a", "blue/a", "b"], { changed: [row("a", 1), blue, row("b")] });
	await check([[row("c"), gone("c"), gone("d")], [gone("a"), row("a", 2), row("b", 1), gone("b")]], ["blue/a", "a"], { changed: [row("a", 2)], removed: [row("b", 1)] });
	await check([[row("e"), begin, row("f")], [{ ...begin, outdated: "why" }, row("a", 2)], [end]], ["a"], { changed: [row("a", 2)], removed: [blue], outdated: "why" });
	await check([[gone("a")]], [], { removed: [row("a", 2)], outdated: "why" });

	// An update has a backlog's many reads. Without a pause, that yields after a second and a trickle soon, but not within a snapshot.
	await check(Array.from({ length: 200 }, (_, n) => Array(20).fill(row("a", n))), ["a"], { changed: [row("a", 199)], outdated: "why" });
	for (const [reads, frames] of [[1010, 20], [70, 1]]) {
		await send(...Array(reads).fill(Array(frames).fill(row("a"))));
		assert(await hasUpdate());
		next = updates.next();
		await check([[row("a")]], ["a"], { changed: [row("a")], outdated: "why" });
	}
	await send([begin], ...Array(1010).fill([row("b")]));
	assert(!await hasUpdate());
	await check([[end]], ["b"], { changed: [row("b")], removed: [row("a")] });

	for (let outage = 0; outage < 2; outage++) {
		// News comes before the end, even from behind a snapshot that breaks off.
		await send([row("b", 1), begin, row("x")]);
		await disconnect();
		await check([], ["b"], { changed: [row("b", 1)] });
		// Only the first failed reconnect yields.
		await send([begin, row("x")]);
		assert(!await hasUpdate());
		await disconnect();
		await check([], ["b"], { outdated: "the connection to the relay is lost" });
		await send([begin]);
		await disconnect();
		await check([[begin, row("b"), end]], ["b"], { changed: [row("b")] });
	}

	// The rows stay as they are while the caller does not ask.
	await send([row("c")]);
	await pass(10);
	const { rows } = (await next).value ?? assert.fail("the watch has ended");
	await send([gone("c")]);
	await disconnect();
	await pass(200);
	assert.deepEqual([[...rows.keys()], say], [["b", "c"], undefined]);
	await updates.return();
}
for (const filter of [{ session: "s" }, { state: [] }, { agent: 1 }, { host: [null] }, "waiting", null]) {
	await assert.rejects(client.watch({ filter: /** @type {any} */ (filter) }).next(), { kind: "usage" });
}
console.log("passed");
