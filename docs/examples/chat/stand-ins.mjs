// Stand-ins for what your product already has: a login, a database, payments and a model. Replace all four.
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { simulateReadableStream } from "ai";
import { MockLanguageModelV4 } from "ai/test";

/** Returns who is signed in: alice or bob, with the password "demo". @param {Pick<Headers, "get">} headers */
function find(headers) {
	return ["alice", "bob"].find((user) => headers.get("authorization") === `Basic ${btoa(`${user}:demo`)}`);
}

/** Returns the user of a request that `guard` has admitted. It must throw if nobody is signed in. @param {Pick<Headers, "get">} headers */
export function userOf(headers) {
	const user = find(headers);
	if (!user) throw new Error("nobody is signed in");
	return user;
}

/** Returns the response that refuses a request, or nothing to admit it. @param {Request} request */
export function guard({ method, url, headers }) {
	const needsLogin = new URL(url).pathname !== "/wake";
	if (needsLogin && !find(headers)) return new Response("Sign in.", { status: 401, headers: { "www-authenticate": 'Basic realm="chat"' } });
	if (method !== "POST") return undefined;
	// Another site cannot make a browser post JSON here.
	if (needsLogin && !headers.get("content-type")?.startsWith("application/json")) return new Response("Post JSON.", { status: 403 });
	const bytes = Number(headers.get("content-length") ?? Infinity);
	return bytes <= 4 * 1024 * 1024 ? undefined : new Response("The post is too large.", { status: 413 });
}

/** @param {string} session */
const fileOf = (session) => `transcripts/${encodeURIComponent(session)}.json`;

/** @param {string} session @returns {import("ai").UIMessage[]} */
export function load(session) {
	const file = fileOf(session);
	return existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : [];
}

/**
 * Files have no transactions. With a database, lock the chat's row from the load to the save.
 * @param {string} session @param {(messages: import("ai").UIMessage[]) => import("ai").UIMessage[]} change
 */
export function update(session, change) {
	const messages = change(load(session));
	const draft = `transcripts/${process.pid}.tmp`; // another server must not read half a file
	mkdirSync("transcripts", { recursive: true });
	writeFileSync(draft, JSON.stringify(messages));
	renameSync(draft, fileOf(session));
}

/** @param {string} session */
export function remove(session) {
	rmSync(fileOf(session), { force: true });
}

/** A payment service pays once for each key. @param {string} user @param {number} euros @param {{idempotencyKey: string}} options */
export function pay(user, euros, { idempotencyKey }) {
	console.log(`paid ${euros} euros to ${user} with the key ${idempotencyKey}`);
	return `Refunded ${euros} euros.`;
}

/** Calls a tool if you say "refund", "large refund" or "time zone". Otherwise it slowly repeats your words and your files' types, or a tool's result. */
export const model = new MockLanguageModelV4({
	async doStream({ prompt, abortSignal }) {
		const parts = /** @type {{text?: string, mediaType?: string, output?: {value?: string}}[]} */ (prompt.at(-1)?.content);
		const chunks = respondTo(parts.map((part) => part.text ?? part.mediaType ?? part.output?.value).join(" ").trim() || "It was not approved.");
		const stream = simulateReadableStream({ chunks, chunkDelayInMs: 50 });
		return { stream: stream.pipeThrough(new TransformStream(), { signal: abortSignal }) };
	},
});

/** @param {string} text @returns {object[]} */
function respondTo(text) {
	if (text === "refund") return call("refund", { euros: 5 });
	if (text === "large refund") return call("largeRefund", { euros: 500 });
	if (text === "time zone") return call("timeZone", {});
	const words = text.split(/(?= )/).map((delta) => ({ type: "text-delta", id: "text", delta }));
	return [{ type: "text-start", id: "text" }, ...words, { type: "text-end", id: "text" }, finish("stop", words.length)];
}

/** @param {string} toolName @param {object} input */
function call(toolName, input) {
	return [{ type: "tool-call", toolCallId: crypto.randomUUID(), toolName, input: JSON.stringify(input) }, finish("tool-calls", 1)];
}

/** @param {string} reason @param {number} total Its tokens, in and out. */
function finish(reason, total) {
	return { type: "finish", finishReason: { unified: reason }, usage: { inputTokens: { total }, outputTokens: { total } } };
}
