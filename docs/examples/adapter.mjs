// Publishes one session. Usage: node adapter.mjs SESSION
import { setTimeout as sleep } from "node:timers/promises";

const relay = process.env.SLUICE_URL ?? "http://127.0.0.1:8787";
const headers = new Headers({ "AEP-Version": "0.1", "Content-Type": "application/x-ndjson" });
if (process.env.AEP_TOKEN) headers.set("Authorization", `Bearer ${process.env.AEP_TOKEN}`);

const session = process.argv[2];
const epoch = Date.now(); // higher at every start, so seq can restart at 0
let seq = 0;

/**
 * Returns the session's next event.
 * @param {string} type
 * @param {object} [fields]
 */
function event(type, fields) {
	return {
		aep: "0.1", id: crypto.randomUUID(), type, time: new Date().toISOString(),
		source: "urn:example:coder", agent: "coder", session, epoch, seq: seq++, ...fields,
	};
}

/**
 * Sends one batch. A retry sends the same bytes, so it is safe.
 * @param {...object} events
 */
async function publish(...events) {
	const body = events.map((e) => JSON.stringify(e)).join("\n");
	for (let attempt = 0; attempt < 8; attempt++) {
		const request = { method: "POST", headers, body, signal: AbortSignal.timeout(10_000) };
		const response = await fetch(`${relay}/events`, request).catch(() => null);
		if (response?.ok) return;
		if (response && response.status < 500 && ![408, 429].includes(response.status)) {
			throw new Error(`refused: ${response.status} ${await response.text()}`);
		}
		console.error(`retrying: ${response?.status ?? "no response"}`);
		const retryAfter = Number(response?.headers.get("Retry-After")) || 0;
		await sleep(1000 * retryAfter + 250 * (1 + Math.random()) * 2 ** attempt);
	}
	throw new Error("the relay is unavailable");
}

const tool = { name: "search", call_id: "c1" };
await publish(event("session.started"), event("run.started", { run: "r1" }));
const call = event("tool.requested", { run: "r1", data: { tool } });
await publish(call);
// The agent does its work here.
await publish(event("tool.completed", { run: "r1", cause: call.id, data: { tool } }));
await publish(event("run.finished", { run: "r1" }), event("session.ended"));
console.log(`published ${session}`);
