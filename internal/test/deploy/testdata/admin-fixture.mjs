// The browser tab and the relay's clients for admin.mjs.
import assert from "node:assert/strict";
import { on, once } from "node:events";
import { get } from "node:http";
import { setTimeout } from "node:timers/promises";
import { chromium } from "playwright-core";
import WebSocket from "ws";

/** @type {Record<"scenario" | "devtools" | "relay" | "admin" | "foreign", string>} */
export const { scenario, devtools, relay, admin, foreign } = JSON.parse(process.argv[2] ?? "");

const patience = 45_000;
const browser = await chromium.connectOverCDP(devtools);
export const context = await browser.newContext({ viewport: { width: 1400, height: 900 } });
context.setDefaultTimeout(patience);
export const page = await context.newPage();

/** @type {string[]} What the operator's page must never do. */
export const problems = [];
page.on("pageerror", (error) => problems.push(`script error: ${error.stack}`));
page.on("request", (request) => {
	const url = request.url();
	if (!url.startsWith(`${admin}/`) || url.includes("secret-")) problems.push(`request for ${url}`);
});
page.on("console", (message) => {
	// Chromium logs policy violations as errors, and also the API's refusals.
	const refusal = message.location().url.startsWith(`${admin}/api/`);
	if (message.type() === "error" && !refusal) problems.push(message.text());
});

/** @param {string} text */
export const log = (text) => console.log(JSON.stringify(text));

/** @param {() => boolean | Promise<boolean>} done */
export async function until(done) {
	for (const deadline = Date.now() + patience; !(await done()); await setTimeout(20)) {
		assert(Date.now() < deadline, `timed out waiting for ${done}; problems: ${problems}`);
	}
}

let seq = 0;

/**
 * Publishes one event.
 * @param {object} [members] replace those of a small event
 * @param {string} [token]
 */
export async function publish(members, token) {
	const event = {
		aep: "0.1",
		id: String(seq).padStart(26, "0"),
		type: "progress.status",
		source: "aep://test/agent/probe",
		agent: "probe",
		time: new Date().toISOString(),
		session: "deploy-7",
		seq: seq++,
		...members,
	};
	const response = await fetch(`http://${relay}/events`, {
		method: "POST",
		headers: { "AEP-Version": "0.1", "Content-Type": "application/json", ...(token && { Authorization: `Bearer ${token}` }) },
		body: JSON.stringify(event),
	});
	assert.equal(response.status, 202, await response.text());
}

/**
 * Connects a consumer.
 * @param {string} agent its name
 * @param {object} [filter]
 */
export async function subscribe(agent, filter) {
	const socket = new WebSocket(`ws://${relay}/socket`, { perMessageDeflate: false });
	await once(socket, "open");
	socket.send(JSON.stringify({ type: "hello", versions: ["0.1"], role: "consumer", identity: { agent } }));
	socket.send(JSON.stringify({ type: "subscribe", id: "a", capture: "full", filter }));
	for await (const [message] of on(socket, "message")) {
		if (JSON.parse(message).type === "subscribed") break;
	}
	return socket;
}

/**
 * Opens an SSE stream, and reads nothing until the caller resumes it.
 * @param {string} path @param {string} token
 * @returns {Promise<import("node:http").IncomingMessage>}
 */
export async function openStream(path, token) {
	const request = get(`http://${relay}${path}`, { headers: { Accept: "text/event-stream", Authorization: `Bearer ${token}` } });
	const [response] = await once(request, "response");
	assert.equal(response.statusCode, 200, path);
	return response;
}

/**
 * Pushes two sync events, of which the second supersedes the first.
 * @param {string} ownerId
 */
export async function pushTwice(ownerId) {
	const event = { version: 1, ownerId, deviceId: "phone", streamId: "row", createdAt: new Date(), nonce: "AAAA", ciphertext: "AAAA" };
	const response = await fetch(`http://${relay}/v1/events`, {
		method: "POST",
		headers: { Authorization: "Bearer secret-of-the-owner" },
		body: JSON.stringify({ ownerId, events: ["e1", "e2"].map((eventId) => ({ ...event, eventId })) }),
	});
	assert(response.ok, await response.text());
}

/**
 * Publishes an aepws event to subscribers that never acknowledge it.
 * @param {string} id
 * @param {number} subscribers
 */
export async function leaveUnacknowledged(id, subscribers) {
	const [first] = await Promise.all(Array.from({ length: subscribers }, async (_, i) => {
		const socket = new WebSocket(`ws://${relay}/aep?session_id=billing${i}`, "aep-0.1");
		await once(socket, "open");
		socket.send(JSON.stringify({ type: "subscription.requested", payload: { types: "task.*", delivery_mode: "at_least_once" } }));
		for await (const [message] of on(socket, "message")) {
			if (JSON.parse(message).type === "subscription.created") break;
		}
		return socket;
	}));
	first.send(JSON.stringify({ aep_version: "0.1", id, type: "task.progress", source: "agent:7", created_at: new Date(), payload: {} }));
}

/**
 * Returns the sum of a metric's samples.
 * @param {string} name
 */
export async function metric(name) {
	const text = await (await fetch(`${admin}/metrics`)).text();
	const samples = [...text.matchAll(new RegExp(`^${name}(?:{.*})? (.+)$`, "gm"))];
	assert(samples.length > 0, `no metric ${name}`);
	return samples.reduce((sum, sample) => sum + Number(sample[1]), 0);
}
