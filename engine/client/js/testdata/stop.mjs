// return and throw end a follow or a watch whose next is pending, and close its connection.

import assert from "node:assert/strict";
import { setImmediate as turn } from "node:timers/promises";
import { connect } from "../client.mjs";

let connections = 0;

class QuietSocket {
	constructor() {
		connections++;
	}

	close() {
		connections--;
	}
}

Object.assign(globalThis, { WebSocket: QuietSocket });
globalThis.fetch = async (/** @type {unknown} */ _, /** @type {RequestInit | undefined} */ options) => {
	connections++;
	options?.signal?.addEventListener("abort", () => connections--);
	return new Response(new ReadableStream(), { headers: { "Content-Type": "text/event-stream" } });
};

const client = connect({ url: "https://relay.example", token: "t", onProblem: assert.fail });
const end = { value: undefined, done: true };
for (const read of [client.follow, client.watch]) {
	for (const transport of /** @type {const} */ (["sse", "websocket"])) {
		const returned = read({ transport });
		const thrown = read({ transport });
		assert.equal(Object.prototype.toString.call(returned), "[object AsyncGenerator]");
		const pending = [returned.next(), thrown.next()];
		while (connections < 2) await turn();
		await turn();
		assert.deepEqual(await returned.return(), end);
		await assert.rejects(thrown.throw(new Error("enough")), { message: "enough" });
		assert.deepEqual(await Promise.all(pending), [end, end]);
		assert.equal(connections, 0);

		const unused = read({ transport });
		assert.deepEqual([await unused.return(), await unused.next()], [end, end]);
	}
}
console.log("passed");
